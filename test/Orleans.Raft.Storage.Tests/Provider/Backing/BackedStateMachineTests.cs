using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>
/// Payloads in another storage: what it forgets, garbles or delays changes no verdict and no answer
/// (docs/safety/commands.md#verdicts, docs/safety/states.md#backing-rows).
/// </summary>
public sealed class BackedStateMachineTests
{
    private readonly FakeBacking _backing = new();
    private readonly Others _others = new();
    private MemoryStateStore _store = new();
    private BackedReplica _replica;

    public BackedStateMachineTests() => _replica = Start();

    [Fact]
    public async Task The_engine_keeps_facts_and_the_backing_storage_payloads_and_a_read_needs_both()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        Assert.Equal("apples", await _replica.ReadAsync(1));
        var row = Assert.Single(_backing.Rows);
        Assert.StartsWith("cart/", ((BackedPayload)row.Value.State).Grain, StringComparison.Ordinal);
        Assert.DoesNotContain(_store.OpenView(1).Scan(default, default), stored =>
            System.Text.Encoding.UTF8.GetString(stored.Value).Contains("apples", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_state_whose_payload_is_in_the_storage_is_not_purged_with_the_cleared_ones()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        await _replica.SendAsync(GrainCommandKind.Clear, 2, WritePrecondition.Absent, []);
        await _replica.DeleteTombstonesAsync();
        Assert.Equal("apples", await _replica.ReadAsync(1));
        Assert.Equal(GrainResult.Fenced, (await _replica.WriteAsync(2, WritePrecondition.Absent, "late")).Result);
    }

    [Fact]
    public async Task The_applied_index_moves_only_when_the_backing_storage_has_acknowledged()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "first");
        var before = _store.GetApplied(1).Position.Index;
        var gate = new TaskCompletionSource();
        _backing.Gate = gate.Task;
        var write = _replica.WriteAsync(2, WritePrecondition.Absent, "second");
        Assert.False(write.IsCompleted);
        Assert.Equal(before, _store.GetApplied(1).Position.Index);
        gate.SetResult();
        await write;
        Assert.Equal(before + 1, _store.GetApplied(1).Position.Index);
    }

    [Fact]
    public async Task A_storage_that_fails_is_tried_again_until_it_takes_the_row()
    {
        _backing.Failures = 3;
        await _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        Assert.Equal("apples", await _replica.ReadAsync(1));
    }

    [Fact]
    public async Task A_write_that_a_driver_has_lost_is_tried_again()
    {
        var time = new FakeTimeProvider();
        var replica = new BackedReplica(_backing, new MemoryStateStore(), home: 2, callTime: time);
        await Until.SpinAsync(() => !replica.IsFetching);
        _backing.Gate = new TaskCompletionSource().Task;
        var write = replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        await Until.SpinAsync(() => _backing.Asked == 1);
        _backing.Gate = Task.CompletedTask;
        await Until.SpinAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(10));
            return write.IsCompleted;
        });
        Assert.Equal("apples", await replica.ReadAsync(1));
    }

    [Fact]
    public async Task Who_no_longer_names_the_backing_storage_is_told_where_the_payloads_are()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        var plain = ReplicaState.Of(StateMachineFactory.Create(LocalGroup.Single), _store, 1);
        plain.Load(1);
        var query = GrainQuery.Get(0, 1, BackedReplica.Key(1)).Encode();
        var record = GrainAnswer.Decode(new RaftGroupId("raft", 0), plain.Query(query)).Record!.Value;
        Assert.Contains("BackingStorageName", record.Damage, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_state_that_is_removed_while_its_payload_is_fetched_leaves_nothing_in_the_storage()
    {
        var first = await _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        await _replica.WriteAsync(2, WritePrecondition.Absent, "other");
        _others.Add(1, first, "apples");
        var fetching = new TaskCompletionSource();
        var gate = new TaskCompletionSource();
        _others.Gate = () =>
        {
            fetching.TrySetResult();
            return gate.Task;
        };
        _backing.Rows.Clear();
        _replica = Start();
        await fetching.Task;
        await _replica.SendAsync(GrainCommandKind.Delete, 1, WritePrecondition.Exactly(first.Record!.Value.Version));
        gate.SetResult();
        await Until.SpinAsync(() => !_replica.IsFetching);
        Assert.Empty(_backing.Rows);
    }

    [Fact]
    public async Task A_row_that_the_storage_does_not_take_is_named_until_it_is_taken()
    {
        _backing.MaxPayload = 5;
        await _replica.WriteAsync(1, WritePrecondition.Absent, "small");
        Assert.Null(_replica.Refusal);
        var write = _replica.WriteAsync(2, WritePrecondition.Absent, "too large");
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while (_replica.Refusal is null)
        {
            limit.Token.ThrowIfCancellationRequested();
            await Task.Yield();
        }

        Assert.Contains(
            "9 bytes of state 's' of grain cart/2: the row is too large",
            _replica.Refusal,
            StringComparison.Ordinal
        );
        _backing.MaxPayload = 9;
        await write;
        Assert.Null(_replica.Refusal);
    }

    [Fact]
    public async Task A_state_that_the_storage_never_takes_stays_in_the_engine_after_a_restart_with_a_limit_and_its_group_goes_on()
    {
        var small = await _replica.WriteAsync(1, WritePrecondition.Absent, "small");
        var expected = WritePrecondition.Exactly(small.Record!.Value.Version);
        _backing.MaxPayload = 5;
        Assert.False(_replica.WriteAsync(1, expected, "too large").IsCompleted);

        _replica = new BackedReplica(_backing, _store, others: _others, largest: 5);
        var large = await _replica.WriteAsync(1, expected, "too large");
        Assert.Empty(_backing.Rows);
        await _replica.WriteAsync(2, WritePrecondition.Absent, "other");
        Assert.Equal("too large", await _replica.ReadAsync(1));
        Assert.Equal(
            "too large",
            BackedReplica.Text((await _replica.ExportAsync(null, pageBytes: 1000)).Page.Records[0].Record)
        );

        // Whatever the limit is later.
        _replica = Start();
        Assert.Equal("too large", await _replica.ReadAsync(1));
        await _replica.WriteAsync(1, WritePrecondition.Exactly(large.Record!.Value.Version), "again");
        await _replica.WriteAsync(3, WritePrecondition.Absent, "other");
        Assert.Equal("again", await _replica.ReadAsync(1));
        Assert.Equal(3, _backing.Rows.Count);
    }

    [Fact]
    public async Task A_state_that_never_goes_to_the_storage_is_not_looked_for_there_where_the_engine_keeps_all_payloads()
    {
        var replica = new BackedReplica(_backing, new MemoryStateStore(), keepsPayloads: true, home: 2, largest: 5);
        await Until.SpinAsync(() => !replica.IsFetching);
        await replica.WriteAsync(1, WritePrecondition.Absent, "too large");
        await replica.WriteAsync(2, WritePrecondition.Absent, "other");
        var reads = 0;
        _backing.ReadGate = _ => Task.FromResult(Interlocked.Increment(ref reads));
        Assert.Equal("too large", await replica.ReadAsync(1));
        Assert.Equal(0, reads);
    }

    [Fact]
    public async Task Replicas_have_one_checksum_wherever_each_of_them_keeps_its_payloads()
    {
        var other = new BackedReplica(new FakeBacking(), new MemoryStateStore(), largest: 5);
        await _replica.WriteAsync(1, WritePrecondition.Absent, "too large");
        await other.WriteAsync(1, WritePrecondition.Absent, "too large");
        Assert.Equal(await _replica.HashAsync(), await other.HashAsync());
        await other.WriteAsync(2, WritePrecondition.Absent, "more");
        Assert.NotEqual(await _replica.HashAsync(), await other.HashAsync());
    }

    [Fact]
    public async Task A_storage_in_which_somebody_else_is_always_quicker_is_given_time_and_named()
    {
        _backing.IsBehind = true;
        var write = _replica.WriteAsync(1, WritePrecondition.Absent, "apples");
        await Until.SpinAsync(() => _replica.Refusal is not null);
        _backing.IsBehind = false;
        await write;
        Assert.Null(_replica.Refusal);
    }

    // A4: entry 2 was a conflict and entry 3 removed the record; applied again on top of what the backing storage holds
    // by then, both must be judged as before.
    [Fact]
    public async Task A_crash_after_the_projection_and_before_the_batch_repeats_the_same_results()
    {
        var first = await _replica.WriteAsync(1, WritePrecondition.Absent, "kept");
        var crashed = _store.Fork();
        var operations = _replica.Operations;

        async Task<List<GrainResult>> Rest() =>
            [
                (await _replica.WriteAsync(1, WritePrecondition.Absent, "refused")).Result,
                (
                    await _replica.SendAsync(
                        GrainCommandKind.Delete,
                        1,
                        WritePrecondition.Exactly(first.Record!.Value.Version)
                    )
                ).Result,
                (await _replica.WriteAsync(1, WritePrecondition.Absent, "written again")).Result,
            ];
        var verdicts = await Rest();
        Assert.Equal([GrainResult.Conflict, GrainResult.Cleared, GrainResult.Written], verdicts);

        _store = crashed;
        _replica = Start();
        _replica.Operations = operations;
        await Assert.ThrowsAsync<StateElsewhereException>(() => _replica.ReadAsync(1));
        Assert.Equal(verdicts, await Rest());
        Assert.Equal("written again", await _replica.ReadAsync(1));
    }

    // As when a cluster is recovered from a copy of a directory, and the storage has gone on since.
    [Fact]
    public async Task A_write_is_not_lost_under_a_later_row_that_no_entry_brings_again()
    {
        var copy = _store.Fork();
        await _replica.WriteAsync(2, WritePrecondition.Absent, "other");
        await _replica.WriteAsync(1, WritePrecondition.Absent, "forgotten");
        _replica.Stop();

        _store = copy;
        _replica = Start();
        await _replica.WriteAsync(1, WritePrecondition.Absent, "acknowledged");
        _replica = Start();
        Assert.Equal("acknowledged", await _replica.ReadAsync(1));
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("rolled back")]
    [InlineData("garbled")]
    public async Task A_row_that_is_not_what_the_engine_knows_is_not_answered_and_comes_back_from_the_others(
        string what
    )
    {
        var first = await _replica.WriteAsync(1, WritePrecondition.Absent, "old");
        var (key, old) = _backing.Rows.Single();
        await _replica.WriteAsync(1, WritePrecondition.Exactly(first.Record!.Value.Version), "new");
        _others.Records = Machine();

        // What the last batch decided is answered without asking anybody; this must not be the last one.
        await _replica.WriteAsync(2, WritePrecondition.Absent, "other");
        switch (what)
        {
            case "deleted":
                _backing.Rows.TryRemove(key, out _);
                break;
            case "rolled back":
                _backing.Rows[key] = old;
                break;
            default:
                ((BackedPayload)_backing.Rows[key].State).Payload![0] ^= 1;
                break;
        }

        await Assert.ThrowsAsync<StateElsewhereException>(() => _replica.ReadAsync(1));
        await Until.SpinAsync(() =>
            (BackedPayload?)_backing.Rows.GetValueOrDefault(key).State is { } row && Text(row.Payload!) == "new"
        );
        Assert.Equal("new", await _replica.ReadAsync(1));
    }

    [Fact]
    public async Task A_rebuild_that_meets_a_delete_under_way_leaves_alone_what_is_written_after_it()
    {
        var old = await _replica.WriteAsync(1, WritePrecondition.Absent, "old");
        var key = _backing.Rows.Single().Key;
        var other = await _replica.WriteAsync(2, WritePrecondition.Absent, "other");
        await Until.SpinAsync(IsWhole);
        _backing.Rows.TryRemove(key, out _);

        // Each look at the row takes as long as the test says.
        var looks = new ConcurrentQueue<TaskCompletionSource>();
        _backing.ReadGate = row =>
        {
            if (row != key)
            {
                return Task.CompletedTask;
            }

            var look = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            looks.Enqueue(look);
            return look.Task;
        };
        async Task<TaskCompletionSource> LookAsync()
        {
            TaskCompletionSource? look = null;
            await Until.SpinAsync(() => looks.TryDequeue(out look));
            return look!;
        }

        var read = _replica.ReadAsync(1);
        (await LookAsync()).SetResult();
        await Assert.ThrowsAsync<StateElsewhereException>(() => read);
        var rebuild = await LookAsync();
        var delete = _replica.SendAsync(
            GrainCommandKind.Delete,
            1,
            WritePrecondition.Exactly(old.Record!.Value.Version)
        );
        var deleting = await LookAsync();
        rebuild.SetResult();
        await Until.SpinAsync(() => !looks.IsEmpty || IsWhole());
        looks.TryDequeue(out var late);
        deleting.SetResult();
        await delete;

        var write = _replica.WriteAsync(1, WritePrecondition.Absent, "new");
        (await LookAsync()).SetResult();
        await write;
        late?.SetResult();
        await Until.SpinAsync(IsWhole);
        await _replica.WriteAsync(2, WritePrecondition.Exactly(other.Record!.Value.Version), "other");
        _backing.ReadGate = _ => Task.CompletedTask;
        Assert.Equal("new", await _replica.ReadAsync(1));
    }

    // Each search asks the storage for every row of the group.
    [Fact]
    public async Task For_a_payload_that_nobody_has_the_storage_is_not_read_from_end_to_end_without_a_pause()
    {
        var time = new TimeWithPauses();
        var replica = new BackedReplica(_backing, _store, time: time);
        await replica.WriteAsync(1, WritePrecondition.Absent, "lost");
        await replica.WriteAsync(2, WritePrecondition.Absent, "other");
        await Until.SpinAsync(() => !replica.IsFetching);
        _backing.Rows.Clear();
        _backing.ReadGate = _ =>
        {
            time.Advance(TimeSpan.FromSeconds(10));
            return Task.CompletedTask;
        };
        await Assert.ThrowsAsync<StateElsewhereException>(() => replica.ReadAsync(1));
        var pause = TimeSpan.Zero;
        await Until.SpinAsync(() => time.Pauses.TryDequeue(out pause));
        Assert.True(pause > TimeSpan.FromMinutes(1), $"{pause}");
    }

    [Fact]
    public async Task A_storage_that_is_emptied_while_it_is_waited_for_a_payload_that_is_lost_is_filled_again_once_somebody_reads()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "lost");
        var kept = await _replica.WriteAsync(2, WritePrecondition.Absent, "kept");
        await _replica.WriteAsync(3, WritePrecondition.Absent, "last");
        await Until.SpinAsync(IsWhole);
        _backing.Rows.TryRemove(_backing.Rows.Single(row => TextOf(row.Value) == "lost").Key, out _);
        var time = new TimeWithPauses();
        var replica = new BackedReplica(_backing, _store, others: _others, time: time);
        await Until.SpinAsync(() => time.Pauses.TryDequeue(out _));

        _others.Add(2, kept, "kept");
        _backing.Rows.Clear();
        await Assert.ThrowsAsync<StateElsewhereException>(() => replica.ReadAsync(2));
        await Until.SpinAsync(() => _backing.Rows.Values.Any(row => TextOf(row) == "kept"));
        await Until.SpinAsync(() => time.Pauses.TryDequeue(out _));

        // What nobody has begins no search, however often it is read.
        await Assert.ThrowsAsync<StateElsewhereException>(() => replica.ReadAsync(1));
        Assert.False(replica.IsFetching);
    }

    // All silos start together, and the last one has the payloads. Who was taken for a full copy meanwhile could
    // replace it.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_replica_that_lacks_payloads_is_no_full_copy_while_the_others_may_only_be_late(bool doTheyCome)
    {
        _others.Add(1, await _replica.WriteAsync(1, WritePrecondition.Absent, "apples"), "apples");
        await Until.SpinAsync(IsWhole);
        _backing.Rows.Clear();
        _others.AreAway = true;
        var time = new TimeWithPauses();
        var replica = new BackedReplica(_backing, _store, others: _others, time: time);
        var pause = TimeSpan.Zero;
        await Until.SpinAsync(() => time.Pauses.TryDequeue(out pause));
        Assert.True(replica.IsFetching);

        _others.AreAway = !doTheyCome;
        time.Advance(pause);
        await Until.SpinAsync(() =>
        {
            time.Advance(time.Pauses.TryDequeue(out pause) ? pause : TimeSpan.Zero);
            return !replica.IsFetching;
        });
        Assert.Equal(doTheyCome ? 1 : 0, _backing.Rows.Count);
    }

    // A page holds thousands of small states; a storage that takes ten milliseconds for each would never come to its
    // end in time.
    [Fact]
    public async Task A_listing_does_not_wait_for_one_payload_after_the_other()
    {
        for (var key = 0; key < 9; key++)
        {
            await _replica.WriteAsync(key, WritePrecondition.Absent, $"state {key}");
        }

        await Until.SpinAsync(() => !_replica.IsFetching);
        var both = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var reads = 0;
        _backing.ReadGate = _ =>
        {
            // The first one tells how large they are.
            var read = Interlocked.Increment(ref reads);
            if (read == 3)
            {
                both.SetResult();
            }

            return read == 1 ? Task.CompletedTask : both.Task;
        };
        var page = await _replica.ListAsync(pageBytes: 1000).WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(
            Enumerable.Range(0, 9).Select(key => $"state {key}"),
            page.Records.Select(item => BackedReplica.Text(item.Record))
        );
        Assert.True(page.IsLast);
    }

    [Fact]
    public async Task A_listing_of_large_states_does_not_fetch_many_that_no_page_has_room_for()
    {
        for (var key = 0; key < 20; key++)
        {
            await _replica.WriteAsync(key, WritePrecondition.Absent, new string('x', 1000));
        }

        await Until.SpinAsync(() => !_replica.IsFetching);
        var reads = 0;
        _backing.ReadGate = _ =>
        {
            Interlocked.Increment(ref reads);
            return Task.CompletedTask;
        };
        var page = await _replica.ListAsync(pageBytes: 3500);
        Assert.Equal(3, page.Records.Count);
        Assert.InRange(reads, 3, 4);
        reads = 0;
        Assert.Equal(3, (await _replica.ExportAsync(null, pageBytes: 3500)).Page.Records.Count);
        Assert.InRange(reads, 3, 4);
    }

    [Fact]
    public async Task Rows_of_another_life_are_never_met()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "former life");
        _store = new MemoryStateStore();
        _replica = Start(home: 2);
        Assert.Null(await _replica.ReadAsync(1));
        await _replica.WriteAsync(1, WritePrecondition.Absent, "this life");
        Assert.Equal("this life", await _replica.ReadAsync(1));
        Assert.Equal(2, _backing.Rows.Count);
    }

    [Fact]
    public async Task A_late_write_of_a_killed_process_does_not_land_on_top_of_a_newer_one()
    {
        var first = await _replica.WriteAsync(1, WritePrecondition.Absent, "old");
        var (key, old) = _backing.Rows.Single();
        await _replica.WriteAsync(1, WritePrecondition.Exactly(first.Record!.Value.Version), "new");
        var late = new GrainState<BackedPayload>((BackedPayload)old.State, old.ETag);
        await Assert.ThrowsAsync<Orleans.Storage.InconsistentStateException>(() =>
            _backing.WriteStateAsync("raft", key, late)
        );
        Assert.Equal("new", await _replica.ReadAsync(1));
    }

    [Fact]
    public async Task What_a_generation_that_is_given_up_left_in_the_storage_is_deleted_by_the_engines_list_also_when_its_replica_has_stopped()
    {
        for (var key = 0; key < 300; key++)
        {
            await _replica.WriteAsync(key, WritePrecondition.Absent, "x");
        }

        Assert.Equal(300, _backing.Rows.Count);
        _replica.Stop();
        await _replica.ForgetAsync(1);
        Assert.Empty(_backing.Rows);
    }

    [Fact]
    public async Task What_a_batch_wrote_that_was_under_way_when_its_replica_stopped_is_deleted_although_the_engines_list_never_had_it()
    {
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.Gate = gate.Task;
        var underWay = _replica.WriteAsync(1, WritePrecondition.Absent, "x");
        await Until.SpinAsync(() => _backing.Asked > 0);
        _replica.Stop();
        gate.SetResult();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => underWay);
        await Until.SpinAsync(() => !_backing.Rows.IsEmpty);
        await _replica.ForgetAsync(1);
        Assert.Empty(_backing.Rows);
    }

    [Fact]
    public async Task A_storage_whose_reads_block_their_thread_does_not_hold_its_replica_up()
    {
        await _replica.WriteAsync(1, WritePrecondition.Absent, "x");

        // What was written last is answered without the storage.
        await _replica.WriteAsync(2, WritePrecondition.Absent, "y");
        using var isOver = new ManualResetEventSlim();
        _backing.ReadGate = _ =>
        {
            isOver.Wait();
            return Task.CompletedTask;
        };
        var reading = Task.CompletedTask;
        try
        {
            await Task.Run(() =>
                {
                    reading = ReadAsync();
                })
                .WaitAsync(TimeSpan.FromSeconds(30));
        }
        finally
        {
            isOver.Set();
        }

        await reading;

        async Task ReadAsync() => Assert.Equal("x", await _replica.ReadAsync(1));
    }

    [Fact]
    public async Task A_replica_ends_at_once_however_long_its_storage_takes_to_give_a_call_up()
    {
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var isOver = new ManualResetEventSlim();
        _backing.Gate = gate.Task;
        _backing.OnCancelled = isOver.Wait;
        var underWay = _replica.WriteAsync(1, WritePrecondition.Absent, "x");
        await Until.SpinAsync(() => _backing.Asked > 0);
        try
        {
            await Task.Run(_replica.Stop).WaitAsync(TimeSpan.FromSeconds(30));
        }
        finally
        {
            isOver.Set();
            gate.SetResult();
        }

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => underWay);
    }

    [Fact]
    public async Task What_was_being_fetched_when_its_replica_stopped_does_not_stay_in_the_storage()
    {
        _others.Add(1, await _replica.WriteAsync(1, WritePrecondition.Absent, "apples"), "apples");
        await Until.SpinAsync(IsWhole);
        _backing.Rows.Clear();
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _backing.Gate = gate.Task;
        var (asked, changes) = (_backing.Asked, _backing.Changes.Count);
        var replica = Start();
        await Until.SpinAsync(() => _backing.Asked > asked);
        replica.Stop();
        var forgotten = replica.ForgetAsync(1);
        Assert.False(forgotten.IsCompleted);
        gate.SetResult();
        await forgotten;
        await Until.SpinAsync(() => _backing.Changes.Count > changes);
        Assert.Empty(_backing.Rows);
    }

    private bool IsWhole() => _replica.IsWhole;

    private static string TextOf((object State, string ETag) row) => Text(((BackedPayload)row.State).Payload!);

    private static string Text(byte[] payload) => System.Text.Encoding.UTF8.GetString(payload);

    private Dictionary<string, GrainRecord> Machine() =>
        _backing.Rows.ToDictionary(
            row => Convert.ToHexString(BackedReplica.Key(1)),
            row => new GrainRecord(
                ((BackedPayload)row.Value.State).ParsedVersion()!.Value,
                default,
                true,
                0,
                ((BackedPayload)row.Value.State).Payload!.ToArray()
            )
        );

    private BackedReplica Start(int home = 1) => new(_backing, _store, others: _others, home: home);

    internal sealed class Others : IPayloadSource
    {
        public Dictionary<string, GrainRecord> Records { get; set; } = [];

        public bool AreAway { get; set; }

        public void Add(int key, GrainAnswer written, string text) =>
            Records[Convert.ToHexString(BackedReplica.Key(key))] = written.Record!.Value with
            {
                Payload = System.Text.Encoding.UTF8.GetBytes(text),
            };

        /// <summary>Each question waits for it.</summary>
        public Func<Task> Gate { get; set; } = () => Task.CompletedTask;

        public async Task<GrainRecord?> FetchAsync(ReadOnlyMemory<byte> recordKey, CancellationToken cancellationToken)
        {
            await Gate();
            return AreAway ? throw new RaftUnavailableException("no replica could answer")
                : Records.TryGetValue(Convert.ToHexString(recordKey.Span), out var record) ? record
                : null;
        }
    }

    private sealed class TimeWithPauses : FakeTimeProvider
    {
        public ConcurrentQueue<TimeSpan> Pauses { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Pauses.Enqueue(dueTime);
            return timer;
        }
    }
}
