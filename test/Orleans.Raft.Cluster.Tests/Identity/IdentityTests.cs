using ClusteringSilo;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>
/// One cluster's life, by silos as processes that are killed (SIGKILL) and whose directories are lost, copied and put
/// back (docs/safety/history.md#bootstrap, #one-cluster, #openings, #replica-numbers, #replacement). Each scene
/// begins with a whole cluster and ends with one, and with every acknowledged write in its place under its ETag; or
/// with words that a person can act on.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class IdentityTests(ITestOutputHelper output)
{
    [Fact]
    [Trait("Remedy", "last-resort: recover")]
    public async Task There_is_one_history_whatever_becomes_of_directories_names_and_configuration()
    {
        await using var silos = new IdentityScene();
        var watch = TimeProvider.System.GetTimestamp();
        foreach (
            var scene in (Func<IdentityScene, Task>[])
                [
                    IsBornOnce,
                    SecondsOfANameGoBeforeTheySpeak,
                    AnOldCopyIsToldByWhatItForgot,
                    TwoNeverOverruleTheThird,
                    WhatTurnsUpLaterIsRefusedAndLeftAlone,
                ]
        )
        {
            await scene(silos);
            output.WriteLine($"{scene.Method.Name}: {TimeProvider.System.GetElapsedTime(watch).TotalSeconds:f0} s");
        }
    }

    private static async Task IsBornOnce(IdentityScene silos)
    {
        // Before the birth: the third is away, and the second loses its directory. Then the third comes with another
        // list.
        await silos.StartAsync("s1", "s2");
        await silos.SaysAsync("s1", "the initial silo s3 does not answer");
        await silos.KillAndWipeAsync("s2");
        await Task.WhenAll(silos.StartAsync("s2"), silos.StartWithAsync("s3", "initial=s3,s1 budget=3"));
        await silos.SaysAsync("s1", "the silo s3 has other RaftOptions.InitialSilos");
        await silos.SaysAsync("s3", "has other RaftOptions.InitialSilos");
        await silos.KillAsync("s3");

        // During: as soon as one has written the genesis, the second loses its directory, and the third is cut off.
        var third = silos.StartAsync("s3");
        await silos.SaysAsync("s1", "written here: True");
        await silos.KillAndWipeAsync("s2");
        await third;
        await silos.KillAsync("s3");
        await silos.StartAsync("s2", "s3");
        await silos.WriteAsync("s2", "born");
        await silos.BecomeWholeAsync("s2");

        // Right after: the first loses its directory, and the third is cut off. One of three is left, and nobody
        // overrules it.
        await silos.KillAsync("s3");
        await silos.KillAndWipeAsync("s1");
        await silos.StartAsync("s1");
        await silos.SaysAsync("s1", "1 of 3 silos have their store (");
        await silos.StartAsync("s3");
        await silos.BecomeWholeAsync("s1");
        await silos.AssertAllThereAsync("s1");
    }

    private static async Task SecondsOfANameGoBeforeTheySpeak(IdentityScene silos)
    {
        // On a copy that is taken while the silo runs, and on a directory of its own.
        await silos.CopyAsync("s3", "copy");
        await silos.AssertRefusedAsync("s3", "copy", "is a copy, which lacks what the original acknowledged since");
        await silos.AssertRefusedAsync("s3", "elsewhere", "Each silo has a name of its own");
        await silos.AssertAllThereAsync("s3");
    }

    private static async Task AnOldCopyIsToldByWhatItForgot(IdentityScene silos)
    {
        // A rolling change of the number of groups and of the list: the silo says what counts, and finds what others
        // wrote.
        await silos.KillAsync("s3");
        await silos.StartWithAsync("s3", "initial=s3,s9 groups=32 budget=3");
        await silos.SaysAsync("s3", "the cluster was bootstrapped with [s1, s2, s3], which stays in force");
        await silos.SaysAsync(
            "s3",
            "is configured with 32 groups of 3 replicas; it was created with 2 of 3. The number of groups never"
        );
        await silos.AssertAllThereAsync("s3");
        await silos.WriteAsync("s3", "second");
        await silos.BecomeWholeAsync("s1");

        // The copy is put in the original's place. It has been opened more often than that.
        await silos.KillAndWipeAsync("s3");
        await silos.CopyAsync("copy", "s3");
        await silos.StartAsync("s3");
        await silos.SaysAsync("s3", "does not belong to the cluster any more");
        await silos.WriteAsync("s1", "third");
        await silos.KillAndWipeAsync("s3");
        await silos.StartAsync("s3");
        await silos.BecomeWholeAsync("s3");
        await silos.AssertAllThereAsync("s3");
    }

    private static async Task TwoNeverOverruleTheThird(IdentityScene silos)
    {
        await silos.KillAsync("s1", "s2", "s3");
        await silos.CopyAsync("s1", "found");
        silos.Wipe("s1", "s2");
        await silos.StartAsync("s1", "s2", "s3");
        await silos.SaysAsync(
            "s1",
            "1 of 3 silos have their store (s1 has an empty directory; s2 has another directory than it had; s3 "
                + "is there)"
        );
        await silos.SaysAsync(
            "s2",
            "only if they are gone for good, stop all silos and run 'orleans-raft recover --from-survivor"
        );
        Assert.Equal("failed", (await silos["s3"].DoAsync("write", "born0", null, "overruled")).Outcome);
        await silos.KillAsync("s1", "s2", "s3");

        // Nothing but the phrase does it.
        var (refused, shown) = await RecoverAsync(silos, "s3", "yes");
        Assert.Equal(1, refused);
        Assert.Equal(0, (await RecoverAsync(silos, "s3", shown.Split("type: ")[1].Split('\n')[0].Trim())).Code);
        silos.Wipe("s1", "s2");
        await silos.StartAsync("s1", "s2", "s3");
        await silos.AssertAllThereAsync("s1");
        await silos.WriteAsync("s2", "recovered");
        await silos.BecomeWholeAsync("s1");
    }

    private static async Task WhatTurnsUpLaterIsRefusedAndLeftAlone(IdentityScene silos)
    {
        await silos.KillAndWipeAsync("s1");
        await silos.CopyAsync("found", "s1");
        var before = (await RecoverAsync(silos, "s1", "")).Text;
        await Assert.ThrowsAsync<InvalidOperationException>(() => silos.StartAsync("s1"));
        await silos.SaysAsync("s1", "They hold different data under the same names");
        Assert.Equal(LogsOf(before), LogsOf((await RecoverAsync(silos, "s1", "")).Text));
        await silos.AssertAllThereAsync("s2");

        static IEnumerable<string> LogsOf(string shown) =>
            shown
                .Split('\n')
                .Where(line => line.Contains("log ends at", StringComparison.Ordinal))
                .Select(line => line.Split(", state")[0]);
    }

    private static async Task<(int Code, string Text)> RecoverAsync(IdentityScene silos, string silo, string typed)
    {
        using var shown = new StringWriter();
        var code = await CommandLine.RunAsync(
            ["recover", "--from-survivor", silos.DirectoryOf(silo), "--service", SiloHost.ClusterId, "--silo", silo],
            new StringReader(typed),
            shown,
            shown
        );
        return (code, shown.ToString());
    }
}
