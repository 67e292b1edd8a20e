using Orleans.Raft.Storage.States;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.BackedStateMachineTests;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A crash while a replica fills an emptied backing storage (docs/safety/states.md#backing-rows).</summary>
public sealed class InterruptedRebuildTests
{
    // More than a start samples.
    private const int Restored = 40;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 8)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task A_replica_that_crashed_with_only_its_first_rows_restored_fetches_the_rest(int seed)
    {
        var (backing, store, others) = (new FakeBacking(), new SimulatedStateStore(seed), new Others());
        var replica = new BackedReplica(backing, store, others: others);
        for (var key = 0; key <= Restored; key++)
        {
            others.Add(key, await replica.WriteAsync(key, WritePrecondition.Absent, $"text {key}"), $"text {key}");
        }

        await Until.SpinAsync(() => replica.IsWhole);
        replica.Stop();
        await store.FlushAsync(CancellationToken.None);

        // The other replicas can't give the last row yet.
        backing.Rows.Clear();
        var last = others.Records.Keys.Max(StringComparer.Ordinal)!;
        others.Records.Remove(last, out var withheld);
        replica = new BackedReplica(backing, store, others: others);
        await Until.SpinAsync(() => backing.Rows.Count == Restored && !replica.IsFetching);
        replica.Stop();
        store.Crash();

        others.Records.Add(last, withheld);
        replica = new BackedReplica(backing, store, others: others);
        await Until.SpinAsync(() => !replica.IsFetching);
        Assert.Equal(Restored + 1, backing.Rows.Count);
        replica.Stop();
    }
}
