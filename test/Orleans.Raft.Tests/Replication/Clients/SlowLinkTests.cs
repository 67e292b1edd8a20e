using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Counts how often a command of 3 MiB is sent while its leader is alive and does not answer in time.</summary>
public sealed class SlowLinkTests
{
    private const int Large = 3 << 20;

    private static readonly ReplicaId Leader = new(2);

    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly Links _links;
    private readonly GroupClient _client;

    public SlowLinkTests()
    {
        _links = new Links(_clock, _scheduler);
        var settings = new GroupClientSettings { Silo = "s4", Errors = RaftErrors.Instance };
        _links.Client = _client = new GroupClient(new RaftGroupId("g", 0), settings, _links, _scheduler, _clock);
        _client.OnLeader(Leader, 1);
    }

    [Theory]
    [InlineData(0.0)]
    [InlineData(1.5)]
    [InlineData(4.0)]
    public async Task A_large_command_goes_only_to_the_leader_and_at_most_three_times(double secondsOnTheLink)
    {
        _links.TimeOfLarge = TimeSpan.FromSeconds(secondsOnTheLink);
        await Assert.ThrowsAsync<OutcomeUnknownException>(RunAsync);
        Assert.InRange(_links.LargeTo.Count, 2, 3);
        Assert.All(_links.LargeTo, static to => Assert.Equal(Leader, to));
    }

    [Fact]
    public async Task A_busy_leader_is_not_offered_a_large_command_with_every_tick()
    {
        _links.IsBusy = true;
        await Assert.ThrowsAsync<RaftUnavailableException>(RunAsync);
        Assert.InRange(_links.LargeTo.Count, 2, 16);
    }

    [Fact]
    public async Task A_large_command_that_waits_long_for_its_repeat_follows_a_new_leader_within_a_second()
    {
        var command = _client.ProposeAsync(new byte[Large], default);
        Pass(seconds: 3);
        (_links.Leads, _links.Term, _links.Answers) = (new ReplicaId(3), 2, true);
        Pass(seconds: 1);
        Assert.Equal(_links.Leads, _links.LargeTo[^1]);
        await command;
    }

    private Task RunAsync()
    {
        var command = _client.ProposeAsync(new byte[Large], default);
        Pass(seconds: 11);
        return command;
    }

    private void Pass(int seconds)
    {
        for (var tick = 0; tick < 20 * seconds; tick++)
        {
            _scheduler.Run();
            _clock.Advance(50);
            _client.OnTick();
        }

        _scheduler.Run();
    }

    /// <summary>Three replicas on other silos. A link takes no further large message while one is on it.</summary>
    private sealed class Links(ManualClock clock, IReplicaScheduler scheduler) : IGroupRoutes
    {
        private readonly Dictionary<ReplicaId, TimeSpan> _freeAt = [];

        public IGroupClientPort Client { get; set; } = null!;

        public ReplicaId Leads { get; set; } = Leader;

        public int Term { get; set; } = 1;

        public bool Answers { get; set; }

        public bool IsBusy { get; set; }

        public TimeSpan TimeOfLarge { get; set; }

        public List<ReplicaId> LargeTo { get; } = [];

        public ReplicaId Local => ReplicaId.None;

        public bool ReadsLocally => false;

        public IReadOnlyList<ReplicaId> Replicas { get; } = [new(1), new(2), new(3)];

        public IReadOnlyList<GroupMember> Members => [];

        public bool TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
        {
            if (body.Length >= Large)
            {
                if (clock.Now < _freeAt.GetValueOrDefault(replica))
                {
                    return false;
                }

                _freeAt[replica] = clock.Now + TimeOfLarge;
                LargeTo.Add(replica);
            }

            scheduler.Post(_ => Answer(replica, CommandCodec.Decode(body)), null);
            return true;
        }

        public void NeedTicks()
        {
            // The test ticks.
        }

        private void Answer(ReplicaId replica, CommandBatch batch)
        {
            if (batch.Registration is { } registration)
            {
                Client.OnRegistered(registration.Nonce, 1);
            }
            else if (replica != Leads || IsBusy)
            {
                var kind = replica == Leads ? RefusalKind.Busy : RefusalKind.NotLeader;
                Client.OnRefused(replica, kind, Leads, Term, RefusedCommands.Of(batch.Commands));
            }
            else if (Answers)
            {
                batch.Commands.ForEach(command => Client.OnAnswer(1, command.Sequence, isExpired: false, default));
            }
        }
    }
}
