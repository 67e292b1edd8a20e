using Orleans.Configuration;
using Orleans.Raft.Core;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>An operator moves replicas by hand.</summary>
internal static class MoveScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_new_silo_takes_over_replicas_serves_them_and_gives_them_back(World world)
    {
        using var silos = new Scene(world, 4, orleans => orleans
                .AddRaft(options =>
                {
                    options.Autopilot = RaftAutopilotMode.Advise;
                    (options.CompactionEntries, options.CompactionTailEntries) = (20, 5);
                })
                .AddPairs(4));
        await silos.StartAsync(0, 1, 2);
        await Task.WhenAll(Enumerable.Range(0, 200).Select(i => SetAsync(silos.Group(i % 3, i % 4), $"k{i}", $"v{i}")));
        await Assert.ThrowsAsync<RaftException>(() => silos.Group(0).AddReplicaAsync("s4", null, default));

        // A machine that no genesis knows finds its way, and is a client before it holds anything.
        await silos.StartAsync(3);
        Assert.Equal("v0", await GetAsync(silos.Group(3), "k0"));
        await silos.UntilAsync(silos.Management(3).GetSilosAsync, known =>
            known.Length == 4 && known.All(silo => silo.Waits.Length == 0)
        );

        // One by one: added, put in another's place, removed. What leaves under load is not missed.
        var seen = new List<string>();
        // Refused, with nothing changed, while the silo that is asked has not heard of the newcomer.
        await silos.UntilDoneAsync(() => silos.Group(1, 0).AddReplicaAsync("s4", new Recorder(seen), default));
        await AreReplicasAsync(silos, "1@s1", "2@s2", "3@s3", "4@s4");
        Assert.NotEmpty(seen);
        await silos.Group(0, 0).RemoveReplicaAsync("s1", null, default);
        await AreReplicasAsync(silos, "2@s2", "3@s3", "4@s4");
        await silos.Group(3, 0).ReplaceReplicaAsync("s2", "s1", null, default);
        await AreReplicasAsync(silos, "3@s3", "4@s4", "5@s1");
        await silos.Group(0, 0).TransferLeadershipAsync("s4", default);
        Assert.Equal("v4", await SetAsync(silos.Group(1, 0), "k4", "later"));

        // All of a silo: its share of the family is three of twelve, and it has one already.
        // It is carried out by whoever leads, even where the silo's own client has lost sight of the leader, as it does
        // when one answer is late.
        await Task.WhenAll(silos.Running.Select(silo => silos.InAsync(silo, LoseSightOfLeaders)));
        Assert.Equal(2, await silos.Management(1).AddSiloAsync("s4"));
        await silos.UntilAsync(() => LoadAsync(silos, "s4"), load => load == 3);
        await WholeAsync(silos);
        var writes = Task.WhenAll(
            Enumerable.Range(0, 50).Select(i => SetAsync(silos.Group(i % 4, 0), $"k{4 * i}", $"v{4 * i}"))
        );
        var checksums = await silos.Management(2).GetChecksumsAsync(Family, 0);
        await writes;
        Assert.Equal(
            (3, 1),
            (
                checksums.Length,
                checksums.Select(checksum => (checksum.Applied, checksum.Sha256, checksum.Error)).Distinct().Count()
            )
        );
        Assert.NotNull(checksums[0].Sha256);

        // Refused, with nothing changed, while a replica that moved before is still leaving.
        await silos.UntilDoneAsync(() => silos.Management(0).RemoveSiloAsync("s3"));
        await silos.UntilAsync(() => LoadAsync(silos, "s3"), load => load == 0);
        await WholeAsync(silos);
        await silos.StopAsync(2);
        for (var i = 0; i < 200; i++)
        {
            Assert.Equal($"v{i}", await GetAsync(silos.Group(i % 2, i % 4), $"k{i}"));
        }
    }

    private static void LoseSightOfLeaders(SimSilo silo)
    {
        for (var index = 0; index < 4; index++)
        {
            Assert.True(silo.Local.TryFind(new RaftGroupId(Family, index), out var runtime));
            IGroupClientPort client = runtime.Client;
            client.OnRefused(runtime.Client.Leader, RefusalKind.NotLeader, ReplicaId.None, 0, RefusedCommands.None);
            Assert.True(runtime.Client.Leader.IsNone);
        }
    }

    private static async Task<int?> LoadAsync(Scene silos, string name) =>
        (await silos.Management(0).GetSilosAsync()).Single(silo => silo.Silo == name).Replicas;

    private static async Task WholeAsync(Scene silos) =>
        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, groups =>
            groups.All(group => group.IsWhole && group.Replicas.Length == 3)
        );

    // The silo that was asked knows of a change when it answers; the others learn of it a little later.
    private static async Task AreReplicasAsync(Scene silos, params string[] expected)
    {
        foreach (var silo in silos.Running)
        {
            await silos.UntilAsync(
                () => silos.Group(silo).GetStatusAsync(default),
                status =>
                    status.IsWhole
                    && status.Replicas.Select(replica => $"{replica.Replica}@{replica.Silo}").SequenceEqual(expected)
            );
        }
    }

    private sealed class Recorder(List<string> seen) : IProgress<RaftGroupStatus>
    {
        public void Report(RaftGroupStatus value) => seen.Add(value.Describe());
    }
}
