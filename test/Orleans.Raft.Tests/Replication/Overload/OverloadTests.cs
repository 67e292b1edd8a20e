using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A silo's client of a group that does 2,000 requests per second, in the order in which they come.</summary>
public sealed class OverloadTests : IGroupRoutes
{
    private const int TicksPerSecond = 20;
    private const int Capacity = 2_000;

    private static readonly ReplicaId[] Ids = [new(1), new(2), new(3)];
    private static readonly byte[] Payload = new byte[1024];
    private static readonly byte[] Large = new byte[1 << 20];

    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly Dictionary<string, int?> _debts = new()
    {
        ["s1"] = 0,
        ["s2"] = 0,
        ["s3"] = 0,
    };
    private readonly Queue<Action> _work = new();
    private readonly Queue<(Task Call, TimeSpan Began)> _open = [];
    private readonly Admission _admission;
    private readonly GroupClient _client;

    private Caller _caller;
    private int _answerBytes;
    private bool _lacksProcessors = true;
    private bool _hasLeader = true;
    private long _term = 1;
    private int _done;
    private int _busy;
    private TimeSpan _longest;

    public OverloadTests()
    {
        _admission = new Admission(silo => _debts[silo])
        {
            FindCaller = () => _caller,
            SilenceOf = silo => _debts[silo] is null ? TimeSpan.MaxValue : TimeSpan.Zero,
            LacksProcessors = () => _lacksProcessors,
            MemoryBytes = 4L << 30,
        };
        var settings = new GroupClientSettings
        {
            Silo = "s4",
            Errors = RaftErrors.Instance,
            Admission = _admission,
        };
        _client = new GroupClient(new RaftGroupId("g", 0), settings, this, _scheduler, _clock);
        _client.OnLeader(Ids[0], _term);
    }

    ReplicaId IGroupRoutes.Local => ReplicaId.None;

    bool IGroupRoutes.ReadsLocally => false;

    IReadOnlyList<ReplicaId> IGroupRoutes.Replicas => Ids;

    IReadOnlyList<GroupMember> IGroupRoutes.Members { get; } =
    [.. Ids.Select(id => new GroupMember(id, $"s{id.Value}"))];

    [Theory]
    [InlineData(2, false)]
    [InlineData(4, false)]
    [InlineData(2, true)]
    public void A_lasting_overload_is_shed_before_callers_time_out_and_the_group_stays_busy(int load, bool reads)
    {
        Run(seconds: 70, () => load * Capacity / TicksPerSecond, reads);
        Assert.InRange(_done, 0.95 * 70 * Capacity, 70 * Capacity);
        Assert.InRange(_longest.TotalSeconds, 15, 29.5);
        var (rejectedReads, rejectedWrites, _) = _admission.Overload.Read(_clock.Now)!.Value;
        Assert.Equal(reads ? (_busy, 0L) : (0L, _busy), (rejectedReads, rejectedWrites));

        // By now the admitted requests are quick again.
        (_done, _longest) = (0, default);
        Run(seconds: 5, () => load * Capacity / TicksPerSecond, reads);
        Assert.InRange(_done, 0.95 * 5 * Capacity, 5 * Capacity);
        Assert.InRange(_longest.TotalSeconds, 0.5, 1.5);

        Run(seconds: 6, static () => 0);
        Assert.True(_client.IsIdle);
        Assert.False(_admission.IsFilling);
        Assert.Null(_admission.Overload.Read(_clock.Now));
    }

    [Theory]
    [InlineData(true, false, true, 4)]
    [InlineData(false, false, true, 100)]
    [InlineData(true, true, true, 100)]
    [InlineData(true, false, false, 100)]
    public void Reads_yield_to_a_moving_line_of_writes_only_if_writes_follow_them_and_a_caller_waits(
        bool precedesWrite,
        bool isUnrepeated,
        bool isMoving,
        int sent
    )
    {
        _ = Begin(10 * Capacity);
        Run(seconds: 1, static () => 0);
        (_hasLeader, _caller) = (isMoving, new Caller(isUnrepeated));
        Run(seconds: 3, static () => 0);
        _work.Clear();

        Assert.Null(_client.Reject(precedesWrite ? RequestKind.ReadBeforeWrite : RequestKind.Read));
        _ = Begin(100, reads: true);
        _scheduler.Run();
        Assert.Equal(sent, _work.Count);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(18, false)]
    public void A_burst_that_can_be_done_within_the_callers_timeout_is_done_entirely(int arrivalSeconds, bool reads)
    {
        Run(arrivalSeconds, () => 27 * Capacity / arrivalSeconds / TicksPerSecond, reads);
        Assert.InRange(_work.Count, 1, 1024);
        Run(28 - arrivalSeconds, static () => 0);
        Assert.Equal((27 * Capacity, 0), (_done, _busy));
    }

    [Fact]
    public void Many_callers_that_wait_for_their_answers_are_never_rejected()
    {
        Run(seconds: 60, () => (10 * Capacity) - _open.Count);
        Assert.Equal(0, _busy);
        Assert.InRange(_done, 0.95 * 60 * Capacity, 60 * Capacity);
    }

    [Fact]
    public void Unrepeated_work_is_admitted_in_an_overload_and_waits_beyond_the_callers_timeout()
    {
        Run(seconds: 25, static () => 2 * Capacity / TicksPerSecond);
        Assert.NotEqual(0, _busy);
        _caller = Caller.Unrepeated;
        var calls = Begin(20 * Capacity);
        Run(seconds: 42, static () => 0);
        Assert.All(calls, static call => Assert.True(call.IsCompletedSuccessfully));
    }

    [Fact]
    public void A_caller_with_little_time_is_rejected_before_it_ends_and_the_rest_of_the_burst_is_done()
    {
        var burst = Begin(10 * Capacity);
        _caller = new Caller(TimeLeft: TimeSpan.FromSeconds(3));
        var hurried = Begin(1)[0];
        Run(seconds: 2, static () => 0);
        Assert.IsType<RaftBusyException>(hurried.Exception?.InnerException);
        Run(seconds: 9, static () => 0);
        Assert.All(burst, static call => Assert.True(call.IsCompletedSuccessfully));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Without_a_majority_the_requests_in_line_fail_after_the_budget_and_were_not_done(bool reads)
    {
        Run(seconds: 1, static () => 1);
        (_hasLeader, _caller, _debts["s1"], _debts["s2"]) = (false, Caller.Unrepeated, null, null);
        var calls = Begin(5_000, reads);
        Run(seconds: 9, static () => 0);
        Assert.DoesNotContain(calls, static call => call.IsCompleted);
        Run(seconds: 1, static () => 0);
        Assert.All(calls, static call => Assert.True(call.IsFaulted));
        Assert.All(calls[1024..], static call =>
            Assert.IsType<RaftUnavailableException>(call.Exception!.InnerException)
        );
        Assert.Null(_admission.Overload.Read(_clock.Now));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Requests_in_line_end_with_their_cancellation_or_the_silo(bool reads)
    {
        using var cancel = new CancellationTokenSource();
        var (kept, cancelled) = (Begin(2_000, reads), Begin(10, reads, cancel.Token));
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(cancelled));
        Run(seconds: 2, static () => 0);
        await Task.WhenAll(kept);
        Assert.Equal(2_000, _client.Done.Reads + _client.Done.Writes);

        var last = Begin(2_000, reads)[^1];
        _client.GiveUp("the silo stops");
        Assert.IsType<RaftUnavailableException>(last.Exception?.InnerException);
        Run(seconds: 1, static () => 0);
        Assert.True(_client.IsIdle);
        Assert.False(_admission.IsFilling);
    }

    [Theory]
    [InlineData(5_000, false, 20, true)]
    [InlineData(5_000, true, 20, true)]
    [InlineData(5_000, false, 29, false)]
    [InlineData(100, false, 11, false)]
    public void Only_a_crowded_silo_waits_beyond_the_budget_for_silos_that_run(
        int count,
        bool reads,
        int seconds,
        bool isDone
    )
    {
        _hasLeader = false;
        var calls = Begin(count, reads);
        Run(seconds, static () => 0);

        // The late answers come all at once, with those to the repeats.
        _hasLeader = true;
        while (_work.TryDequeue(out var answer))
        {
            answer();
        }

        Run(seconds: 3, static () => 0);
        Assert.Equal(count, calls.Count(call => isDone ? call.IsCompletedSuccessfully : call.IsFaulted));
    }

    [Fact]
    public void Requests_that_pile_up_behind_failed_replicas_on_running_silos_fail_after_the_budget()
    {
        (_hasLeader, _lacksProcessors) = (false, false);
        var calls = Begin(5_000, reads: true);
        Run(seconds: 10, static () => 0);
        Assert.Equal(calls.Length, calls.Count(static call => call.IsFaulted));
    }

    [Fact]
    public void A_burst_is_done_entirely_also_behind_a_short_line_that_has_stood_for_long()
    {
        Run(seconds: 20, () => (2 * Capacity) - _open.Count);
        Run(seconds: 1, static () => 24 * Capacity / TicksPerSecond);
        Run(seconds: 27, static () => 0);
        Assert.Equal((0, 0), (_busy, _open.Count));
    }

    [Fact]
    public void The_line_takes_a_bounded_part_of_the_memory_and_unrepeated_work_has_a_reserve()
    {
        _hasLeader = false;
        Run(seconds: 1, static () => 100, payload: Large);
        Assert.InRange(_open.Count, 500, 512);
        _caller = Caller.Unrepeated;
        Run(seconds: 1, static () => 100, payload: Large);
        Assert.InRange(_open.Count, 1_000, 1_024);
    }

    [Theory]
    [InlineData(2 << 20, 500, 512)]
    [InlineData(16 << 20, 63, 64)]
    public void Small_commands_count_with_what_their_callers_hold(int held, int least, int most)
    {
        _hasLeader = false;
        using var cancellation = new CancellationTokenSource();
        var admitted = 0;
        for (; admitted < 1000 && _client.Reject(RequestKind.Write) is null; admitted++)
        {
            _ = _client.ProposeAsync(Payload, skipsLine: false, held, veto: null, cancellation.Token);
        }

        Assert.InRange(admitted, least, most);
        cancellation.Cancel();
        Assert.False(_admission.IsFilling);
    }

    [Fact]
    public void Once_other_groups_have_filled_the_memory_an_idle_one_takes_only_its_share()
    {
        _admission.Count(64, 0, lines: 64, heldBytes: 1L << 30);
        Assert.Throws<RaftBusyException>(() =>
        {
            _ = _client.ProposeAsync(Payload, skipsLine: false, 16 << 20, veto: null, default);
        });
        Assert.False(_client.ProposeAsync(Payload, skipsLine: false, 1 << 20, veto: null, default).IsCompleted);
    }

    [Fact]
    public void Few_reads_with_large_answers_are_under_way_at_once()
    {
        _answerBytes = Large.Length;
        _ = Begin(2 * Capacity, reads: true);
        Run(seconds: 1, static () => 0);
        Assert.InRange(_work.Count, 1, 20);
    }

    [Fact]
    public void The_steps_of_a_series_skip_the_line()
    {
        _ = Begin(10 * Capacity);
        var step = _client.ProposeAsync(Payload, skipsLine: true, default);
        Run(seconds: 2, static () => 0);
        Assert.True(step.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_group_that_answers_nothing_holds_up_no_other()
    {
        _admission.Count(100_000, 8L << 30, lines: 1);
        Run(seconds: 5, () => 200 - _open.Count);
        Assert.Equal(0, _busy);
        Assert.InRange(_done, 0.95 * 5 * Capacity, 5 * Capacity);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_crowded_silo_soon_repeats_only_what_a_broken_channel_may_have_dropped(bool reads, bool isBroken)
    {
        Run(seconds: 1, static () => 1);
        var calls = Begin(5_000, reads);
        _scheduler.Run();
        _work.Clear();
        _client.OnChannelBroken(Ids[isBroken ? 0 : 1]);

        Run(seconds: 2, static () => 0);
        Assert.Equal(isBroken, calls[0].IsCompleted);
        Run(seconds: 5, static () => 0);
        Assert.True(calls[0].IsCompletedSuccessfully);
    }

    [Fact]
    public void Commands_wait_for_an_election_also_in_a_crowded_silo()
    {
        const int PerTick = Capacity / 2 / TicksPerSecond;
        Run(seconds: 5, static () => PerTick);
        _hasLeader = false;
        Run(seconds: 3, static () => PerTick);
        Assert.True(_admission.IsCrowded);

        _hasLeader = true;
        _work.Clear();
        _client.OnLeader(Ids[1], ++_term);
        Run(seconds: 6, static () => PerTick);
        Assert.Equal(0, _busy);
        Assert.InRange(_open.Count, 0, 2 * PerTick);
    }

    [Theory]
    [InlineData(0, 0, 100, Capacity)]
    [InlineData(0, 80, 100, 512)]
    [InlineData(0, null, 80, 512)]
    [InlineData(100, 100, 100, 128)]
    public void The_debt_of_the_best_majority_slows_callers_down_and_fails_none(int? s1, int? s2, int? s3, int rate)
    {
        (_debts["s1"], _debts["s2"], _debts["s3"]) = (s1, s2, s3);
        Run(seconds: 20, () => 256 - _open.Count);

        Assert.Equal(0, _busy);
        Assert.InRange(_done / 20.0, 0.85 * rate, 1.05 * rate);
    }

    [Fact]
    public void Commands_that_a_debt_would_hold_for_too_long_are_rejected_and_the_rest_keeps_to_the_rate()
    {
        _debts["s1"] = _debts["s2"] = _debts["s3"] = 70;
        Run(seconds: 30, static () => 2 * Capacity / TicksPerSecond);

        Assert.InRange(_done / 30.0, 0.85 * 1024, 1.05 * 1024);
        var error = Assert.Throws<RaftBusyException>(() => Run(1, static () => Capacity, mayBeBusy: false));
        Assert.Contains("Nothing was done", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Callers_with_large_states_are_not_held_until_they_time_out()
    {
        _debts["s1"] = _debts["s2"] = _debts["s3"] = 100;
        var large = new byte[200_000];
        Run(seconds: 60, () => 256 - _open.Count, payload: large);

        Assert.Equal(0, _busy);
        Assert.InRange(_longest.TotalSeconds, 4, 25);
    }

    bool IGroupRoutes.TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
    {
        if (kind == ChannelItemKind.Read)
        {
            _work.Enqueue(() =>
                _client.OnReadAnswer(
                    request,
                    replica,
                    RefusalKind.None,
                    replica,
                    _term,
                    Large.AsMemory(0, _answerBytes)
                )
            );
            return true;
        }

        var batch = CommandCodec.Decode(body);
        if (batch.Registration is { } registration)
        {
            _work.Enqueue(() => _client.OnRegistered(registration.Nonce, 1));
        }

        foreach (
            var (session, sequence) in batch.Commands.Select(static command => (command.Session, command.Sequence))
        )
        {
            _work.Enqueue(() => _client.OnAnswer(session, sequence, isExpired: false, default));
        }

        return true;
    }

    void IGroupRoutes.NeedTicks()
    {
        // The test ticks.
    }

    private Task[] Begin(int count, bool reads = false, CancellationToken token = default) =>
        [
            .. Enumerable
                .Range(0, count)
                .Select(_ => reads ? _client.ReadAsync(Payload, token) : _client.ProposeAsync(Payload, token)),
        ];

    // A request may only be done or rejected.
    private void Run(int seconds, Func<int> arrivals, bool reads = false, bool mayBeBusy = true, byte[]? payload = null)
    {
        for (var tick = 0; tick < seconds * TicksPerSecond; tick++)
        {
            _admission.OnTick(_debts.Values.Any(static debt => debt > 0));
            for (var count = arrivals(); count > 0; count--)
            {
                // As the provider does, which spares the exception.
                if (mayBeBusy && _client.Reject(reads ? RequestKind.Read : RequestKind.Write) is RaftBusyException)
                {
                    _busy++;
                    continue;
                }

                var call = reads
                    ? _client.ReadAsync(Payload, default)
                    : _client.ProposeAsync(payload ?? Payload, default);
                _open.Enqueue((call, _clock.Now));
            }

            _clock.Advance(1000 / TicksPerSecond);
            _client.OnTick();
            _scheduler.Run();
            for (var i = 0; i < Capacity / TicksPerSecond && _hasLeader && _work.TryDequeue(out var answer); i++)
            {
                answer();
                _scheduler.Run();
            }

            while (_open.TryPeek(out var first) && first.Call.IsCompleted)
            {
                var (call, began) = _open.Dequeue();
                Assert.True(call.Exception?.InnerException is null or RaftBusyException, call.Exception?.Message);
                (_done, _busy) = call.IsFaulted ? (_done, _busy + 1) : (_done + 1, _busy);
                _longest = _clock.Now - began > _longest ? _clock.Now - began : _longest;
            }
        }
    }
}
