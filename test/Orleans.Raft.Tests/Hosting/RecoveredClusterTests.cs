using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What becomes of a cluster of two that was recovered from one.</summary>
[Trait("Pace", "Light")]
public sealed class RecoveredClusterTests
{
    private readonly LastingDirectory[] _directories = [new(), new()];
    private readonly LocalSilos _local = new(2);

    [Fact]
    public async Task A_group_whose_state_machine_has_no_snapshots_gets_its_second_replica_again()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        var silos = new[] { Build(0), Build(1) };
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        await GroupOf(silos[0]).ProposeAsync(SumMachine.Bytes(1), limit.Token);
        await GroupOf(silos[0]).ProposeAsync(SumMachine.Bytes(2), limit.Token);
        await StopAsync(silos);

        // The second founder is the one that survives.
        var directory = _directories[1];
        var settings = new LogStoreSettings("", "dev", "s2");
        var shown = await StoreRecovery.DescribeAsync(directory, directory, settings, limit.Token);
        await StoreRecovery.FromSurvivorAsync(directory, directory, settings, shown.Split("type: ")[1], limit.Token);
        _directories[0] = new();
        silos = [Build(0), Build(1)];
        await Task.WhenAll(silos.Select(silo => silo.StartAsync()));
        Assert.Equal(7, SumMachine.Number(await GroupOf(silos[1]).ProposeAsync(SumMachine.Bytes(4), limit.Token)));

        await Until.TrueAsync(() => IsFollowerAsync("s1"), "s1 has a follower");
        await GroupOf(silos[1]).TransferLeadershipAsync("s1", limit.Token);
        Assert.Equal(7, SumMachine.Number(await GroupOf(silos[0]).ProposeAsync(SumMachine.Bytes(0), limit.Token)));
        await StopAsync(silos);

        async Task<bool> IsFollowerAsync(string silo) =>
            (await GroupOf(silos[1]).GetStatusAsync(limit.Token)).Replicas.Any(replica =>
                replica.Silo == silo && replica.Role == RaftReplicaRole.Follower
            );
    }

    private static IRaftGroup GroupOf(IHost silo) =>
        silo.Services.GetRequiredService<IRaftGroupFactory>().GetGroup("sum", 0);

    private static async Task StopAsync(IHost[] silos)
    {
        foreach (var silo in silos.Reverse())
        {
            await silo.StopAsync();
            silo.Dispose();
        }
    }

    private IHost Build(int number) => _local.Build(number, silo =>
        {
            silo.Services.AddSingleton<ILogStoreFactory>(_directories[number]);
            silo.Services.AddSingleton<IStateStoreFactory>(_directories[number]);
            silo.AddRaft(options => (options.InitialSilos, options.ReplacementDelay) = (["s1", "s2"], TimeSpan.Zero));
            silo.AddRaftGroup<ReplayedMachine>("sum");
        });

    private sealed class ReplayedMachine : IStateMachine
    {
        private readonly SumMachine _sum = new();

        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) =>
            _sum.Apply(position, command);

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _sum.Query(query);
    }
}
