using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

/// <summary>How a silo on a disk gets what it has missed.</summary>
[Trait("Verdict", "Safety")]
public sealed class CatchUpTests : IDisposable
{
    private const int CommandBytes = 100_000;

    private readonly TemporaryDirectory _directory = new();

    // Of the third silo's rows at the first start; a snapshot changes it.
    private long _generation;

    public void Dispose() => _directory.Dispose();

    // 300 MB in one group exceed its share of the budget.
    [Fact]
    public async Task With_default_options_a_silo_gets_300_MB_from_the_log_although_the_leader_stops_at_its_return()
    {
        await using var silos = await StartAsync(_ => { });
        await silos.StopAsync(2);
        await WriteAsync(silos, 3_000);

        // A cut is due by now, until it has found that the entries are needed.
        await Until.AsyncTrue(
            () => Task.FromResult(Replica(silos, 0).IsCutDue(10_000) || Replica(silos, 1).IsCutDue(10_000)),
            isDue => !isDue
        );
        await silos.StartAsync(2);
        await CutAsync(silos, 1);
        await silos.StopAsync(0);

        await AwaitAsync(silos, 3_000);
        Assert.Equal(_generation, Generation(silos, 2));
    }

    [Fact]
    public async Task A_snapshot_of_many_parts_brings_all_rows()
    {
        await using var silos = await StartAsync(options =>
            (options.CompactionEntries, options.CompactionTailEntries) = (10, 0)
        );
        await silos.StopAsync(2);
        await WriteAsync(silos, 200);
        await CutAsync(silos, 0);
        await CutAsync(silos, 1);
        await silos.StartAsync(2);
        await AwaitAsync(silos, 200);
        Assert.NotEqual(_generation, Generation(silos, 2));

        await silos.StopAsync(2);
        await silos.StartAsync(2);
        var shared = Silo(silos, 2).Shared;
        using var view = shared.StateStore.OpenView(Generation(silos, 2));
        Assert.Equal(200, view.Scan(default, default).Count(row => row.Value.Length == CommandBytes));
        Assert.Equal((0, 0), Silo(silos, 0).Shared.Snapshots.Outgoing.Count);
    }

    private static RaftSilo Silo(SiloSet silos, int silo) => silos[silo].GetRequiredService<LocalRaft>().Opened;

    private static Replica Replica(SiloSet silos, int silo) =>
        Silo(silos, silo).Groups.Replicas.Single(replica => replica.Group.Name == SiloSet.Family);

    private static long Generation(SiloSet silos, int silo) => State(Replica(silos, silo)).Generation;

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_state")]
    private static extern ref ReplicaState State(Replica replica);

    private static async Task CutAsync(SiloSet silos, int silo)
    {
        await Silo(silos, silo).Shared.StateStore.FlushAsync(default);
        Replica(silos, silo).PostCompact();
        await Replica(silos, silo).AskAsync(node => node.Term);
    }

    private static Task WriteAsync(SiloSet silos, int count) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (_, token) =>
            await silos.Group(0).ProposeAsync(new byte[CommandBytes], token)
        );

    private static Task<ReadOnlyMemory<byte>> AwaitAsync(SiloSet silos, int count) =>
        Until.AsyncTrue(
            () => Replica(silos, 2).QueryAsync(default),
            answer => CountingMachine.Number(answer.Span) == count
        );

    private async Task<SiloSet> StartAsync(Action<RaftOptions> configure)
    {
        var silos = new SiloSet(
            3,
            (orleans, silo) =>
                orleans
                    .AddRaft(options =>
                    {
                        options.InitialSilos = SiloSet.Names(3);
                        options.DataDirectory = Path.Combine(_directory.Path, $"s{silo + 1}");
                        configure(options);
                    })
                    .AddRaftEngine()
                    .AddStoredRaftGroup<CountingMachine>(SiloSet.Family, options => options.Groups = 1),
            canRestartFirst: true
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.Group(0).TransferLeadershipAsync("s1", default);
        _generation = Generation(silos, 2);
        return silos;
    }

    // Counts its commands, and keeps the last 256.
    private sealed class CountingMachine : IStoredStateMachine
    {
        public static int Number(ReadOnlySpan<byte> bytes) =>
            bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt32LittleEndian(bytes);

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var count = Number(rows.Get([0])) + 1;
            rows.Put([0], BitConverter.GetBytes(count));
            rows.Put([1, (byte)count], command.ToArray());
            return default;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => rows.Get([0]);
    }
}
