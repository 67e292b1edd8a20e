using System.Text;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

/// <summary>
/// A command on which every replica's state machine throws, and an operator who has it passed over
/// (docs/safety.md#feature-levels, docs/recovery.md).
/// </summary>
[Trait("Pace", "Light")]
public sealed class SkippingTests : IDisposable
{
    // KeyValueMachine wants "key=value".
    private static readonly byte[] Poison = Encoding.UTF8.GetBytes("poison");

    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task A_group_that_stopped_on_a_command_goes_on_without_it_on_all_replicas_also_those_that_lagged_and_after_restarts()
    {
        await using var silos = new SiloSet(
            3,
            (orleans, silo) =>
                orleans
                    .AddRaft(options =>
                    {
                        options.InitialSilos = SiloSet.Names(3);
                        options.DataDirectory = Path.Combine(_data.Path, $"s{silo + 1}");
                        options.RequestTimeout = TimeSpan.FromSeconds(3);
                    })
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 2),
            canRestartFirst: true
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SiloSet.SetAsync(silos.Group(0), "k", "before");
        await SiloSet.SetAsync(silos.Group(0, 1), "k", "other group");

        // One lags behind the command; the others stop on it, one after the other.
        await silos.StopAsync(2);
        await Assert.ThrowsAnyAsync<OrleansException>(() =>
            silos.Group(0).ProposeAsync(Poison, CancellationToken.None).AsTask()
        );
        var stopped = await Until.AsyncTrue(
            () => silos.Group(0).GetStatusAsync(CancellationToken.None),
            status => status.Replicas.Count(replica => replica.Role == RaftReplicaRole.Faulted) == 2
        );
        var (entry, command) = PlaceOf(
            stopped.Replicas.First(replica => replica.Role == RaftReplicaRole.Faulted).State
        );

        await RefusedAsync(silos, 0, entry, command, "s3 does not answer");
        await silos.StartAsync(2);
        await RefusedAsync(silos, 0, entry - 1, command, "s1 has stopped for another reason");
        await RefusedAsync(silos, 0, entry, command + 1, "s1 has stopped for another reason");
        await RefusedAsync(silos, 1, entry, command, "");

        await Until.AsyncTrue(
            async () =>
            {
                await silos.Management(1).SkipCommandAsync(SiloSet.Family, 0, entry, command);
                return true;
            },
            static isDone => isDone
        );
        await Until.AsyncTrue(() => silos.Group(0).GetStatusAsync(CancellationToken.None), status => status.IsWhole);
        Assert.Equal("before", await SiloSet.SetAsync(silos.Group(2), "k", "after"));
        await AgreeAsync(silos);

        await silos.StopTogetherAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        Assert.Equal(
            "after",
            await Until.AsyncTrue(() => SiloSet.GetAsync(silos.Group(1), "k"), static value => value.Length > 0)
        );
        Assert.Equal("other group", await SiloSet.GetAsync(silos.Group(1, 1), "k"));
        await AgreeAsync(silos);
    }

    private static async Task AgreeAsync(SiloSet silos)
    {
        var checksums = await Until.AsyncTrue(
            () => silos.Management(0).GetChecksumsAsync(SiloSet.Family, 0),
            static all => all.Length == 3 && all.All(replica => replica.Sha256 is not null)
        );
        Assert.Single(checksums.Select(replica => replica.Sha256).Distinct());
    }

    private static async Task RefusedAsync(SiloSet silos, int group, long entry, int command, string reason)
    {
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            silos.Management(0).SkipCommandAsync(SiloSet.Family, group, entry, command)
        );
        Assert.Contains("Nothing was changed", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>What an operator reads: "command 0 of entry 2/17".</summary>
    private static (long Entry, int Command) PlaceOf(string fault)
    {
        var words = fault[fault.IndexOf("on command ", StringComparison.Ordinal)..].Split(' ', ',');
        return (
            long.Parse(words[5].Split('/')[1], System.Globalization.CultureInfo.InvariantCulture),
            int.Parse(words[2], System.Globalization.CultureInfo.InvariantCulture)
        );
    }
}
