using System.Globalization;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A command on which every replica's state machine throws, and an operator who has it skipped.</summary>
internal static class SkippingScenarios
{
    // KeyValueMachine wants "key=value".
    private static readonly byte[] Poison = [.. "poison"u8];

    [Scenario(Seeds = 1)]
    public static async Task A_group_that_stopped_on_a_command_goes_on_without_it_on_all_replicas_also_those_that_lagged_and_after_restarts(
        World world
    )
    {
        using var silos = new Scene(world, 3, orleans =>
            orleans.AddRaft(options => options.RequestTimeout = Seconds(3)).AddPairs(2)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SetAsync(silos.Group(0), "k", "before");
        await SetAsync(silos.Group(0, 1), "k", "other group");

        // One lags behind the command; the others stop on it, one after the other.
        await silos.StopAsync(2);
        (silos.ExpectsFaults, world.ExpectsSlips) = (true, true);
        await Assert.ThrowsAnyAsync<OrleansException>(() => silos.Group(0).ProposeAsync(Poison, default).AsTask());
        var stopped = await silos.UntilAsync(
            () => silos.Group(0).GetStatusAsync(default),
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

        await silos.UntilDoneAsync(() => silos.Management(1).SkipCommandAsync(Family, 0, entry, command));
        await silos.UntilAsync(() => silos.Group(0).GetStatusAsync(default), status => status.IsWhole);
        silos.ExpectsFaults = false;
        Assert.Equal("before", await SetAsync(silos.Group(2), "k", "after"));
        await AgreeAsync(silos);

        await silos.StopAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        Assert.Equal(
            "after",
            await silos.UntilAsync(() => GetAsync(silos.Group(1), "k"), static value => value.Length > 0)
        );
        Assert.Equal("other group", await GetAsync(silos.Group(1, 1), "k"));
        await AgreeAsync(silos);
    }

    private static async Task AgreeAsync(Scene silos)
    {
        var checksums = await silos.UntilAsync(
            () => silos.Management(0).GetChecksumsAsync(Family, 0),
            static all => all.Length == 3 && all.All(replica => replica.Sha256 is not null)
        );
        Assert.Single(checksums.Select(replica => replica.Sha256).Distinct());
    }

    private static async Task RefusedAsync(Scene silos, int group, long entry, int command, string reason)
    {
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            silos.Management(0).SkipCommandAsync(Family, group, entry, command)
        );
        Assert.Contains("Nothing was changed", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>What an operator reads: "command 0 of entry 2/17".</summary>
    private static (long Entry, int Command) PlaceOf(string fault)
    {
        var words = fault[fault.IndexOf("on command ", StringComparison.Ordinal)..].Split(' ', ',');
        return (
            long.Parse(words[5].Split('/')[1], CultureInfo.InvariantCulture),
            int.Parse(words[2], CultureInfo.InvariantCulture)
        );
    }
}
