using System.Globalization;
using Orleans.Raft.Cluster.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.FaultyLinks;

/// <summary>
/// The links of one of three silos under full write load swallow everything, hang, and trickle, and no connection says
/// so. Nobody is declared dead, so all go on sending. What they keep for each other is bounded
/// (docs/internals/safety.md#channels). <c>ORLEANS_RAFT_LINK_FAULT_SECONDS</c> says how long each of it lasts.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class FaultyLinkTests(ITestOutputHelper output)
{
    private const int DefaultSeconds = 3;
    private const long MaxGrowth = 64 << 20;
    private const int Affected = 2;

    private const int WritesToWarmUp = 500;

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
        await using var silos = new LoadedSilos();
        await silos.StartedAsync();
        await WrittenAsync(silos, WritesToWarmUp, [0, 1, Affected]);

        // What fills caches under load with whole links is nobody's fault.
        for (var begin = TimeProvider.System.GetTimestamp(); TimeProvider.System.GetElapsedTime(begin) < Length; )
        {
            await silos.LoadAsync();
        }

        foreach (var state in new[] { CableState.Swallows, CableState.Hangs, CableState.Trickles })
        {
            var before = Enumerable.Range(0, LoadedSilos.Count).Select(silo => silos[silo].WorkingSet).ToArray();
            silos.Treat(Affected, state);
            var start = TimeProvider.System.GetTimestamp();
            while (TimeProvider.System.GetElapsedTime(start) is var elapsed && elapsed < Length)
            {
                var loads = await silos.LoadAsync();
                for (var silo = 0; silo < LoadedSilos.Count; silo++)
                {
                    var growth = silos[silo].WorkingSet - before[silo];
                    output.WriteLine(
                        $"{state} {elapsed.TotalSeconds:f1} s: s{silo + 1} {loads[silo]} grew from "
                            + $"{before[silo] >> 20} by {growth >> 20} MiB"
                    );
                    Assert.True(
                        growth < MaxGrowth,
                        $"s{silo + 1} has grown from {before[silo] >> 20} by {growth >> 20} MiB while the links of "
                            + $"s{Affected + 1} are as {state}\n{silos[silo].Output}"
                    );
                }
            }

            await WrittenAsync(silos, 1, [0, 1]);
        }

        silos.Treat(Affected, CableState.Whole);
        await WrittenAsync(silos, 1, [0, 1, Affected]);
    }

    /// <summary>Waits until each of these silos has written more.</summary>
    private async Task WrittenAsync(LoadedSilos silos, int more, int[] who)
    {
        var (start, watch) = (await silos.LoadAsync(), TimeProvider.System.GetTimestamp());
        while (
            await silos.LoadAsync() is var loads && who.Any(silo => loads[silo].Written < start[silo].Written + more)
        )
        {
            Assert.True(
                TimeProvider.System.GetElapsedTime(watch) < Patience,
                $"not every silo writes {more} states in a minute: {string.Join(", ", loads)}\n{silos[Affected].Output}"
            );
        }

        output.WriteLine(
            $"{who.Length} silos wrote {more} states more within "
                + $"{TimeProvider.System.GetElapsedTime(watch).TotalSeconds:f1} s"
        );
    }
}
