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

    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly Dictionary<string, int?> _debts = new()
    {
        ["s1"] = 0,
        ["s2"] = 0,
        ["s3"] = 0,
    };
    private readonly Queue<Action> _work = new();
    private readonly List<(Task Call, TimeSpan Began)> _open = [];
    private readonly Admission _admission;
    private readonly GroupClient _client;

    private bool _hasLeader = true;
    private long _term = 1;
    private int _done;
    private int _busy;
    private TimeSpan _longest;

    public OverloadTests()
    {
        _admission = new Admission(silo => _debts[silo]);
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
    [InlineData(5, false)]
    [InlineData(2, true)]
    public void Requests_beyond_the_capacity_are_rejected_at_once_and_the_others_keep_the_group_busy(
        int load,
        bool reads
    )
    {
        Run(seconds: 30, () => load * Capacity / TicksPerSecond, reads);

        Assert.InRange(_done, 0.95 * 30 * Capacity, 30 * Capacity);
        Assert.InRange(_busy, (load - 1.2) * 30 * Capacity, (load - 0.9) * 30 * Capacity);
        Assert.InRange(_longest.TotalSeconds, 1, 4);
        Assert.InRange(_open.Count, 1, 3 * Capacity);

        Run(seconds: 5, static () => 0);
        Assert.False(_admission.IsCrowded);
    }

    [Fact]
    public void A_read_is_rejected_for_too_many_writes_only_if_one_follows_it_and_the_group_still_does_them()
    {
        Run(seconds: 10, static () => 2 * Capacity / TicksPerSecond);
        Assert.IsType<RaftBusyException>(_client.Reject(RequestKind.ReadBeforeWrite));
        Assert.Null(_client.Reject(RequestKind.Read));

        _hasLeader = false;
        _work.Clear();
        Run(seconds: 2, static () => 0);
        Assert.True(_client.WaitingCount > 0);
        Assert.Null(_client.Reject(RequestKind.ReadBeforeWrite));
    }

    [Fact]
    public void A_burst_that_can_be_done_in_time_is_not_rejected()
    {
        Run(seconds: 10, () => _clock.Now.TotalSeconds % 10 < 0.2 ? Capacity : 0);
        Assert.Equal(0, _busy);
        Assert.InRange(_done, 4 * Capacity, 5 * Capacity);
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
        Assert.InRange(_longest.TotalSeconds, 1, 3);
        var error = Assert.Throws<RaftBusyException>(() => Run(1, static () => Capacity, mayBeBusy: false));
        Assert.Contains("Nothing was done", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Callers_with_large_states_are_not_held_until_they_time_out()
    {
        _debts["s1"] = _debts["s2"] = _debts["s3"] = 100;
        var large = new byte[200_000];
        Run(seconds: 20, () => 256 - _open.Count, payload: large);

        Assert.Equal(0, _busy);
        Assert.InRange(_longest.TotalSeconds, 4, 7);
    }

    bool IGroupRoutes.TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
    {
        if (kind == ChannelItemKind.Read)
        {
            _work.Enqueue(() => _client.OnReadAnswer(request, replica, RefusalKind.None, replica, _term, default));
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

    // No admitted request may fail.
    private void Run(int seconds, Func<int> arrivals, bool reads = false, bool mayBeBusy = true, byte[]? payload = null)
    {
        for (var tick = 0; tick < seconds * TicksPerSecond; tick++)
        {
            _admission.OnTick(_debts.Values.Any(static debt => debt > 0));
            for (var count = arrivals(); count > 0; count--)
            {
                try
                {
                    var call = reads
                        ? _client.ReadAsync(Payload, default)
                        : _client.ProposeAsync(payload ?? Payload, default);
                    _open.Add((call.IsFaulted ? throw call.Exception.InnerException! : call, _clock.Now));
                }
                catch (RaftBusyException) when (mayBeBusy)
                {
                    _busy++;
                }
            }

            _clock.Advance(1000 / TicksPerSecond);
            _client.OnTick();
            _scheduler.Run();
            for (var i = 0; i < Capacity / TicksPerSecond && _hasLeader && _work.TryDequeue(out var answer); i++)
            {
                answer();
                _scheduler.Run();
            }

            foreach (var (call, began) in _open.Where(static open => open.Call.IsCompleted))
            {
                Assert.Null(call.Exception);
                (_done, _longest) = (_done + 1, _clock.Now - began > _longest ? _clock.Now - began : _longest);
            }

            _open.RemoveAll(static open => open.Call.IsCompleted);
        }
    }
}
