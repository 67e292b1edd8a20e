using System.Globalization;
using Orleans.Raft.Cluster.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.FaultyLinks;

/// <summary>
/// The links of one of three silos under full write load swallow everything, hang, and trickle, and no connection says
/// so. Nobody is declared dead, so all go on sending. What they keep for each other is bounded
/// (docs/safety/liveness.md#channels). <c>ORLEANS_RAFT_LINK_FAULT_SECONDS</c> says how long each of it lasts.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class FaultyLinkTests(ITestOutputHelper output)
{
    private const int DefaultSeconds = 3;
    private const long MaxGrowth = 64 << 20;
    private const int Affected = 3;

    private const int WritesToWarmUp = 500;

    private static readonly int[] Others = [1, 2];
    private static readonly int[] All = [.. Others, Affected];
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Length = TimeSpan.FromSeconds(
        int.TryParse(
            Environment.GetEnvironmentVariable("ORLEANS_RAFT_LINK_FAULT_SECONDS"),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var seconds
        )
            ? seconds
            : DefaultSeconds
    );

    [Fact]
    public async Task With_a_silo_whose_links_swallow_hang_or_trickle_the_others_go_on_and_no_silo_grows()
    {
        await using var cables = new CableNetwork(["s1", "s2", "s3"]);
        await using var silos = CreateRig(cables);
        await silos.StartAsync(All);
        await WrittenAsync(silos, WritesToWarmUp, All);

        // What fills caches under load with whole links is nobody's fault.
        for (var begin = TimeProvider.System.GetTimestamp(); TimeProvider.System.GetElapsedTime(begin) < Length; )
        {
            await LoadAsync(silos);
        }

        foreach (var state in new[] { CableState.Swallows, CableState.Hangs, CableState.Trickles })
        {
            var before = All.ToDictionary(static silo => silo, silo => silos[silo].Process.WorkingSet);
            Array.ForEach(Others, other => cables.Between($"s{Affected}", $"s{other}").Become(state));
            var start = TimeProvider.System.GetTimestamp();
            while (TimeProvider.System.GetElapsedTime(start) is var elapsed && elapsed < Length)
            {
                var loads = await LoadAsync(silos);
                foreach (var silo in All)
                {
                    var growth = silos[silo].Process.WorkingSet - before[silo];
                    output.WriteLine(
                        $"{state} {elapsed.TotalSeconds:f1} s: s{silo} {loads[silo]} grew from "
                            + $"{before[silo] >> 20} by {growth >> 20} MiB"
                    );
                    Assert.True(
                        growth < MaxGrowth,
                        $"s{silo} has grown from {before[silo] >> 20} by {growth >> 20} MiB while the links of "
                            + $"s{Affected} are as {state}"
                    );
                }
            }

            await WrittenAsync(silos, 1, Others);
        }

        cables.Mend();
        await WrittenAsync(silos, 1, All);
    }

    /// <summary>What each silo says next of its load: states written, and writes that failed.</summary>
    private static async Task<Dictionary<int, (long Written, long Failed)>> LoadAsync(SiloRig silos)
    {
        Array.ForEach(All, silo => silos[silo].Process.ForgetLines());
        Dictionary<int, (long, long)> loads = [];
        foreach (var silo in All)
        {
            var words = (await silos[silo].Process.WaitForLineAsync("> written ")).Split(' ');
            loads[silo] = (
                long.Parse(words[2], CultureInfo.InvariantCulture),
                long.Parse(words[4], CultureInfo.InvariantCulture)
            );
        }

        return loads;
    }

    private SiloRig CreateRig(CableNetwork cables)
    {
        var rig = new SiloRig(output.WriteLine)
        {
            Program = SiloPrograms.Clustering,
            Arguments = "loaded",

            // Little garbage (16 MiB) and caches that are soon full, so that the working set shows what else is held.
            Variables = { ["DOTNET_GCgen0size"] = "0x1000000" },
            Settings =
            {
                // The cables read the name with which each connection begins.
                ["Orleans:Clustering:Secret"] = "",
                ["Orleans:Raft:Engine:CacheBytes"] = $"{8 << 20}",
                ["Orleans:Raft:Engine:StateMemoryBytes"] = $"{16 << 20}",
                ["Orleans:Raft:Engine:StateWriteBufferBytes"] = $"{4 << 20}",
                ["Orleans:GrainStorage:raft:Groups"] = "4",
            },
        };
        Array.ForEach(All, silo => rig[silo].Settings = cables.Connect(rig[silo].Name));
        return rig;
    }

    /// <summary>Waits until each of these silos has written more.</summary>
    private async Task WrittenAsync(SiloRig silos, int more, int[] who)
    {
        var (start, watch) = (await LoadAsync(silos), TimeProvider.System.GetTimestamp());
        while (await LoadAsync(silos) is var loads && who.Any(silo => loads[silo].Written < start[silo].Written + more))
        {
            Assert.True(
                TimeProvider.System.GetElapsedTime(watch) < Patience,
                $"not every silo writes {more} states in a minute: {string.Join(", ", loads)}"
            );
        }

        output.WriteLine(
            $"{who.Length} silos wrote {more} states more within "
                + $"{TimeProvider.System.GetElapsedTime(watch).TotalSeconds:f1} s"
        );
    }
}
