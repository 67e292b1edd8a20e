using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>
/// A snapshot replaces the rows of a replica that runs: what it had decided and sent before says nothing any more.
/// </summary>
public sealed class BackedInstallTests
{
    private readonly FakeBacking _backing = new();
    private readonly MemoryStateStore _store = new();
    private readonly BackedReplica _behind;
    private readonly BackedReplica _ahead = new(new FakeBacking(), new MemoryStateStore());

    public BackedInstallTests() => _behind = new BackedReplica(_backing, _store);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task What_the_last_batch_before_a_snapshot_decided_is_not_answered_after_it(bool isDeletion)
    {
        var last = isDeletion ? GrainCommandKind.Delete : GrainCommandKind.Write;
        var first = await WriteOnBothAsync("first");
        await _behind.SendAsync(
            last,
            1,
            WritePrecondition.Exactly(first),
            last is GrainCommandKind.Write ? "second"u8.ToArray() : null
        );
        var second = await _ahead.WriteAsync(1, WritePrecondition.Exactly(first), "second");
        await _ahead.WriteAsync(1, WritePrecondition.Exactly(second.Record!.Value.Version), "third");

        await _behind.InstallAsync(_ahead, generation: 2);
        await Assert.ThrowsAsync<StateElsewhereException>(() => _behind.ReadAsync(1));
    }

    [Fact]
    public async Task A_batch_that_was_under_way_when_a_snapshot_came_is_neither_answered_nor_leaves_rows_behind()
    {
        var first = await WriteOnBothAsync("first");
        var second = await _ahead.WriteAsync(1, WritePrecondition.Exactly(first), "second");
        await _ahead.WriteAsync(1, WritePrecondition.Exactly(second.Record!.Value.Version), "third");
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.Gate = gate.Task;
        var underWay = _behind.WriteAsync(1, WritePrecondition.Exactly(first), "second");
        Assert.False(underWay.IsCompleted);

        await _behind.InstallAsync(_ahead, generation: 2);
        var forgotten = _behind.ForgetAsync(1);
        await Assert.ThrowsAsync<StateElsewhereException>(() => _behind.ReadAsync(1));
        gate.SetResult();
        await Task.WhenAll(underWay, forgotten);
        Assert.Empty(_backing.Rows);
        await Assert.ThrowsAsync<StateElsewhereException>(() => _behind.ReadAsync(1));
    }

    [Fact]
    public async Task A_read_that_was_under_way_when_a_snapshot_came_does_not_take_the_deleted_rows_for_no_record()
    {
        await WriteOnBothAsync("first");
        await _behind.WriteAsync(2, WritePrecondition.Absent, "other");
        await _ahead.WriteAsync(2, WritePrecondition.Absent, "other");
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.ReadGate = _ => gate.Task;
        var read = _behind.ReadAsync(1);
        await ReplaceAsync();
        gate.SetResult();
        await Assert.ThrowsAsync<StateElsewhereException>(() => read);
    }

    // A search of the old rows would take the place of that of the new ones, and the replica be no full copy for ever.
    [Fact]
    public async Task A_read_that_misses_a_payload_after_a_snapshot_came_does_not_take_it_for_lost()
    {
        await Until.SpinAsync(() => _behind.IsWhole);
        await WriteOnBothAsync("first");
        await _behind.WriteAsync(2, WritePrecondition.Absent, "other");
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.ReadGate = _ => gate.Task;
        var read = _behind.ReadAsync(1);
        await _behind.InstallAsync(_ahead, generation: 2);

        // The old payloads are deleted first, the engine's old rows after them.
        _backing.Rows.Clear();
        gate.SetResult();
        var refusal = await Assert.ThrowsAsync<StateElsewhereException>(() => read);
        Assert.Contains("a snapshot has replaced the rows", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_export_that_waited_for_a_batch_when_a_snapshot_came_does_not_show_what_is_left_of_the_deleted_rows()
    {
        await _behind.WriteAsync(2, WritePrecondition.Absent, "other");
        await _ahead.WriteAsync(2, WritePrecondition.Absent, "other");
        var first = await WriteOnBothAsync("first");
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.Gate = gate.Task;
        var underWay = _behind.SendAsync(GrainCommandKind.Delete, 1, WritePrecondition.Exactly(first));
        var export = _behind.ExportAsync(null, pageBytes: 1000);
        await ReplaceAsync();
        gate.SetResult();
        await underWay;
        await Assert.ThrowsAsync<StateElsewhereException>(() => export.WaitAsync(TimeSpan.FromSeconds(30)));
    }

    // Who takes it for a full copy may take the silos with the payloads away, one after the other.
    [Fact]
    public async Task A_replica_whose_payloads_are_still_on_their_way_says_so()
    {
        await _ahead.WriteAsync(1, WritePrecondition.Absent, "first");
        await Until.SpinAsync(() => !_behind.IsFetching);
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.ReadGate = _ => gate.Task;
        await _behind.InstallAsync(_ahead, generation: 2);
        Assert.True(_behind.IsFetching);
        gate.SetResult();
        await Until.SpinAsync(() => !_behind.IsFetching);
    }

    // Its log is as long as the others', and who recovers from its directory sees nothing else.
    [Fact]
    public async Task A_replica_whose_payloads_are_still_on_their_way_leaves_a_record_of_it_in_its_directory()
    {
        var written = await _ahead.WriteAsync(1, WritePrecondition.Absent, "first");
        var others = new SlowOthers(written.Record!.Value with { Payload = "first"u8.ToArray() });
        var behind = new BackedReplica(_backing, _store, others: others);
        await Until.SpinAsync(() => behind.IsWhole);
        await behind.InstallAsync(_ahead, generation: 2);
        await others.WasAsked.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Equal(CompletenessRow.Partial, _store.Get(2, StateKeys.OfLocal(CompletenessRow.Key)));
        others.Answers.SetResult();
        await Until.SpinAsync(() => behind.IsWhole);
    }

    // It is looked for again after minutes.
    [Fact]
    public async Task A_payload_that_nobody_has_does_not_hold_up_those_that_a_snapshot_names()
    {
        await _behind.WriteAsync(1, WritePrecondition.Absent, "lost");
        await Until.SpinAsync(() => _behind.IsWhole);
        _backing.Rows.Clear();
        var behind = new BackedReplica(_backing, _store, time: new FakeTimeProvider());
        await Until.SpinAsync(() => !behind.IsFetching);

        await behind.InstallAsync(_ahead, generation: 2);
        await Until.SpinAsync(() => !behind.IsFetching);
    }

    [Fact]
    public async Task A_replica_whose_storage_can_not_be_read_is_no_full_copy_until_it_can()
    {
        var time = new FakeTimeProvider();
        var behind = new BackedReplica(_backing, _store, time: time);
        await _ahead.WriteAsync(1, WritePrecondition.Absent, "first");
        await Until.SpinAsync(() => !behind.IsFetching);
        var reads = 0;
        _backing.ReadGate = _ =>
        {
            Interlocked.Increment(ref reads);
            return Task.FromException(new IOException("the database is away"));
        };
        await behind.InstallAsync(_ahead, generation: 2);

        // A second search begins when the first one is over.
        await Until.SpinAsync(() => Volatile.Read(ref reads) > 1 || IsLater());
        Assert.True(behind.IsFetching);
        _backing.ReadGate = _ => Task.CompletedTask;
        await Until.SpinAsync(() => !behind.IsFetching || IsLater());

        bool IsLater()
        {
            time.Advance(TimeSpan.FromSeconds(5));
            return false;
        }
    }

    // Silos are restarted one after the other, each when the last one says that it is whole. Had each its own storage
    // and that forgot everything with it, all payloads would be gone in the end.
    [Fact]
    public async Task A_replica_whose_storage_was_emptied_while_it_was_away_is_no_full_copy_until_the_payloads_are_back()
    {
        var written = await _behind.WriteAsync(1, WritePrecondition.Absent, "first");
        await Until.SpinAsync(() => _behind.IsWhole);
        _backing.Rows.Clear();

        var others = new SlowOthers(written.Record!.Value with { Payload = "first"u8.ToArray() });
        var again = new BackedReplica(_backing, _store, others: others);
        Assert.True(again.IsFetching);
        await others.WasAsked.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(again.IsFetching);
        others.Answers.SetResult();
        await Until.SpinAsync(() => !again.IsFetching);
        Assert.Single(_backing.Rows);
    }

    [Fact]
    public async Task A_replica_that_misses_a_payload_is_no_full_copy_until_it_has_looked_for_all_of_them()
    {
        var others = new SlowOthers(default);
        var replica = new BackedReplica(_backing, _store, others: others);
        await replica.WriteAsync(1, WritePrecondition.Absent, "first");
        await replica.WriteAsync(2, WritePrecondition.Absent, "other");
        await Until.SpinAsync(() => !replica.IsFetching);
        _backing.Rows.Clear();
        await Assert.ThrowsAsync<StateElsewhereException>(() => replica.ReadAsync(1));
        await others.WasAsked.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.True(replica.IsFetching);
        others.Answers.SetResult();
        await Until.SpinAsync(() => !replica.IsFetching);
    }

    [Fact]
    public async Task What_is_fetched_for_rows_that_a_second_snapshot_has_replaced_does_not_stay_in_the_storage()
    {
        var written = await _ahead.WriteAsync(1, WritePrecondition.Absent, "first");
        var others = new SlowOthers(written.Record!.Value with { Payload = "first"u8.ToArray() });
        var behind = new BackedReplica(_backing, _store, others: others);
        await Until.SpinAsync(() => !behind.IsFetching);
        await behind.InstallAsync(_ahead, generation: 2);
        await others.WasAsked.Task;
        await behind.InstallAsync(_ahead, generation: 3);
        await behind.ForgetAsync(2);
        others.Answers.SetResult();
        await Until.SpinAsync(() => !behind.IsFetching);
        Assert.Contains("-3-", Assert.Single(_backing.Rows).Key.ToString(), StringComparison.Ordinal);
    }

    private async Task ReplaceAsync()
    {
        await _behind.InstallAsync(_ahead, generation: 2);
        _backing.Rows.Clear();
        await _store.DeleteAsync(1);
    }

    private async Task<RecordVersion> WriteOnBothAsync(string text)
    {
        var version = (await _behind.WriteAsync(1, WritePrecondition.Absent, text)).Record!.Value.Version;
        Assert.Equal(version, (await _ahead.WriteAsync(1, WritePrecondition.Absent, text)).Record!.Value.Version);
        return version;
    }

    private sealed class SlowOthers(GrainRecord record) : IPayloadSource
    {
        public TaskCompletionSource WasAsked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Answers { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public async Task<GrainRecord?> FetchAsync(ReadOnlyMemory<byte> recordKey, CancellationToken cancellationToken)
        {
            WasAsked.TrySetResult();
            await Answers.Task;
            return record;
        }
    }
}
