using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Abandoned replicas, waiting callers and stalled ticks (docs/safety/disk.md#owner-numbers,
/// docs/safety/commands.md#waiters, docs/safety/liveness.md#ticks).
/// </summary>
public sealed class OwnershipTests
{
    private readonly MiniCluster _cluster = new();

    [Fact]
    public void An_abandoned_replica_that_still_runs_writes_nothing_answers_nothing_and_stops()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var follower = _cluster.Leader!.Value % 3 + 1;
        var candidate = follower % 3 + 1;
        var abandoned = _cluster.Silos[follower].Replica!;
        var abandonedLife = _cluster.Lives[follower];
        _cluster.Start(follower);
        var term = _cluster.Ask(follower, node => node.Term);

        // The stuck one wakes up and is asked for its vote in the next term, which its successor has not heard of.
        var granted = new List<Message>();
        _cluster.Passes = (from, _, item) =>
        {
            if (from == follower && item.FromIncarnation == abandonedLife && item.Kind == ChannelItemKind.Message)
            {
                granted.Add(item.ReadMessage());
            }

            return false;
        };
        var request = Message.RequestVote(
            new ReplicaId(candidate),
            new ReplicaId(follower),
            term + 1,
            new EntryId(term, 1_000),
            isCampaignTransfer: true
        );
        var item = new ChannelItem(
            "sum",
            0,
            77,
            new ReplicaId(candidate),
            new ReplicaId(follower),
            _cluster.Lives[candidate],
            default
        )
        {
            Message = request,
        };
        var bytes = ChannelCodec.Encode(Channels.Settings(Channels.Here, "s").Header, [item]);
        abandoned.Post(
            new ReplicaWork(ReplicaWorkKind.Item, Silo: $"s{candidate}", Item: ChannelCodec.Read(bytes).Items[0])
        );
        _cluster.Settle();
        Assert.True(SpinWait.SpinUntil(() => Settled(() => abandoned.Fault is not null), TimeSpan.FromSeconds(10)));

        Assert.Contains(nameof(FencedException), abandoned.Fault, StringComparison.Ordinal);
        Assert.DoesNotContain(granted, message => message.Type == MessageType.MsgVoteResp);
        Assert.Equal(term, _cluster.Ask(follower, node => node.Term));
        Assert.Null(_cluster.Silos[follower].Replica!.Fault);

        _cluster.Passes = (_, _, _) => true;
        Assert.Equal(2, _cluster.Finish(_cluster.AddAsync(follower, 1)));
    }

    [Fact]
    public void A_write_whose_entry_comes_back_to_its_silo_inside_a_snapshot_is_answered_once()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var leader = _cluster.Leader!.Value;
        var writer = leader % 3 + 1;
        var third = writer % 3 + 1;
        _cluster.Finish(_cluster.AddAsync(writer, 1));

        // The writer is heard and hears nothing: its command is applied by the others, and is cut from their logs
        // before it can hear of it.
        _cluster.Passes = (_, to, _) => to != writer;
        var add = _cluster.AddAsync(writer, 5);
        _cluster.TickUntil(() => _cluster.Machines[leader].Sum == 7);
        for (var i = 0; i < 20; i++)
        {
            _cluster.Finish(_cluster.AddAsync(third, 1));
        }

        _cluster.Compact(leader);
        _cluster.Compact(third);
        Assert.False(add.IsCompleted);

        _cluster.Passes = (_, _, _) => true;
        Assert.Equal(7, _cluster.Finish(add));
        Assert.Equal(27, _cluster.Finish(_cluster.ReadAsync(writer)));
    }

    [Fact]
    public void A_write_of_a_deposed_leader_whose_entry_was_overwritten_is_done_by_the_next_one_once()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var deposed = _cluster.Leader!.Value;
        var other = deposed % 3 + 1;
        _cluster.Finish(_cluster.AddAsync(deposed, 1));
        _cluster.Passes = (from, to, _) => from != deposed && to != deposed;
        var add = _cluster.AddAsync(deposed, 5);
        _cluster.Settle();
        var index = _cluster.Ask(deposed, node => node.LastIndex);
        _cluster.Finish(_cluster.AddAsync(other, 10));
        _cluster.TickUntil(() => _cluster.Ask(other, node => node.LastIndex) >= index);

        _cluster.Passes = (_, _, _) => true;
        Assert.Equal(17, _cluster.Finish(add));
        Assert.Equal(17, _cluster.Finish(_cluster.ReadAsync(other)));
    }

    [Fact]
    public void Ticks_that_piled_up_while_a_replica_stood_still_are_cut_to_one_election_timeout()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var leader = _cluster.Leader!.Value;
        var beats = 0;
        _cluster.Passes = (from, _, item) =>
        {
            beats +=
                from == leader
                && item.Kind == ChannelItemKind.Message
                && item.ReadMessage().Type == MessageType.MsgHeartbeat
                    ? 1
                    : 0;
            return true;
        };
        for (var tick = 0; tick < 10_000; tick++)
        {
            _cluster.Silos[leader].Replica!.PostTick();
        }

        _cluster.Settle();

        // An election timeout of ten ticks with a beat a tick to two peers.
        Assert.InRange(beats, 1, 20);
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(leader, 2)));
    }

    [Fact]
    public async Task Groups_are_ticked_spread_over_the_interval_once_they_are_many()
    {
        var time = new SteppedTime();
        var slots = new List<int>();
        await using var ticker = new RaftTicker(
            time,
            TimeSpan.FromMilliseconds(50),
            () => slots.Count > 2,
            () => null,
            slots.Add
        );
        Assert.Equal(TimeSpan.FromMilliseconds(50), time.Period);
        for (var step = 0; step < 10; step++)
        {
            time.Fire();
        }

        Assert.Equal([0, 0, 0, 1, 2, 3, 4, 0, 1, 2], slots);
        Assert.Equal(TimeSpan.FromMilliseconds(10), time.Period);
    }

    [Fact]
    public async Task The_ticker_wakes_once_an_interval_again_when_the_many_groups_sleep()
    {
        var time = new SteppedTime();
        var slots = new List<int>();
        await using var ticker = new RaftTicker(
            time,
            TimeSpan.FromMilliseconds(50),
            () => slots.Count < 3,
            () => null,
            slots.Add
        );
        for (var step = 0; step < 8; step++)
        {
            time.Fire();
        }

        Assert.Equal([0, 1, 2, 3, 4, 0, 0, 0], slots);
        Assert.Equal(TimeSpan.FromMilliseconds(50), time.Period);
    }

    [Fact]
    public async Task An_idle_silo_ticks_seldom_and_resumes_in_step_also_when_asked_in_the_middle_of_a_tick()
    {
        var time = new SteppedTime();
        var (interval, idle) = (TimeSpan.FromMilliseconds(50), TimeSpan.FromMilliseconds(250));
        Action? duringTick = null;
        await using var ticker = new RaftTicker(time, interval, () => false, () => idle, _ => duringTick?.Invoke());
        time.Fire();
        Assert.Equal(idle, time.Period);
        time.Now += TimeSpan.FromMilliseconds(120);
        ticker.Resume();
        Assert.Equal((TimeSpan.FromMilliseconds(30), interval), (time.Due, time.Period));

        duringTick = ticker.Resume;
        time.Fire();
        Assert.Equal(interval, time.Period);
        duringTick = null;
        time.Fire();
        Assert.Equal(idle, time.Period);
    }

    [Fact]
    public async Task Ticks_have_ended_when_the_ticker_says_so()
    {
        using var isTicking = new ManualResetEventSlim();
        using var mayEnd = new ManualResetEventSlim();
        var hasEnded = false;
        var ticker = new RaftTicker(
            TimeProvider.System,
            TimeSpan.FromMilliseconds(50),
            () => true,
            () => null,
            _ =>
            {
                isTicking.Set();
                mayEnd.Wait();
                Volatile.Write(ref hasEnded, true);
            }
        );
        isTicking.Wait();
        var end = ticker.DisposeAsync();
        Assert.False(end.IsCompleted);
        mayEnd.Set();
        await end;
        Assert.True(Volatile.Read(ref hasEnded));
    }

    private bool Settled(Func<bool> isSo)
    {
        _cluster.Settle();
        return isSo();
    }

    private sealed class SteppedTime : TimeProvider, ITimer
    {
        private TimerCallback? _callback;
        private object? _state;

        public TimeSpan Period { get; private set; }

        public TimeSpan Due { get; private set; }

        public TimeSpan Now { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;

        public void Fire() => _callback!(_state);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            (_callback, _state, Period) = (callback, state, period);
            return this;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            (Due, Period) = (dueTime, period);
            return true;
        }

        public void Dispose() => _callback = null;

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
