using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// The client of a silo that, mostly, holds no replica: nobody tells it of leaders but those whom it asks.
/// </summary>
public sealed class GroupClientTests
{
    private const int TickMilliseconds = 50;

    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly Replicas _replicas;
    private readonly GroupClient _client;

    public GroupClientTests()
    {
        _replicas = new Replicas(_scheduler);
        _client = new GroupClient(
            new RaftGroupId("g", 0),
            new GroupClientSettings { Silo = "s4", Errors = RaftErrors.Instance },
            _replicas,
            _scheduler,
            _clock
        );
        _replicas.Client = _client;
    }

    [Theory]
    [InlineData(1, 30)]
    [InlineData(2, 30)]
    [InlineData(3, 30)]
    [InlineData(1, 70)]
    [InlineData(2, 70)]
    [InlineData(3, 70)]
    public void A_lone_command_whose_leader_has_died_reaches_the_next_one_long_before_its_budget_ends(
        int leader,
        int ticksWithoutLeader
    )
    {
        _replicas.Leader = leader;
        Assert.InRange(TimeOf(_client.ProposeAsync(new byte[1], default)), 0, 0.5);

        _replicas.Dead = leader;
        _replicas.Leader = 0;
        var command = _client.ProposeAsync(new byte[1], default);
        for (var tick = 0; tick < ticksWithoutLeader; tick++)
        {
            Tick();
        }

        Assert.False(command.IsCompleted);
        (_replicas.Leader, _replicas.Term) = ((leader % 3) + 1, 2);
        Assert.InRange(TimeOf(command), 0, 1.5);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Reads_alone_find_the_next_leader_too(int leader)
    {
        _replicas.Leader = leader;
        Assert.InRange(TimeOf(_client.ReadAsync(default, default)), 0, 0.5);
        Assert.Equal(leader, _client.Leader.Value);

        _replicas.Dead = leader;
        (_replicas.Leader, _replicas.Term) = ((leader % 3) + 1, 2);
        Assert.InRange(TimeOf(_client.ReadAsync(default, default)), 0, 2.5);
        Assert.InRange(TimeOf(_client.ReadAsync(default, default)), 0, 0.5);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_read_that_nobody_answers_is_soon_sent_to_every_replica_and_then_less_and_less_often(int local)
    {
        _client.OnLeader(new ReplicaId(2), 1);
        (_replicas.Local, _replicas.AreSilent) = (new ReplicaId(local), true);
        var start = _clock.Now;
        var read = _client.ReadAsync(default, default);
        while (!_client.IsIdle && _replicas.Reads.Distinct().Count() < 3)
        {
            Tick();
        }

        Assert.InRange((_clock.Now - start).TotalSeconds, 1, 2.5);
        Assert.Throws<RaftUnavailableException>(() => TimeOf(read));
        Assert.InRange(_replicas.Reads.Count, 4, 6);
    }

    [Fact]
    public void A_leader_that_takes_long_over_a_read_is_still_the_leader()
    {
        _client.OnLeader(new ReplicaId(2), 1);
        _replicas.AreSilent = true;
        var read = _client.ReadAsync(default, default);
        while (!_client.IsIdle)
        {
            Tick();
            Assert.Equal(2, _client.Leader.Value);
        }

        Assert.Throws<RaftUnavailableException>(() => TimeOf(read));
    }

    [Fact]
    public void A_leader_that_is_too_busy_for_a_read_is_still_the_leader()
    {
        _replicas.Leader = 2;
        TimeOf(_client.ReadAsync(default, default));
        _replicas.IsBusy = true;
        var read = _client.ReadAsync(default, default);
        for (var tick = 0; tick < 10; tick++)
        {
            Tick();
            Assert.Equal(2, _client.Leader.Value);
        }

        _replicas.IsBusy = false;
        Assert.InRange(TimeOf(read), 0, 0.1);
    }

    [Fact]
    public void A_leader_that_is_too_busy_for_a_command_while_a_read_waits_is_still_the_leader()
    {
        _replicas.Leader = 2;
        TimeOf(_client.ProposeAsync(new byte[1], default));
        _replicas.Dead = 2;
        var read = _client.ReadAsync(default, default);
        Tick();
        _client.OnRefused(new ReplicaId(2), RefusalKind.Busy, new ReplicaId(2), 1, RefusedCommands.None);
        Tick();
        Tick();
        Assert.Equal(2, _client.Leader.Value);
        _replicas.Dead = 0;
        TimeOf(read);
    }

    [Fact]
    public void A_leader_that_was_only_guessed_and_is_too_busy_is_known_as_the_leader()
    {
        _replicas.Dead = 2;
        _ = _client.ProposeAsync(new byte[1], default);
        _client.OnRefused(new ReplicaId(2), RefusalKind.Busy, new ReplicaId(2), 1, RefusedCommands.None);
        Assert.Equal(2, _client.Leader.Value);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_first_command_finds_the_next_leader_when_the_one_that_reads_had_found_has_died(int leader)
    {
        _replicas.Leader = leader;
        Assert.InRange(TimeOf(_client.ReadAsync(default, default)), 0, 0.5);
        _replicas.Dead = leader;
        (_replicas.Leader, _replicas.Term) = ((leader % 3) + 1, 2);
        Assert.InRange(TimeOf(_client.ProposeAsync(new byte[1], default)), 0, 2.5);
    }

    [Fact]
    public void Who_has_guessed_for_days_in_a_group_without_a_leader_goes_on()
    {
        Guesses(_client) = int.MaxValue - 1;
        var command = _client.ProposeAsync(new byte[1], default);
        for (var tick = 0; tick < 20; tick++)
        {
            Tick();
        }

        _replicas.Leader = 1;
        TimeOf(command);
    }

    [Fact]
    public void Who_says_that_it_leads_no_more_is_not_believed_in_again_at_once_because_another_one_has_not_noticed()
    {
        var former = new ReplicaId(3);
        _client.OnLeader(former, 1);
        _client.OnReadAnswer(0, former, RefusalKind.NotLeader, ReplicaId.None, 1, default);
        _client.OnLeader(former, 1);
        Assert.Equal(ReplicaId.None, _client.Leader);
        _clock.Advance(TickMilliseconds);
        _client.OnLeader(former, 1);
        Assert.Equal(former, _client.Leader);
    }

    [Fact]
    public void Who_has_stepped_down_and_is_elected_again_is_believed_in_at_once()
    {
        var leader = new ReplicaId(3);
        _client.OnLeader(leader, 5);
        _client.OnRefused(leader, RefusalKind.NotLeader, ReplicaId.None, 5, RefusedCommands.None);
        _client.OnLeader(ReplicaId.None, 6);
        _client.OnRefused(new ReplicaId(2), RefusalKind.NotLeader, ReplicaId.None, 6, RefusedCommands.None);
        _client.OnLeader(leader, 6);
        Assert.Equal(leader, _client.Leader);
    }

    [Fact]
    public void A_leader_that_lacks_what_a_read_asks_for_is_still_the_leader()
    {
        var leader = new ReplicaId(3);
        _client.OnLeader(leader, 1);
        _client.OnReadAnswer(0, leader, RefusalKind.Gone, leader, 1, default);
        Assert.Equal(leader, _client.Leader);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Commands_that_nobody_takes_are_not_encoded_again_with_each_try(bool isBusy)
    {
        const int Size = 16 << 10;
        const int Count = 64;
        _replicas.Leader = 1;
        TimeOf(_client.ProposeAsync(new byte[1], default));
        (_replicas.Leader, _replicas.Term, _replicas.IsBusy) = (isBusy ? 1 : 0, 2, isBusy);
        _client.OnLeader(new ReplicaId(_replicas.Leader), 2);
        _replicas.Bodies.Clear();
        var commands = Enumerable.Range(0, Count).Select(_ => _client.ProposeAsync(new byte[Size], default)).ToArray();
        for (var tick = 0; tick < 100; tick++)
        {
            Tick();
        }

        Assert.InRange(_replicas.Bodies.Sum(body => (long)body.Length), Size, 3 * Size * Count);

        (_replicas.Leader, _replicas.Term, _replicas.IsBusy) = (isBusy ? 1 : 2, isBusy ? 2 : 3, false);
        Assert.InRange(TimeOf(Task.WhenAll(commands)), 0, 0.5);
    }

    [Fact]
    public void Commands_go_together_again_once_one_is_answered_though_nobody_says_who_leads()
    {
        const int Count = 1000;
        _replicas.Leader = 1;
        TimeOf(_client.ProposeAsync(new byte[1], default));
        (_replicas.Leader, _replicas.Term) = (0, 2);
        _client.OnLeader(ReplicaId.None, 2);
        var commands = Enumerable.Range(0, Count).Select(_ => _client.ProposeAsync(new byte[1], default)).ToArray();
        Tick();
        Tick();
        _replicas.Bodies.Clear();
        _replicas.AllLead = true;
        TimeOf(Task.WhenAll(commands));
        Assert.InRange(_replicas.Bodies.Count, 1, 10);
    }

    [Fact]
    public void A_command_that_has_asked_for_a_leader_is_done_under_the_next_session_when_the_group_forgot_the_first()
    {
        _replicas.Leader = 1;
        TimeOf(_client.ProposeAsync(new byte[1], default));
        (_replicas.Leader, _replicas.Term) = (0, 2);
        _client.OnLeader(ReplicaId.None, 2);
        var command = _client.ProposeAsync(new byte[1], default);
        Tick();
        Tick();
        _client.OnAnswer(session: 1, sequence: 2, isExpired: true, default);
        (_replicas.Leader, _replicas.Term) = (2, 3);
        Assert.InRange(TimeOf(command), 0, 0.5);
    }

    [Fact]
    public void With_more_data_than_cache_a_read_goes_to_the_leader_and_returns_if_that_is_silent()
    {
        (_replicas.Leader, _replicas.Local, _replicas.PrefersLeader) = (1, new ReplicaId(2), true);

        // The first answer names the leader. Pages stay with the own replica.
        TimeOf(_client.ReadAsync(default, default));
        TimeOf(_client.ReadAsync(default, default));
        TimeOf(_client.ReadOnAsync(default, ReplicaId.None, veto: null, default));
        _replicas.Dead = 1;
        TimeOf(_client.ReadAsync(default, default));

        // The next read does not wait for that leader again.
        TimeOf(_client.ReadAsync(default, default));
        Assert.Equal([2, 1, 2, 1, 2, 2], _replicas.Reads.Select(static replica => (int)replica.Value));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_that_went_to_the_leader_for_its_cache_returns_if_that_refuses_it(bool isTooLarge)
    {
        (_replicas.Leader, _replicas.Local, _replicas.PrefersLeader) = (1, new ReplicaId(2), true);
        TimeOf(_client.ReadAsync(default, default));
        _replicas.LeadersRefusal = isTooLarge ? RefusalKind.Failed : RefusalKind.Busy;

        TimeOf(_client.ReadAsync(default, default));

        Assert.Equal([2, 1, 2], _replicas.Reads.Select(static replica => (int)replica.Value));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_nextGuess")]
    private static extern ref int Guesses(GroupClient client);

    // By the client's time: what continues on the thread pool takes none of it.
    private double TimeOf(Task request)
    {
        var start = _clock.Now;
        while (!_client.IsIdle)
        {
            Tick();
        }

        var taken = _clock.Now - start;
        request.GetAwaiter().GetResult();
        return taken.TotalSeconds;
    }

    private void Tick()
    {
        _scheduler.Run();
        _clock.Advance(TickMilliseconds);
        _client.OnTick();
        _scheduler.Run();
    }

    /// <summary>
    /// Three replicas, on other silos unless a test says otherwise. Who leads answers at once; who is dead is sent to in
    /// vain.
    /// </summary>
    private sealed class Replicas(IReplicaScheduler scheduler) : IGroupRoutes
    {
        private long _session;

        public IGroupClientPort Client { get; set; } = null!;

        public int Leader { get; set; }

        public int Term { get; set; } = 1;

        public int Dead { get; set; }

        /// <summary>Nobody answers.</summary>
        public bool AreSilent { get; set; }

        public bool IsBusy { get; set; }

        /// <summary>Whoever is asked does the command, as in a group of one replica.</summary>
        public bool AllLead { get; set; }

        /// <summary>What was sent, each array once.</summary>
        public HashSet<ReadOnlyMemory<byte>> Bodies { get; } = [];

        /// <summary>To whom reads were sent, one after the other.</summary>
        public List<ReplicaId> Reads { get; } = [];

        public ReplicaId Local { get; set; }

        public bool ReadsLocally => !Local.IsNone;

        public bool PrefersLeader { get; set; }

        /// <summary>How the leader answers reads.</summary>
        public RefusalKind LeadersRefusal { get; set; }

        IReadOnlyList<ReplicaId> IGroupRoutes.Replicas { get; } = [new(1), new(2), new(3)];

        public IReadOnlyList<GroupMember> Members => [];

        public bool TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
        {
            Bodies.Add(body);
            if (kind == ChannelItemKind.Read)
            {
                Reads.Add(replica);
            }

            if (replica.Value != Dead && !AreSilent)
            {
                scheduler.Post(_ => Answer(replica, kind, request, body), null);
            }

            return true;
        }

        public void NeedTicks()
        {
            // The test ticks.
        }

        private void Answer(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
        {
            if (kind == ChannelItemKind.Read)
            {
                Client.OnReadAnswer(
                    request,
                    replica,
                    IsBusy ? RefusalKind.Busy
                        : replica.Value == Leader ? LeadersRefusal
                        : RefusalKind.None,
                    new ReplicaId(Leader),
                    Term,
                    body
                );
                return;
            }

            var commands = new List<Command>();
            foreach (var command in CommandCodec.Decode(body).Commands)
            {
                commands.Add(command);
            }

            if (IsBusy || (replica.Value != Leader && !AllLead))
            {
                Client.OnRefused(
                    replica,
                    IsBusy && replica.Value == Leader ? RefusalKind.Busy : RefusalKind.NotLeader,
                    new ReplicaId(Leader),
                    Term,
                    RefusedCommands.Of(commands)
                );
                return;
            }

            if (CommandCodec.Decode(body).Registration is { } registration)
            {
                Client.OnRegistered(registration.Nonce, ++_session);
            }

            commands.ForEach(command =>
                Client.OnAnswer(command.Session, command.Sequence, isExpired: false, command.Payload)
            );
        }
    }
}
