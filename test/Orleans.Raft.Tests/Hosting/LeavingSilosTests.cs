using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What hosts make of replicas that leave, on two silos in one process.</summary>
[Trait("Pace", "Light")]
public sealed class LeavingSilosTests
{
    private readonly LastingDirectory[] _directories = [new(), new()];
    private readonly LocalSilos _local = new(2);

    [Fact]
    public async Task A_silo_that_dies_between_the_end_of_its_meta_replica_and_the_record_of_it_keeps_its_other_replicas()
    {
        var silos = new[] { Build(0), Build(1) };
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        var groups = silos[0].Services.GetRequiredService<IRaftGroupFactory>();
        await groups.GetGroup("sum", 0).ProposeAsync(SumMachine.Bytes(1), CancellationToken.None);

        _directories[1].DiesWithoutMeta = true;
        await groups.GetGroup("$meta", 0).RemoveReplicaAsync("s2", null, CancellationToken.None);
        await Until.TrueAsync(() => _directories[1].IsDead);
        await silos[1].StopAsync();
        silos[1].Dispose();

        silos[1] = Build(1);
        await silos[1].StartAsync();
        var raft = silos[1].Services.GetRequiredService<LocalRaft>();
        await Until.TrueAsync(() => raft.GetHealth() is { IsReady: true } or { Faulted.Count: > 0 });
        Assert.Empty(raft.GetHealth().Faulted);
        Assert.Equal(
            3,
            SumMachine.Number(await groups.GetGroup("sum", 0).ProposeAsync(SumMachine.Bytes(2), CancellationToken.None))
        );
        await silos[1].StopAsync();
        await silos[0].StopAsync();
    }

    [Fact]
    public async Task A_replica_that_a_leader_with_an_old_catalog_has_brought_back_is_removed_by_the_next_one()
    {
        var silos = new[] { Build(0), Build(1) };
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        var group = silos[0].Services.GetRequiredService<IRaftGroupFactory>().GetGroup("sum", 0);
        await group.ProposeAsync(SumMachine.Bytes(1), CancellationToken.None);
        await group.RemoveReplicaAsync("s2", null, CancellationToken.None);
        await EventuallyAsync(() => group.AddReplicaAsync("s2", null, CancellationToken.None));

        // Each of the two has led since, and found the members as wished.
        foreach (var silo in (string[])["s2", "s1"])
        {
            await group.TransferLeadershipAsync(silo, CancellationToken.None);
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
            await timer.WaitForNextTickAsync();
        }

        var raft = silos[0].Services.GetRequiredService<LocalRaft>();
        Assert.True(raft.TryFind(group.Id, out var runtime));
        PlacedReplica[] former =
        [
            new(new ReplicaId(1), "s1", default, false),
            new(new ReplicaId(2), "s2", default, false),
        ];
        await runtime.Replica!.ApproachAsync(new GroupPlacement(group.Id, 3, [.. former], []), []);
        await Until.TrueAsync(() => Learners() == 1);
        await group.TransferLeadershipAsync("s2", CancellationToken.None);
        await Until.TrueAsync(() => Learners() == 0);
        await silos[1].StopAsync();
        await silos[0].StopAsync();

        int Learners() =>
            runtime.Replica.AskAsync(node => node.Status().ConfState.Learners.Length).GetAwaiter().GetResult();
    }

    private IHost Build(int number) => _local.Build(number, silo =>
        {
            silo.Services.AddSingleton<ILogStoreFactory>(_directories[number]);
            silo.Services.AddSingleton<IStateStoreFactory>(_directories[number]);
            silo.AddRaft(options => options.InitialSilos = ["s1", "s2"]);
            silo.AddRaftGroup<SumMachine>("sum");
        });

    // The silo's former replica may not have left yet.
    private static Task EventuallyAsync(Func<Task> action) =>
        Until.TrueAsync(
            async () =>
            {
                try
                {
                    await action();
                    return true;
                }
                catch (RaftException exception)
                    when (exception.Message.Contains("still leaving", StringComparison.Ordinal))
                {
                    return false;
                }
            },
            "the former replica has left"
        );
}
