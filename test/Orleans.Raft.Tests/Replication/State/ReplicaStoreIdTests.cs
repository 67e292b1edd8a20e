using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Where a replica has its rows in another store (docs/safety/states.md#backing-rows), in a silo of its
/// own.</summary>
[Trait("Pace", "Light")]
public sealed class ReplicaStoreIdTests
{
    private readonly ConcurrentQueue<ReplicaRowsLocation> _places = new();

    [Fact]
    public async Task A_replica_that_starts_anew_without_a_command_has_its_rows_where_they_were()
    {
        using var host = new LocalSilos(1).Build(0, silo =>
        {
            silo.AddRaft(options => (options.InMemory, options.RequestTimeout) = (true, TimeSpan.FromSeconds(2)));
            silo.Services.AddSingleton(
                new RaftGroupFamily("sum", new RaftGroupOptions(), (_, _) => new ElsewhereMachine(_places))
            );
        });
        await host.StartAsync();
        var raft = host.Services.GetRequiredService<LocalRaft>();
        await Until.TrueAsync(() => raft.TryFind(new RaftGroupId("sum", 0), out _) && raft.GetHealth().IsReady);
        var group = raft.Groups.GetGroup("sum", 0);
        await group.ProposeAsync(SumMachine.Bytes(1), CancellationToken.None);
        await Assert.ThrowsAnyAsync<OrleansException>(() =>
            group.ProposeAsync(SumMachine.Bytes(long.MinValue), CancellationToken.None).AsTask()
        );

        Assert.True(raft.TryFind(new RaftGroupId("sum", 0), out var runtime));
        var place = runtime.Replica!.StoppedAt!;
        await raft.Opened.Requests.SkipAsync(
            new SkippedCommand(runtime.Descriptor.Id, place.Entry, place.Offset),
            CancellationToken.None
        );
        Assert.Equal(3, SumMachine.Number(await group.ProposeAsync(SumMachine.Bytes(2), CancellationToken.None)));
        Assert.Equal(2, _places.Count);
        Assert.Equal(runtime.Local.Value, Assert.Single(_places.Select(known => known.Home).Distinct()).Replica);
        await host.StopAsync();
    }

    private sealed class ElsewhereMachine(ConcurrentQueue<ReplicaRowsLocation> places) : IProjectedStateMachine
    {
        private readonly StoredSumMachine _inner = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
            SumMachine.Number(command) == long.MinValue
                ? throw new InvalidOperationException("poison")
                : _inner.Apply(rows, position, command);

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _inner.Query(rows, query);

        public void Attach(ReplicaRowsLocation place) => places.Enqueue(place);

        public byte[] Reduce(byte[] key, byte[] value) => value;

        public Task ProjectAsync(ReplicaRowsLocation place, IReadOnlyList<DecidedRow> rows) => Task.CompletedTask;

        public ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReplicaRowsLocation place, ReadOnlyMemory<byte> query) =>
            new(Query(place.Rows, query));

        public Task ForgetAsync(ReplicaRowsLocation place, CancellationToken cancellationToken) => Task.CompletedTask;

        public void Stop()
        {
            // Nothing waits.
        }
    }
}
