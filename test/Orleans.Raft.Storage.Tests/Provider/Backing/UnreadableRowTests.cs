using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.BackedStateMachineTests;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A row that the backing storage's own serializer can't read (docs/safety/states.md#backing-rows).</summary>
public sealed class UnreadableRowTests
{
    private readonly FakeBacking _backing = new();
    private readonly MemoryStateStore _store = new();
    private readonly Others _others = new();

    [Fact]
    public async Task A_read_and_a_write_name_the_row_and_the_remedy_and_go_on_once_it_is_deleted()
    {
        var (replica, key, version) = await GarbleAsync();
        AssertNamed(key, (await Assert.ThrowsAsync<StateElsewhereException>(() => replica.ReadAsync(1))).Message);

        var write = replica.WriteAsync(1, WritePrecondition.Exactly(version), "pears");
        await Until.SpinAsync(() => replica.Refusal is not null);
        AssertNamed(key, replica.Refusal);
        _backing.Rows.TryRemove(key, out _);
        await write;
        Assert.Null(replica.Refusal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_start_names_the_row_and_the_remedy_and_fetches_it_once_it_is_deleted(bool wasRebuilding)
    {
        var (before, key, _) = await GarbleAsync();
        before.Stop();
        if (wasRebuilding)
        {
            var note = new StateBatch(_store, 1);
            note.Put(StateKeys.OfLocal(CompletenessRow.Key), CompletenessRow.Partial);
            await _store.WriteAsync(note);
        }

        var time = new FakeTimeProvider();
        var replica = new BackedReplica(_backing, _store, others: _others, time: time);
        await Until.SpinAsync(() => replica.Refusal is not null);
        AssertNamed(key, replica.Refusal);
        Assert.True(replica.IsFetching);

        _backing.Rows.TryRemove(key, out _);
        await Until.SpinAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(5));
            return !replica.IsFetching;
        });
        Assert.Null(replica.Refusal);
        Assert.Equal("apples", await replica.ReadAsync(1));
    }

    [Fact]
    public async Task A_row_that_is_read_as_null_is_overwritten()
    {
        var (replica, key, version) = await GarbleAsync();
        _backing.Rows[key] = _backing.Rows[key] with { State = null! };
        var write = replica.WriteAsync(1, WritePrecondition.Exactly(version), "pears");
        await Until.SpinAsync(() => write.IsCompleted || replica.Refusal is not null);
        Assert.Null(replica.Refusal);
        Assert.Equal("pears"u8.ToArray(), ((BackedPayload)_backing.Rows[key].State).Payload);
    }

    private static void AssertNamed(GrainId key, string? message)
    {
        Assert.Contains(key.ToString(), message, StringComparison.Ordinal);
        Assert.Contains("delete it there", message, StringComparison.Ordinal);
    }

    private async Task<(BackedReplica Replica, GrainId Key, RecordVersion Version)> GarbleAsync()
    {
        var replica = new BackedReplica(_backing, _store, others: _others);
        await Until.SpinAsync(() => replica.IsWhole);
        var written = await replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        _others.Add(1, written, "apples");
        var (key, row) = _backing.Rows.Single();

        // The last batch is answered from memory.
        await replica.WriteAsync(2, WritePrecondition.Absent, "other");
        _backing.Rows[key] = row with { State = "no payload" };
        return (replica, key, written.Record!.Value.Version);
    }
}
