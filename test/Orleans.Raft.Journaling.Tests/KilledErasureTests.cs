using System.Text;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Three silo processes erase a person from every feature, and are all killed in each stage of that.</summary>
[Trait("Suite", "Nightly")]
[Trait("Verdict", "Safety")]
public sealed class KilledErasureTests
{
    private const string Alice = "tenant-7/alice";
    private const string Eve = "tenant-70/eve";
    private const string Erase = $"erase --prefix tenant-7/ --stream events/mail/{Alice}";

    [Fact]
    public async Task An_erasure_completes_by_itself_and_leaves_nothing_in_the_files_or_in_a_later_backup()
    {
        await using var rig = new SiloRig { Program = typeof(Program).Assembly.Location };
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        rig.Settings[People.Setting] = "true";
        rig.Settings["Orleans:Journaling:Default:ProviderType"] = "Raft";
        rig.Settings["Orleans:Journaling:Default:Groups"] = "1";
        rig.Settings["Orleans:Clustering:EvictAfter"] = "00:00:05";
        rig.Launch(1, 2, 3);
        Assert.Equal("done", await rig[1].AskAsync($"enroll {Alice}"));
        Assert.Equal("done", await rig[1].AskAsync($"enroll {Eve}"));

        // The event and its dead letter, and three changes of states.
        await Until.AsyncTrue(
            () => RunAsync($"{Erase} --dry-run"),
            static plan => plan.Contains("5 events", StringComparison.Ordinal)
        );
        var plan = await RunAsync($"{Erase} --dry-run");
        Assert.All(
            [
                "1 reminder of person",
                "1 job of person",
                "1 subscription of person",
                "1 journal of diary",
                "1 state of purse",
            ],
            (string item) => Assert.Contains(item, plan, StringComparison.Ordinal)
        );
        Assert.Equal(People.Places, PlacesIn(Alice, rig[1].DataDirectory));

        foreach (var stage in (string[])["Deleting", "Rewriting"])
        {
            await rig[1].ExpectAsync($"erase tenant-7/ {Alice} {stage}", "begun");
            await rig.KillAsync(1, 2, 3);
            rig.Launch(1, 2, 3);
        }

        await Until.TrueAsync(() =>
            rig.Running.Any(static silo => silo.Output.Contains("has completed", StringComparison.Ordinal))
        );
        Assert.All(rig.Running, static silo => Assert.Empty(PlacesIn(Alice, silo.DataDirectory)));
        Assert.All(rig.Running, static silo => Assert.Equal(People.Places, PlacesIn(Eve, silo.DataDirectory)));
        Assert.Contains("It finds nothing", await RunAsync($"{Erase} --dry-run"), StringComparison.Ordinal);

        await RunAsync($"backup create --to {rig.PathOf("download")}");
        Assert.Empty(PlacesIn(Alice, rig.PathOf("download")));
        Assert.Equal(People.Places, PlacesIn(Eve, rig.PathOf("download")));

        // Both jobs were in one shard, whose next owner must still be able to read it.
        Assert.Contains(
            "1 job of person",
            await RunAsync($"erase person {Eve} --stream events/mail/{Eve} --yes"),
            StringComparison.Ordinal
        );
        Assert.All(rig.Running, static silo =>
            Assert.Empty(PlacesIn(Eve, silo.DataDirectory).Except(["diary", "wallet"]))
        );

        Task<string> RunAsync(string line) =>
            Child.RunAsync(
                Programs.Command(Programs.Tool, $"{line} --url {rig[1].AdminUrl} --token {SiloRig.AdminToken}")
            );
    }

    // Compression leaves parts of a random text as they are. That the other person is found shows it.
    public static string[] PlacesIn(string key, string directory)
    {
        while (true)
        {
            try
            {
                var files = Directory
                    .GetFiles(directory, "*", SearchOption.AllDirectories)
                    .Where(static path => !Path.GetFileName(path).Contains("lock", StringComparison.OrdinalIgnoreCase))
                    .Select(BytesOf)
                    .ToList();
                return Array.FindAll(People.Places, place =>
                    Encoding
                        .UTF8.GetBytes(People.MarkerOf(key, place))
                        .Chunk(16)
                        .Any(part => files.Exists(file => file.AsSpan().IndexOf(part) >= 0))
                );
            }
            catch (FileNotFoundException)
            {
                // Its content may be in a newer file.
                Thread.Yield();
            }
        }
    }

    private static byte[] BytesOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using var bytes = new MemoryStream();
        file.CopyTo(bytes);
        return bytes.ToArray();
    }
}
