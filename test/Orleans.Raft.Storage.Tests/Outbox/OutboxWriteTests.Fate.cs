using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using Fate = Orleans.Raft.Testing.FakeRaftGroups.Fate;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <content>Whose events are whose, when clears and commits fail and calls interleave.</content>
public sealed partial class OutboxWriteTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_write_never_publishes_the_event_of_a_failed_clear(bool isLost, bool migrates)
    {
        var grain = Activate();
        await grain.ReadAsync();
        await FailAsync(Fate.IsRefused, () => grain.AddAndWriteAsync(1));
        grain.Staged.Add(grain.EventOf(-1));
        await FailAsync(isLost ? Fate.IsLostForNow : Fate.IsRefused, grain.ClearAsync);
        grain = migrates ? Migrate(grain) : grain;
        await grain.WriteAsync();
        ArriveAll();
        await ExpectAsync(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_clear_that_has_published_its_event_is_neither_undone_nor_published_again(bool clearsAgain)
    {
        var grain = Activate();
        await grain.AddAndWriteAsync(1);
        grain.Staged.Add(grain.EventOf(-1));
        await FailAsync(Fate.IsAppliedButUnanswered, grain.ClearAsync);
        if (clearsAgain)
        {
            grain.Staged.Add(grain.EventOf(-1));
        }

        await Assert.ThrowsAsync<InconsistentStateException>(clearsAgain ? grain.ClearAsync : grain.WriteAsync);
        await grain.ReadAsync();
        await _queues.CarryAsync(Group);
        Assert.Empty(grain.Numbers);
        Assert.Equal([1, -1], _queues.EventsOf<int>(grain.Stream));
    }

    [Fact]
    public async Task A_clear_that_adds_its_event_again_after_a_refusal_publishes_it_once()
    {
        var grain = Activate();
        grain.Add(1);
        await FailAsync(Fate.IsRefused, grain.ClearAsync);
        grain.Add(1);
        await grain.ClearAsync();
        await _queues.CarryAsync(Group);
        Assert.Equal([1], _queues.EventsOf<int>(grain.Stream));
    }

    [Fact]
    public async Task A_failed_commit_gives_up_its_change_and_its_event_together_whatever_the_call_does_next()
    {
        var key = 0;
        foreach (
            var (fate, isClear, migrates, goesOn) in from fate in Enum.GetValues<Fate>().Except([Fate.Succeeds])
            from choice in Enumerable.Range(0, 8)
            select (fate, choice % 2 == 1, choice % 4 >= 2, choice >= 4)
        )
        {
            var grain = Activate(key: ++key);
            await grain.ReadAsync();
            await grain.CallAsync(() => grain.CommitAsync(1));
            await grain.CallAsync(async () =>
            {
                await FailAsync(fate, () => grain.CommitAsync(2, isClear));
                if (goesOn)
                {
                    await Assert.ThrowsAsync<InconsistentStateException>(() => grain.CommitAsync(2));
                    grain.Numbers.Clear();
                    await Assert.ThrowsAsync<InconsistentStateException>(grain.WriteAsync);
                }
            });
            grain = migrates ? Migrate(grain, key) : grain;
            await grain.CallAsync(() =>
            {
                ArriveAll();
                return grain.CommitAsync(3);
            });
            await _queues.CarryAsync(Group);
            int[] events = fate is Fate.IsRefused or Fate.IsLostForNow ? [1, 3] : [1, 2, 3];
            Assert.Equal(events, _queues.EventsOf<int>(grain.Stream));
            Assert.Equal(isClear && events.Length == 3 ? [3] : events, grain.Numbers);
        }
    }

    [Fact]
    public async Task An_undo_that_comes_after_the_state_was_read_again_is_never_stored()
    {
        var (grain, failed, turn) = (Activate(), new TaskCompletionSource(), new TaskCompletionSource());
        await grain.ReadAsync();
        await grain.CallAsync(() => grain.CommitAsync(1));
        var slow = grain.CallAsync(async () =>
        {
            await FailAsync(Fate.IsRefused, () => grain.CommitAsync(2));
            failed.SetResult();
            await turn.Task;
            grain.Numbers.RemoveAt(grain.Numbers.Count - 1);
        });
        await failed.Task;
        await grain.CallAsync(() => grain.CommitAsync(3));
        turn.SetResult();
        await slow;
        await grain.CallAsync(() => grain.CommitAsync(4));
        await ExpectAsync(1, 3, 4);
    }

    [Fact]
    public async Task An_undo_with_Discard_is_never_stored_if_another_call_has_read_the_state()
    {
        var (grain, failed, turn) = (Activate(), new TaskCompletionSource(), new TaskCompletionSource());
        await grain.AddAndWriteAsync(1);
        var slow = grain.CallAsync(async () =>
        {
            await FailAsync(Fate.IsRefused, () => grain.AddAndWriteAsync(2));
            failed.SetResult();
            await turn.Task;
            grain.Numbers.RemoveAt(grain.Numbers.Count - 1);
            grain.Staged.Discard();
        });
        await failed.Task;
        await grain.CallAsync(grain.ReadAsync);
        turn.SetResult();
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => slow);
        await grain.CallAsync(() => grain.AddAndWriteAsync(3));
        await ExpectAsync(1, 3);
    }

    [Fact]
    public async Task Discard_leaves_the_events_of_other_calls_and_a_read_that_drops_them_fails_their_call()
    {
        var (grain, turn) = (Activate(), new TaskCompletionSource());
        await grain.ReadAsync();
        var waiting = grain.CallAsync(async () =>
        {
            grain.Add(1);
            await turn.Task;
            await grain.WriteAsync();
        });
        await grain.CallAsync(() =>
        {
            grain.Staged.Add(grain.EventOf(2));
            grain.Staged.Discard();
            return Task.CompletedTask;
        });
        turn.SetResult();
        await waiting;

        turn = new TaskCompletionSource();
        waiting = grain.CallAsync(() =>
        {
            grain.Add(3);
            return turn.Task;
        });
        await grain.CallAsync(grain.ReadAsync);
        turn.SetResult();
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => waiting);
        await grain.CallAsync(() => grain.AddAndWriteAsync(4));
        await ExpectAsync(1, 4);
    }

    [Fact]
    public async Task A_change_whose_event_may_be_stored_cannot_be_undone_in_memory()
    {
        var grain = Activate();
        await FailAsync(Fate.IsAppliedButUnanswered, () => grain.AddAndWriteAsync(1));
        grain.Numbers.Clear();
        grain.Staged.Discard();
        await grain.CallAsync(() => grain.AddAndWriteAsync(2));
        await ExpectAsync(1, 2);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_write_succeeds_after_a_read_whose_own_write_was_not_answered(bool isApplied, bool isCopied)
    {
        var grain = Activate();
        await grain.AddAndWriteAsync(1);
        await FailAsync(isApplied ? Fate.IsAppliedButUnanswered : Fate.IsLostForNow, () => grain.AddAndWriteAsync(2));
        await FailAsync(isCopied ? Fate.IsAppliedButUnanswered : Fate.IsLostForNow, grain.ReadAsync);
        await grain.AddAndWriteAsync(3);
        ArriveAll();
        await ExpectAsync(1, 2, 3);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_rejected_write_stores_the_count_of_a_lane_once_all_replicas_do(bool isKnown)
    {
        var (lane, store) = (new OutboxLane("e", 2), new MemoryStateStore());
        var pending = new PendingEvent(false, StreamId.Create("n", "k"), new byte[2000]).Encode();
        var before = new OutboxHead(new SlotRange(0, 9), 0, 41, 41, 90_000, 1, 1);
        var split = new StateBatch(store, 1);
        split.Put(StateKeys.OfUser(OutboxKeys.EventOf(lane, new OutboxId(40, 1, 5))), pending);
        split.Put(StateKeys.OfUser(OutboxKeys.HeadOf(lane)), before.Encode());
        Assert.True(store.WriteAsync(split).IsCompletedSuccessfully);

        var group = new LocalGroup(LocalGroup.Single, store);
        var kind = isKnown ? OutboxMessageKind.CountingWrite : OutboxMessageKind.Write;
        var answer = group.ApplyAlone(
            new(3, 4, 0),
            new OutboxWrite(Clear.Encode(), 1024, [], [(lane, pending)]).Encode(kind)
        );
        Assert.Equal(GrainResult.OutboxFull, GrainAnswer.Decode(Group.Id, answer).Result);
        var head = OutboxHead.Decode(
            group.Rows.Single(row => row.Key.SequenceEqual(OutboxKeys.HeadOf(lane))).Value,
            SlotMap.All
        );
        Assert.Equal(isKnown ? (SlotMap.All, 1) : (before.Slots, 41), (head.Slots, head.Events));
    }

    private ModelGrain Migrate(ModelGrain grain, int key = 0)
    {
        var moved = new ModelGrain(NewSilo(), key) { State = grain.State };
        moved.Staged.OnMigrated(grain.Staged.Encode());
        return moved;
    }
}
