using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using Fate = Orleans.Raft.Testing.FakeRaftGroups.Fate;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>What becomes of added events when writes fail, conflict, end unknown or are never made.</summary>
public sealed partial class OutboxWriteTests : IDisposable
{
    private readonly FakeRaftGroups _groups = new() { Count = 1 };
    private readonly ModelQueues _queues = new();
    private readonly List<ServiceProvider> _silos = [];

    private static GrainCommand Clear =>
        new(
            GrainCommandKind.Clear,
            5,
            0,
            new OperationId(1, 2),
            WritePrecondition.Absent,
            new byte[] { 9 },
            0,
            default
        );

    private IRaftGroup Group => _groups.GetGroup("raft", 0);

    [Fact]
    public async Task A_state_and_its_events_are_one_command()
    {
        var grain = Activate();
        grain.Add(1);
        await grain.AddAndWriteAsync(2);
        Assert.Equal((1, 0), (_groups.Applied, grain.Staged.Count));
        await grain.WriteAsync();
        await ExpectAsync(1, 2);
        Assert.Empty(await ModelQueues.LanesOfAsync(Group));
    }

    [Fact]
    public async Task Lost_events_are_not_stored_again_after_their_record_was_purged()
    {
        var (grain, other) = (Activate(), Activate());
        await FailAsync(Fate.IsAppliedButUnanswered, () => grain.AddAndWriteAsync(1));
        await other.ReadAsync();
        await other.ClearAsync();
        var query = Tombstones.Encode(new PurgeQuery());
        while (await Group.ReadAsync(query, RaftReadOptions.Linearizable, default) is { IsEmpty: false } step)
        {
            await Group.ProposeAsync(step, default);
        }

        // The silo learns the new fence.
        await Activate(key: 1).WriteAsync();
        await Assert.ThrowsAsync<InconsistentStateException>(() => grain.AddAndWriteAsync(2));
        await other.AddAndWriteAsync(3);
        await _queues.CarryAsync(Group);
        Assert.Equal([1, 3], _queues.EventsOf<int>(grain.Stream));
    }

    [Fact]
    public async Task After_any_failures_the_next_write_stores_each_event_once()
    {
        Fate[] fates =
        [
            Fate.IsRefused,
            Fate.IsAppliedButUnanswered,
            Fate.IsLostForNow,
            Fate.IsCancelledAfterApply,
            Fate.IsAppliedAndGarbled,
        ];
        var key = 0;
        foreach (
            var (first, second, arrives) in from a in fates
            from b in fates
            from c in Enumerable.Range(0, 4)
            select (a, b, c)
        )
        {
            var grain = Activate(key: ++key);
            foreach (var (step, fate) in ((Fate[])[first, second, Fate.Succeeds]).Index())
            {
                _groups.NextProposal = fate;
                Assert.Equal(
                    fate is Fate.Succeeds,
                    await Record.ExceptionAsync(() => grain.AddAndWriteAsync(step)) is null
                );
                if (step == arrives)
                {
                    _groups.LetOneArrive(new Random(key));
                }
            }

            ArriveAll();
            await _queues.CarryAsync(Group);
            Assert.Equal([0, 1, 2], _queues.EventsOf<int>(grain.Stream));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_read_after_an_unknown_outcome_tells_for_good_whether_the_events_are_published(bool isApplied)
    {
        var grain = Activate();
        await grain.AddAndWriteAsync(1);
        await FailAsync(isApplied ? Fate.IsAppliedButUnanswered : Fate.IsLostForNow, () => grain.AddAndWriteAsync(2));
        await grain.ReadAsync();
        ArriveAll();
        await grain.AddAndWriteAsync(3);
        await ExpectAsync(isApplied ? [1, 2, 3] : [1, 3]);
    }

    [Fact]
    public async Task A_conflict_publishes_nothing_and_the_read_discards_its_events()
    {
        var (grain, twin) = (Activate(), Activate());
        await twin.AddAndWriteAsync(1);
        await Assert.ThrowsAsync<InconsistentStateException>(() => grain.AddAndWriteAsync(2));
        await grain.ReadAsync();
        await grain.AddAndWriteAsync(3);
        await ExpectAsync(1, 3);
    }

    [Fact]
    public async Task Events_and_doubts_migrate_with_the_state()
    {
        var grain = Activate();
        await grain.ReadAsync();
        await grain.AddAndWriteAsync(1);
        await FailAsync(Fate.IsAppliedButUnanswered, () => grain.AddAndWriteAsync(2));
        grain.Add(3);
        var moved = new ModelGrain(NewSilo(), 0) { State = grain.State };
        moved.Staged.OnMigrated(grain.Staged.Encode());
        await moved.WriteAsync();
        await ExpectAsync(1, 2, 3);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_repeated_clear_publishes_its_event_once_and_leaves_no_record(bool isApplied)
    {
        var grain = Activate(static options => options.DeleteStateOnClear = true);
        await grain.WriteAsync();
        grain.Add(1);
        await FailAsync(isApplied ? Fate.IsAppliedButUnanswered : Fate.IsLostForNow, grain.ClearAsync);
        await grain.ClearAsync();
        ArriveAll();
        await _queues.CarryAsync(Group);
        Assert.Equal([1], _queues.EventsOf<int>(grain.Stream));
        Assert.Null(grain.State.ETag);
        await Activate().WriteAsync();
    }

    [Fact]
    public async Task A_lost_first_write_that_arrives_after_a_clear_does_not_publish_its_event_again()
    {
        var grain = Activate(static options => options.DeleteStateOnClear = true);
        await FailAsync(Fate.IsLostForNow, () => grain.AddAndWriteAsync(1));
        await grain.ClearAsync();
        ArriveAll();
        await _queues.CarryAsync(Group);
        Assert.Equal([1], _queues.EventsOf<int>(grain.Stream));
    }

    [Fact]
    public void An_outbox_whose_state_does_not_exist_has_none_after_a_migration()
    {
        var moved = new StagedEvents("misspelled", TimeProvider.System);
        moved.OnMigrated(new StagedEvents("misspelled", TimeProvider.System).Encode());
        Assert.False(moved.HasState);
    }

    [Fact]
    public async Task A_pending_event_enters_its_queue_although_the_limit_was_lowered_below_its_size()
    {
        await Activate().AddAndWriteAsync(1);
        _queues.MaxBytes = 10;
        await ExpectAsync(1);
    }

    [Fact]
    public void Events_whose_head_was_not_copied_are_counted_with_the_next_write()
    {
        var (lane, store) = (new OutboxLane("e", 2), new MemoryStateStore());
        var pending = new PendingEvent(false, StreamId.Create("n", "k"), new byte[] { 7 }).Encode();
        var copied = new StateBatch(store, 1);
        copied.Put(StateKeys.OfUser(OutboxKeys.EventOf(lane, new OutboxId(40, 1, 5))), pending);
        Assert.True(store.WriteAsync(copied).IsCompletedSuccessfully);

        var group = new LocalGroup(LocalGroup.Single, store);
        group.ApplyAlone(new(3, 4, 0), new OutboxWrite(Clear.Encode(), 1024, [], [(lane, pending)]).Encode());
        var head = group.Rows.Single(row => row.Key.SequenceEqual(OutboxKeys.HeadOf(lane))).Value;
        Assert.True(OutboxHead.Decode(head, SlotMap.All) is { First: 40, Next: 42, Events: 2 });
    }

    [Fact]
    public async Task A_full_queue_makes_its_own_writers_busy_and_no_others_and_loses_nothing()
    {
        _queues.MaxBytes = 1000;
        var grain = Activate(static options => options.MaxOutboxBytes = 1024);
        var count = 0;
        var busy = await Assert.ThrowsAsync<RaftBusyException>(async () =>
        {
            while (count < 100)
            {
                await grain.AddAndWriteAsync(count++);
                await _queues.CarryAsync(Group);
            }
        });
        Assert.Contains("MaxOutboxBytes = 1024", busy.Message, StringComparison.Ordinal);
        Assert.InRange(Assert.Single(await ModelQueues.LanesOfAsync(Group)).Head.Bytes, 1024, 1200);

        var other = Enumerable
            .Range(1, 20)
            .Select(key => new ModelGrain(_silos[0], key))
            .First(one => QueueKeys.QueueOf(one.Stream, 2) != QueueKeys.QueueOf(grain.Stream, 2));
        await other.AddAndWriteAsync(0);
        await _queues.CarryAsync(Group);
        Assert.Equal([0], _queues.EventsOf<int>(other.Stream));

        _queues.MaxBytes = long.MaxValue;
        await _queues.CarryAsync(Group);
        await grain.WriteAsync();
        await ExpectAsync([.. Enumerable.Range(0, count)]);
    }

    [Fact]
    public async Task A_state_and_its_events_share_the_limit_of_size()
    {
        var grain = Activate(static options => options.MaxStateSize = 200);
        Array.ForEach([1, 2, 3, 4], grain.Add);
        var error = await Assert.ThrowsAsync<RaftException>(grain.WriteAsync);
        Assert.Contains("MaxStateSize = 200", error.Message, StringComparison.Ordinal);
        Assert.Equal(0, _groups.Applied);
    }

    [Fact]
    public async Task The_change_feed_has_each_applied_write_and_clear_with_its_etag()
    {
        var grain = Activate(static options => options.ChangeFeedProvider = ModelQueues.Name);
        await grain.AddAndWriteAsync(1);
        var first = grain.State.ETag;
        await FailAsync(Fate.IsAppliedButUnanswered, () => grain.AddAndWriteAsync(2));
        await FailAsync(Fate.IsRefused, () => grain.AddAndWriteAsync(3));
        await grain.ReadAsync();
        await grain.ClearAsync();
        await _queues.CarryAsync(Group);

        var changes = _queues.EventsOf<RaftStateChange>(RaftStateChange.StreamOf(grain.Id.Type));
        Assert.Equal(
            ["Written 1", "Written 1,2", "Cleared "],
            changes.Select(static one => $"{one.Kind} {string.Join(',', one.GetState<List<int>>() ?? [])}")
        );
        Assert.Equal((first, grain.State.ETag), (changes[0].ETag, changes[2].ETag));
        Assert.All(changes, one =>
            Assert.Equal(("raft", grain.Id, "s"), (one.StorageName, one.GrainId, one.StateName))
        );
    }

    [Fact]
    public void A_queue_forgets_the_runs_that_are_silent_and_keeps_one_that_is_used()
    {
        var (queues, stream) = (new ModelQueues(count: 1, maxRuns: 8), StreamId.Create("a", "a"));
        byte[] Relay(int run) =>
            RelayedEvents.Encode(
                SlotMap.All,
                [new((ulong)run, 0, 0, new QueueEntry(default, stream, ModelQueues.PayloadOf(run)).Encode())]
            );
        for (var run = 1; run < 100; run++)
        {
            queues.Apply(0, Relay(0));
            queues.Apply(0, Relay(run));
            queues.Apply(0, Relay(Math.Max(1, run - 2)));
        }

        // Each entry has two rows. The facts, the head, the counter, the stamps and the runs have the rest.
        Assert.Equal(Enumerable.Range(0, 100), queues.EventsOf<int>(stream));
        Assert.InRange(queues.CountRows - 200, 1, 3 + 8 + 8);
    }

    [Fact]
    public void The_bytes_of_commands_and_rows_never_change()
    {
        var (lane, stream) = (new OutboxLane("e", 2), StreamId.Create("n", "k"));
        (OutboxLane, ReadOnlyMemory<byte>)[] events =
        [
            (lane, new PendingEvent(false, stream, new byte[] { 7 }).Encode()),
            (lane, new PendingEvent(true, stream, default).Encode()),
        ];
        var bytes = new OutboxWrite(Clear.Encode(), 1024, [new(new OperationId(1, 1), 1)], events).Encode();
        var group = new LocalGroup(LocalGroup.Single);
        group.ApplyAlone(new CommandPosition(3, 4, 0), bytes);
        string[] found =
        [
            Convert.ToHexString(bytes),
            .. group
                .Rows.Skip(2)
                .Select(static row => $"{Convert.ToHexString(row.Key)} {Convert.ToHexString(row.Value)}"),
            Convert.ToHexString(RelayedEvents.Encode(new SlotRange(1, 2), [new(3, 4, 5, new byte[] { 6 })])),
        ];
        Assert.Equal(
            [
                "5001000000001C00000002020500000001000000000000000200000000000000010100000009000400000101000000000000"
                    + "000100000000000000010000000500000000016500020C00000000010000006E010000006B070500000000016500020B"
                    + "00000001010000006E010000006B",
                "500001650002 0000FF0F0000000000000000020000000000000002000000000000006500000000000000"
                    + "0300000000000000CDF9BFE3B35C5A29",
                "5100016500020000000000000000295A5CB3E3BFF9CD0005 00010000006E010000006B07",
                "5100016500020000000000000001295A5CB3E3BFF9CD0005 01010000006E010000006B"
                    + "0282583D7968EFC8D6040000000000000000000000000000000100000009",
                "010002000300000000000000040000000000000005000100000006",
            ],
            found
        );
    }

    public void Dispose() => _silos.ForEach(static silo => silo.Dispose());

    private ServiceProvider NewSilo(Action<RaftGrainStorageOptions>? configure = null)
    {
        _silos.Add(_groups.Services(configure, configureServices: ModelGrain.Services(_queues)));
        return _silos[^1];
    }

    private ModelGrain Activate(Action<RaftGrainStorageOptions>? configure = null, int key = 0) =>
        new(_silos is [var first, ..] ? first : NewSilo(configure), key);

    private async Task FailAsync(Fate fate, Func<Task> operation)
    {
        _groups.NextProposal = fate;
        await Assert.ThrowsAnyAsync<OrleansException>(operation);
    }

    private void ArriveAll()
    {
        while (_groups.InFlight.Count > 0)
        {
            _groups.LetOneArrive(new Random(0));
        }
    }

    private async Task ExpectAsync(params int[] numbers)
    {
        var grain = Activate();
        await grain.ReadAsync();
        await _queues.CarryAsync(Group);
        Assert.Equal(numbers, grain.Numbers);
        Assert.Equal(numbers, _queues.EventsOf<int>(grain.Stream));
    }
}
