using System.Diagnostics.CodeAnalysis;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class ChannelTests
{
    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly HeldTransport _transport = new();
    private readonly HeldTransport _wayBack = new();
    private readonly ChannelRecorder _sender = new();
    private readonly ChannelRecorder _receiver = new();
    private readonly ChannelHub _there;
    private ChannelHub _here;
    private ChannelSender _channel;
    private int _tickRequests;

    public ChannelTests()
    {
        Configure(static settings => settings);
        _there = Start(Channels.There);
    }

    [Fact]
    public void Nothing_is_sent_before_the_peer_has_said_which_life_it_is()
    {
        Assert.True(_channel.TrySend(Channels.Frame(1)));
        _scheduler.Run();

        var greeting = ChannelCodec.Read(Assert.Single(_transport.Held));
        Assert.Empty(greeting.Items);
        Assert.Equal(0, greeting.Header.ToOpenCounter);

        DeliverFirst();
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal([1], _receiver.Delivered);
    }

    [Theory]
    [InlineData(false, 4)]
    [InlineData(true, 20)]
    public void An_idle_channel_sends_four_heartbeats_a_second_and_one_each_tick_while_its_silo_stops(
        bool isStopping,
        int expected
    )
    {
        Connect();
        _here.Phase = isStopping ? SiloShutdownPhase.Stopping : SiloShutdownPhase.Running;
        var heartbeats = 0;
        for (var tick = 0; tick < 20; tick++)
        {
            _clock.Advance(50);
            _here.OnTick();
            _scheduler.Run();
            heartbeats += _transport.Held.Count(batch => ChannelCodec.Read(batch).Header.Sequence > 0);
            DeliverAll();
            _there.OnTick();
            _scheduler.Run();
            DeliverAll();
        }

        Assert.Equal(expected, heartbeats);
    }

    [Fact]
    public void Heartbeats_between_idle_silos_need_no_tick_of_the_receiver_and_an_unanswered_one_ends_idleness()
    {
        Connect();
        _there.OnTick();
        _scheduler.Run();
        DeliverAll();
        for (var tick = 0; tick < 20; tick++)
        {
            // The first comes right after the handshake, and timers are a little early at times.
            var interval = _here.BeginIdle()!.Value;
            _here.OnTick();
            _scheduler.Run();
            Assert.Single(_transport.Held);
            Assert.Null(_here.BeginIdle());
            DeliverAll();
            _clock.Advance(interval.TotalMilliseconds - 2);
        }

        Assert.NotNull(_here.BeginIdle());
        _there.Phase = SiloShutdownPhase.Stopping;
        _scheduler.Run();
        DeliverAll();
        Assert.Null(_here.BeginIdle());
        Assert.Null(_there.BeginIdle());
    }

    [Fact]
    public void An_idle_silo_that_hears_that_its_peer_stops_requests_ticks()
    {
        Connect();
        Assert.Equal(0, _tickRequests);
        _here.Phase = SiloShutdownPhase.Stopping;
        _scheduler.Run();
        DeliverAll();
        Assert.NotEqual(0, _tickRequests);
    }

    [Fact]
    public void A_silo_that_holds_batches_behind_a_gap_requests_ticks()
    {
        Connect();
        Tick(1);
        SendOneBatchEach(1, 2, 3, 4);
        _transport.Take();
        DeliverAll();
        Assert.Empty(_receiver.Delivered);
        Assert.Equal(3, _tickRequests);
        _there.OnTick();
        Assert.Equal(4, _tickRequests);
    }

    [Fact]
    public void An_idle_channel_remembers_for_two_seconds_that_its_peer_pauses()
    {
        Connect();
        Assert.True(BreaksInPause());
        Tick(40);
        Assert.False(BreaksInPause());

        bool BreaksInPause()
        {
            for (var ticks = 0; ticks < 14; ticks += _transport.Held.Count > 0 ? 1 : 0)
            {
                _clock.Advance(50);
                _here.OnTick();
                _scheduler.Run();
            }

            // The late heartbeat by itself: a receipt for the handshake behind it would not name it.
            var isBroken = _channel.SilentSince is not null;
            DeliverFirst();
            DeliverAll();
            return isBroken;
        }
    }

    [Fact]
    public void A_frame_as_large_as_a_batch_leaves_although_control_never_ceases()
    {
        Connect();
        var next = 2;
        _transport.Meanwhile = () => Assert.True(next == 20 || _channel.TrySend(Channels.Frame(++next)));
        Assert.True(_channel.TrySend(Channels.Frame(1, bytes: 5_000, group: 1)));
        Assert.True(_channel.TrySend(Channels.Frame(2)));
        Tick(3);
        Assert.Equal([2, 1, 3], _receiver.Delivered.Take(3));
    }

    [Fact]
    public void A_silo_says_that_it_is_drained_without_waiting_for_a_tick()
    {
        Connect();
        _here.Phase = SiloShutdownPhase.Drained;
        _scheduler.Run();
        DeliverAll();
        Assert.Equal(SiloShutdownPhase.Drained, _there.To("s1")!.PeerPhase);
    }

    [Fact]
    public void Batches_that_arrive_in_any_order_are_delivered_in_the_sent_one()
    {
        Connect();
        SendOneBatchEach(1, 2, 3, 4);
        DeliverAt(3);
        DeliverAt(1);
        Assert.Empty(_receiver.Delivered);
        DeliverAt(0);
        DeliverAt(0);
        Assert.Equal([1, 2, 3, 4], _receiver.Delivered);
    }

    [Fact]
    public void A_gap_is_given_up_after_a_tick_and_what_fills_it_later_is_delivered_all_the_same()
    {
        Connect();
        SendOneBatchEach(1, 2, 3);
        var late = _transport.Take();
        DeliverAt(0);
        DeliverAt(0);
        Assert.Empty(_receiver.Delivered);

        _clock.Advance(60);
        _there.OnTick();
        Assert.Equal([2, 3], _receiver.Delivered);

        Deliver(late);
        Assert.Equal([2, 3, 1], _receiver.Delivered);
    }

    [Fact]
    public void A_batch_that_more_have_overtaken_than_a_receipt_names_breaks_no_session()
    {
        Connect();
        SendOneBatchEach(1);
        var late = _transport.Take();
        for (var index = 2; index < 2 * ChannelReceipt.Reach; index++)
        {
            SendOneBatchEach(index);
            DeliverAll();
        }

        Deliver(late);
        _there.OnTick();
        _scheduler.Run();
        DeliverAll();
        _clock.Advance(1_000);
        _here.OnTick();
        Assert.Equal(1, _receiver.Delivered[^1]);
        Assert.Null(_channel.SilentSince);
    }

    [Fact]
    public void A_batch_without_a_receipt_in_time_breaks_the_session_and_a_late_receipt_changes_nothing()
    {
        Connect();
        SendOneBatchEach(1, 2);
        var late = _transport.Take(1);
        _transport.Take();
        _clock.Advance(551);
        _channel.OnTick();
        _scheduler.Run();
        Assert.Contains("s2 unreachable", _sender.Events);

        _clock.Advance(51);
        _channel.OnTick();
        _scheduler.Run();
        var greeting = ChannelCodec.Read(Assert.Single(_transport.Held));
        Assert.Empty(greeting.Items);

        Deliver(late);
        Assert.True(_channel.PeerIncarnation.IsDefault);
        DeliverFirst();
        Assert.Equal(Channels.There, _channel.PeerIncarnation);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_peer_whose_process_is_gone_is_missed_long_before_a_batch_is_overdue(bool isGone)
    {
        Connect();
        _transport.Probe = isGone ? Task.FromException(new IOException("refused")) : new TaskCompletionSource().Task;
        SendOneBatchEach(1);
        _clock.Advance(150);
        _channel.OnTick();
        Assert.Equal(isGone, _channel.SilentSince is not null);
    }

    [Fact]
    public void A_batch_of_an_old_session_is_refused_after_a_newer_one_spoke()
    {
        Connect();
        SendOneBatchEach(1);
        var old = _transport.Take();
        _clock.Advance(551);
        _channel.OnTick();
        _clock.Advance(51);
        _channel.OnTick();
        _scheduler.Run();
        DeliverFirst();

        _there.Receive(old);
        Assert.Empty(_receiver.Delivered);
        Assert.Contains(DropReason.OldSession, _receiver.Refusals);
        Assert.Equal(2, _receiver.Sessions);
    }

    [Fact]
    public void Another_process_of_the_same_opening_is_told_apart_and_begins_a_session_of_its_own()
    {
        Connect();
        SendOneBatchEach(1);
        DeliverFirst();
        var copy = new Guid(9, 0, 0, new byte[8]);
        var first = ChannelCodec.Encode(
            Channels.Settings(Channels.Here, "s1").Header with
            {
                FromProcess = copy,
                ToStore = Channels.There.StoreId,
                ToOpenCounter = 7,
                Session = 1,
                Sequence = 1,
            },
            [Channels.Frame(5).Item]
        );
        _there.Receive(first);
        Assert.Equal([1, 5], _receiver.Delivered);
        Assert.Equal("s1 speaks 00000009", _receiver.Events[^1]);
    }

    [Fact]
    public void A_batch_for_an_earlier_life_of_the_receiver_is_not_delivered_and_the_new_life_is_learnt()
    {
        Connect();
        SendOneBatchEach(1);
        var again = Channels.There with { OpenCounter = Channels.There.OpenCounter + 1 };
        var restarted = Start(again);
        restarted.Receive(_transport.Take());
        Assert.Empty(_receiver.Delivered);
        Assert.Contains(DropReason.OtherLife, _receiver.Refusals);

        _scheduler.Run();
        _here.Receive(_wayBack.Take());
        Assert.True(_channel.PeerIncarnation.IsDefault);
        _scheduler.Run();
        restarted.Receive(_transport.Take());
        _scheduler.Run();
        _here.Receive(_wayBack.Take());
        Assert.Equal(again, _channel.PeerIncarnation);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_lower_opening_than_the_last_one_is_admitted_only_where_that_was_a_refused_copy(bool wasCopy)
    {
        var header = Channels.Settings(Channels.Here, "s1").Header with { FromRegistered = 4 };
        var settings = Channels.Settings(Channels.There, "s2") with
        {
            IsEarlierCopy = (_, _, registered) => registered < 4,
        };
        var receiver = new ChannelReceiver("s1", _receiver, _clock, settings);
        Assert.True(receiver.Admits(header with { FromOpenCounter = 9, FromRegistered = wasCopy ? 3 : 4 }));
        Assert.Equal(wasCopy, receiver.Admits(header));
        Assert.False(receiver.Admits(header with { FromOpenCounter = 4 }));
    }

    [Fact]
    public void Each_batch_is_delivered_once_whether_it_is_in_order_held_or_late()
    {
        var (header, settings) = (
            Channels.Settings(Channels.Here, "s1").Header,
            Channels.Settings(Channels.There, "s2")
        );
        var receiver = new ChannelReceiver("s1", _receiver, _clock, settings with { BeatInterval = TimeSpan.Zero });
        Assert.True(receiver.Admits(header));

        Array.ForEach([1, 1, 4, 4], Receive);
        receiver.OnTick();
        Array.ForEach([4, 3, 3, 5, 2, 1, 2, 5], Receive);

        Assert.Equal([1, 4, 3, 5, 2], _receiver.Delivered);

        void Receive(int number) =>
            receiver.Receive(
                ChannelCodec.Read(ChannelCodec.Encode(header with { Sequence = number }, [Channels.Frame(number).Item]))
            );
    }

    [Fact]
    public void An_answer_meant_for_the_peers_former_life_never_leaves_once_its_new_life_is_known()
    {
        Connect();
        var former = Channels.There with { OpenCounter = Channels.There.OpenCounter - 1 };
        _channel.TrySend(Channels.Frame(1, toLife: former));
        _channel.TrySend(Channels.Frame(2, toLife: Channels.There));
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal([2], _receiver.Delivered);
        Assert.Equal(1, _channel.Dropped);
    }

    [Fact]
    public void Control_goes_before_load_and_passes_when_the_window_is_full()
    {
        Connect();
        var accepted = 0;
        for (var i = 1; i <= 20; i++)
        {
            accepted += _channel.TrySend(Channels.Frame(i, bytes: 1_000)) ? 1 : 0;
        }

        Assert.InRange(accepted, 1, 10);
        Assert.True(_channel.TrySend(Channels.Frame(100)));
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal(100, _receiver.Delivered[0]);
    }

    [Fact]
    public void An_append_without_entries_does_not_overtake_those_with_entries_that_it_follows()
    {
        Connect();
        Assert.True(_channel.TrySend(Channels.Frame(1, bytes: 100)));
        Assert.True(_channel.TrySend(Channels.Frame(MessageType.MsgApp, 2)));

        // Of another group, which has nothing waiting.
        Assert.True(_channel.TrySend(Channels.Frame(MessageType.MsgApp, 3, group: 1)));
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal([3, 1, 2], _receiver.Delivered);
    }

    [Fact]
    public void A_frame_larger_than_the_window_passes_an_empty_channel()
    {
        Connect();
        Assert.True(_channel.TrySend(Channels.Frame(1, bytes: 50_000)));
        Assert.False(_channel.TrySend(Channels.Frame(2, bytes: 100)));
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal([1], _receiver.Delivered);
        Assert.True(_channel.TrySend(Channels.Frame(2, bytes: 100)));
    }

    [Fact]
    public void A_frame_that_fits_no_message_is_refused_and_the_channel_goes_on()
    {
        Configure(static settings => settings with { MaxFrameBytes = 1_000 });
        Connect();
        Assert.False(_channel.TrySend(Channels.Frame(1, bytes: 1_001)));
        Assert.True(_channel.TrySend(Channels.Frame(2, bytes: 900)));
        _scheduler.Run();
        DeliverFirst();
        Assert.Equal([2], _receiver.Delivered);
    }

    [Fact]
    public void A_greeting_that_was_lost_does_not_break_the_session_that_the_next_one_has_begun()
    {
        _channel.OnTick();
        _scheduler.Run();
        _transport.Take();

        // The peer opens its channels only now, and its own greeting is answered with a second one.
        _there.To("s1")!.OnTick();
        _scheduler.Run();
        DeliverAll();
        var session = _channel.Session;
        Assert.Null(_channel.SilentSince);

        Tick(20);
        Assert.Equal(session, _channel.Session);
    }

    [Fact]
    public void A_silent_peer_gets_one_greeting_at_a_time_and_costs_no_memory()
    {
        for (var tick = 0; tick < 2_000; tick++)
        {
            _clock.Advance(50);
            _channel.OnTick();
            _channel.TrySend(Channels.Frame(tick, bytes: 5_000));
            _scheduler.Run();
        }

        // One for each deadline that has passed.
        Assert.InRange(_transport.Held.Count, 1, 2_000 * 50 / 500 + 1);
        Assert.Equal(0, _channel.WindowBytes);
        Assert.All(_transport.Held, held => Assert.InRange(held.Length, 1, 300));
    }

    [Fact]
    public void A_silo_without_an_address_is_greeted_no_more_until_the_tick_after_it_has_one()
    {
        var hasAddress = false;
        Configure(settings => settings with { HasAddress = _ => hasAddress });
        for (var tick = 0; tick < 100; tick++)
        {
            _channel.OnTick();
            _channel.TrySend(Channels.Frame(1));
            _scheduler.Run();
            _clock.Advance(50);
        }

        Assert.Empty(_transport.Held);
        Assert.Equal(99, _channel.Dropped);

        hasAddress = true;
        _channel.OnTick();
        _scheduler.Run();
        DeliverFirst();
        DeliverFirst();
        Assert.Equal([1], _receiver.Delivered);
    }

    [Fact]
    public void Two_silos_with_nothing_to_say_send_each_other_a_heartbeat_and_a_receipt_in_five_ticks()
    {
        Connect();
        Tick(10);
        var (to, from) = (0, 0);
        for (var tick = 0; tick < 10; tick++)
        {
            _clock.Advance(50);
            _here.OnTick();
            _scheduler.Run();
            to += _transport.Held.Count;
            DeliverAll(isBack: false);
            _there.OnTick();
            _scheduler.Run();
            from += _wayBack.Held.Count;
            DeliverAll();
        }

        // And one receipt alone each, when the way is measured.
        Assert.InRange(to, 2, 5);
        Assert.InRange(from, 2, 5);
        Assert.Single(_sender.Events, "s2 reached 7");
    }

    [Fact]
    public void The_receipt_of_a_lonely_batch_rides_on_what_goes_back()
    {
        Connect();
        SendOneBatchEach(1);
        var batch = _transport.Take();
        _there.Receive(batch);
        _scheduler.Run();
        Assert.Empty(_wayBack.Held);

        Assert.True(_there.To("s1")!.TrySend(Channels.Frame(9)));
        _scheduler.Run();
        var answer = ChannelCodec.Read(Assert.Single(_wayBack.Held));
        Assert.Single(answer.Items);
        Assert.True(answer.Header.Receipt.Covers(ChannelCodec.Read(batch).Header.Sequence));
        DeliverAll();
        _clock.Advance(10_000);
        _channel.OnTick();
        Assert.Null(_channel.SilentSince);
    }

    [Fact]
    public void Where_nothing_goes_back_the_receipt_has_a_batch_of_its_own_with_the_next_tick()
    {
        Connect();
        SendOneBatchEach(1);
        _there.Receive(_transport.Take());
        _there.OnTick();
        _scheduler.Run();
        Assert.Empty(ChannelCodec.Read(Assert.Single(_wayBack.Held)).Items);
        DeliverAll();
        _clock.Advance(10_000);
        _channel.OnTick();
        Assert.Null(_channel.SilentSince);
    }

    [Fact]
    public void A_receipt_that_may_wait_two_ticks_counts_them_from_the_oldest_batch_that_lacks_it()
    {
        var received = new ReceivedBatches();
        for (var turn = 0; turn < 2; turn++)
        {
            Assert.False(received.OnTick(mostTicks: 2));
            received.Add(default, new ChannelHeader { Sequence = (2 * turn) + 1 }, isRefused: false);
            Assert.False(received.OnTick(mostTicks: 2));
            received.Add(default, new ChannelHeader { Sequence = (2 * turn) + 2 }, isRefused: false);
            Assert.True(received.OnTick(mostTicks: 2));
            received.Take();
        }
    }

    [Fact]
    public void A_lost_receipt_is_made_good_by_the_next_one()
    {
        Connect();
        SendOneBatchEach(1, 2, 3, 4);
        while (_transport.Held.Count > 0)
        {
            _there.Receive(_transport.Take());
        }

        _scheduler.Run();
        Assert.Single(_wayBack.Held);
        _wayBack.Held.Clear();
        SendOneBatchEach(5);
        DeliverFirst();
        _clock.Advance(10_000);
        _channel.OnTick();
        Assert.Null(_channel.SilentSince);
    }

    [Fact]
    public void A_peer_that_stops_says_so_with_its_batches_and_its_next_life_runs_again()
    {
        Connect();
        Assert.True(_there.To("s1")!.TrySend(Channels.Frame(1)));
        _scheduler.Run();
        _there.Phase = SiloShutdownPhase.Stopping;
        Assert.True(_there.To("s1")!.TrySend(Channels.Frame(2)));
        _scheduler.Run();
        _here.Receive(_wayBack.Take(1));
        Assert.Equal(SiloShutdownPhase.Stopping, _channel.PeerPhase);

        // One from before that comes late.
        _here.Receive(_wayBack.Take());
        Assert.Equal(SiloShutdownPhase.Stopping, _channel.PeerPhase);
        Assert.Null(_channel.SilentSince);

        var restarted = Start(Channels.There with { OpenCounter = Channels.There.OpenCounter + 1 });
        restarted.To("s1")!.OnTick();
        _scheduler.Run();
        _here.Receive(_wayBack.Take());
        Assert.Equal(SiloShutdownPhase.Running, _channel.PeerPhase);
        Assert.Equal(_clock.Now, _channel.SilentSince);
    }

    [Fact]
    public void To_a_near_silo_one_awaited_batch_is_on_its_way_and_what_comes_meanwhile_shares_the_next()
    {
        Connect(distance: 0);
        SendOneBatchEach(1, 2, 3, 4, 5, 6);

        // The receipts of the first three are not awaited.
        Assert.Equal(4, _transport.Held.Count);
        DeliverAll();
        Assert.Equal([1, 2, 3, 4, 5, 6], _receiver.Delivered);
    }

    [Fact]
    public void A_batch_to_a_near_silo_that_is_lost_holds_up_the_next_for_a_tick_and_not_until_it_is_overdue()
    {
        Connect(distance: 0);
        SendOneBatchEach(1, 2, 3, 4);
        _transport.Held.Clear();
        SendOneBatchEach(5, 6);
        Assert.Empty(_transport.Held);
        _clock.Advance(50);
        _channel.OnTick();
        _scheduler.Run();
        DeliverFirst();
        _clock.Advance(60);
        _there.OnTick();
        Assert.Equal([5, 6], _receiver.Delivered);
    }

    [Fact]
    public void A_silo_that_has_moved_away_under_load_gets_several_batches_at_once_again()
    {
        Connect(distance: 0);
        for (var index = 1; index <= 3; index++)
        {
            Assert.True(_channel.TrySend(Channels.Frame(index, bytes: 1_000)));
            _scheduler.Run();
            _clock.Advance(15);
        }

        Assert.Equal(3, _transport.Held.Count);
    }

    // From two milliseconds on the channel has all its batches on their way.
    private void Connect(int distance = 3)
    {
        _channel.OnTick();
        _scheduler.Run();
        _clock.Advance(distance);
        DeliverAll();
    }

    private void Tick(int times)
    {
        for (var tick = 0; tick < times; tick++)
        {
            _clock.Advance(50);
            _here.OnTick();
            _there.OnTick();
            _scheduler.Run();
            DeliverAll();
        }
    }

    private void SendOneBatchEach(params long[] indexes)
    {
        foreach (var index in indexes)
        {
            Assert.True(_channel.TrySend(Channels.Frame(index)));
            _scheduler.Run();
        }
    }

    private void DeliverFirst() => DeliverAt(0);

    private void DeliverAt(int index) => Deliver(_transport.Take(index));

    // And all that comes back.
    private void Deliver(byte[] batch)
    {
        _there.Receive(batch);
        _scheduler.Run();
        while (_wayBack.Held.Count > 0)
        {
            _here.Receive(_wayBack.Take());
        }

        _scheduler.Run();
    }

    private void DeliverAll(bool isBack = true)
    {
        while (_transport.Held.Count + (isBack ? _wayBack.Held.Count : 0) > 0)
        {
            while (_transport.Held.Count > 0)
            {
                _there.Receive(_transport.Take());
            }

            _scheduler.Run();
            while (isBack && _wayBack.Held.Count > 0)
            {
                _here.Receive(_wayBack.Take());
            }

            _scheduler.Run();
        }
    }

    [MemberNotNull(nameof(_here), nameof(_channel))]
    private void Configure(Func<ChannelSettings, ChannelSettings> change)
    {
        _here = Channels.Open(
            change(Channels.Settings(Channels.Here, "s1")),
            _transport,
            _scheduler,
            _clock,
            _sender,
            _sender
        );
        _channel = _here.To("s2")!;
    }

    private ChannelHub Start(StoreIdentity life)
    {
        var hub = Channels.Open(Channels.Settings(life, "s2"), _wayBack, _scheduler, _clock, _receiver, _receiver);
        hub.TicksNeeded += () => _tickRequests++;
        return hub;
    }
}
