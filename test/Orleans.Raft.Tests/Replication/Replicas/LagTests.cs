using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Reads on a silo whose own replica is behind (docs/safety/reads.md#lagging-reads): its other store takes nothing,
/// so that it knows what is committed and can't apply it. And reads of replicas whose other store is slow to answer.
/// </summary>
public sealed class LagTests
{
    private const int Limit = 1_000;

    private readonly TaskCompletionSource _takesAgain = new();
    private readonly TaskCompletionSource _forgets = new();
    private readonly MiniCluster _cluster;
    private TaskCompletionSource? _answers;
    private int _queries;
    private int _heldUp;
    private int _readsSent;
    private int _forgotten;
    private int _answerBytes = sizeof(long);

    public LagTests()
    {
        _cluster = new MiniCluster(machine: silo => new HeldUpSumMachine(
            () => silo == _heldUp ? _takesAgain.Task : Task.CompletedTask,
            () =>
            {
                _queries++;
                return _answers?.Task ?? Task.CompletedTask;
            },
            () => _answerBytes,
            () =>
            {
                Interlocked.Increment(ref _forgotten);
                return _forgets.Task;
            }
        ));
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        _heldUp = Enumerable.Range(1, 3).First(silo => silo != _cluster.Leader);
        _cluster.Passes = (from, _, item) =>
        {
            _readsSent += from == _heldUp && item.Kind == ChannelItemKind.Read ? 1 : 0;
            return true;
        };
    }

    [Fact]
    public void A_replica_that_is_further_behind_than_the_limit_is_not_asked_until_it_has_caught_up_and_the_leader_answers_at_once()
    {
        Add(Limit);
        Assert.True(_cluster.Silos[_heldUp].ReadsLocally);
        Add(10);
        Assert.False(_cluster.Silos[_heldUp].ReadsLocally);

        // No tick: it has not waited for anybody.
        var read = _cluster.ReadAsync(_heldUp);
        _cluster.Settle();
        Assert.Equal(1 + Limit + 10, _cluster.Finish(read, maxTicks: 0));
        Assert.Equal(1, _readsSent);

        _takesAgain.SetResult();
        _cluster.TickUntil(() => _cluster.Silos[_heldUp].ReadsLocally);
        Assert.Equal(1 + Limit + 10, _cluster.Finish(_cluster.ReadAsync(_heldUp)));
        Assert.Equal(1, _readsSent);
    }

    [Fact]
    public void A_replica_that_is_a_little_behind_is_asked_and_after_its_patience_the_leader()
    {
        Add(10);
        var read = _cluster.ReadAsync(_heldUp);
        _cluster.Settle();
        Assert.Equal(0, _readsSent);
        Assert.False(read.IsCompleted);
        Assert.Equal(11, _cluster.Finish(read));
        Assert.Equal(1, _readsSent);
    }

    [Fact]
    public void An_answer_that_the_channel_has_no_room_for_is_asked_for_again_soon()
    {
        Add(Limit + 10);
        _answerBytes = 10_000;
        _cluster.Silent.Add($"s{_heldUp}");
        var read = _cluster.ReadAsync(_heldUp);
        for (var tick = 0; tick < 5; tick++)
        {
            _cluster.Tick();
        }

        Assert.False(read.IsCompleted);
        _cluster.Silent.Clear();
        Assert.Equal(1 + Limit + 10, _cluster.Finish(read, maxTicks: 2));
    }

    [Fact]
    public void A_replica_that_applies_nothing_holds_no_more_reads_than_it_may()
    {
        Add(1);
        ChannelItem read = default;
        var refused = 0;
        _cluster.Passes = (from, _, item) =>
        {
            read = item.Kind == ChannelItemKind.Read ? item : read;
            refused +=
                from == _heldUp
                && item.Kind == ChannelItemKind.ReadAnswer
                && ClientCodec.ReadQueryAnswer(item.Body).Kind == (int)RefusalKind.Busy
                    ? 1
                    : 0;
            return true;
        };
        Assert.Equal(2, _cluster.Finish(_cluster.ReadAsync(_heldUp)));
        var limit = new SiloSettings
        {
            Name = "",
            Errors = RaftErrors.Instance,
            Incarnation = default,
            Store = _cluster.Stores[1],
            StateStore = _cluster.States[1],
        }.MaxReads;
        for (var count = 1; count <= limit + 100; count++)
        {
            var body = ClientCodec.Encode(new QueryMessage(count, default));
            _cluster.Receive((_heldUp % 3) + 1, _heldUp, read with { To = new ReplicaId(_heldUp), Body = body });
            if (count % 100 == 0)
            {
                _cluster.Settle();
            }
        }

        Assert.InRange(refused, 100, 101);
    }

    [Fact]
    public void A_repeated_read_starts_no_other_query_while_the_first_goes_on_and_is_answered_once()
    {
        var (read, answers) = AskLeaderSlowly();
        for (var repeat = 0; repeat < 5; repeat++)
        {
            _cluster.Receive(_heldUp, _cluster.Leader!.Value, read);
            _cluster.Settle();
        }

        Assert.Equal(1, _queries);
        _answers!.SetResult();
        SettleUntil(() => answers.Count > 0);
        Assert.Equal(RefusalKind.None, Assert.Single(answers));

        // The answer may be lost. Then whoever asks again needs another one.
        _cluster.Receive(_heldUp, _cluster.Leader!.Value, read);
        _cluster.Settle();
        Assert.Equal(2, _queries);
        Assert.Equal(2, answers.Count);
    }

    [Fact]
    public void A_query_that_never_returns_keeps_its_place_no_longer_than_anybody_waits_for_it()
    {
        var (read, _) = AskLeaderSlowly();
        for (var tick = 0; tick < 230; tick++)
        {
            _cluster.Tick();
        }

        Assert.Equal(1, _queries);
        _cluster.Receive(_heldUp, _cluster.Leader!.Value, read);
        _cluster.Settle();
        Assert.Equal(2, _queries);
    }

    [Fact]
    public void A_replica_that_keeps_up_is_not_taken_for_one_that_lags_because_its_store_is_slow_to_answer()
    {
        (_answers, _queries) = (new TaskCompletionSource(), 0);
        var read = _cluster.ReadAsync(_heldUp);
        _cluster.Settle();
        for (var tick = 0; tick < 15; tick++)
        {
            _cluster.Tick();
        }

        Assert.Equal(1, _queries);
        Assert.Equal(0, _readsSent);
        _answers.SetResult();
        SettleUntil(() => read.IsCompleted);
        Assert.Equal(1, _cluster.Finish(read));
    }

    [Fact]
    public void Whoever_waits_for_a_query_that_goes_on_when_its_replica_ends_is_told_so()
    {
        var (_, answers) = AskLeaderSlowly();
        _cluster.Silos[_cluster.Leader!.Value].Replica!.PostStop();
        _cluster.Settle();
        Assert.Equal(RefusalKind.Gone, Assert.Single(answers));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_that_no_store_answers_is_no_more_than_one_query_on_each_replica(bool isLeader)
    {
        (_answers, _queries) = (new TaskCompletionSource(), 0);
        var read = _cluster.ReadAsync(isLeader ? _cluster.Leader!.Value : _heldUp);
        Assert.Throws<RaftUnavailableException>(() => _cluster.Finish(read));
        Assert.InRange(_queries, 1, 3);
    }

    [Fact]
    public void A_replica_that_has_left_is_gone_at_once_and_its_rows_stay_as_a_list_until_the_other_store_has_deleted_its_part()
    {
        Add(1);
        var group = _cluster.Silos[_heldUp].Descriptor.Id;
        var generation = Assert.Single(_cluster.States[_heldUp].Generations);
        _cluster.Finish(EraseAsync());
        _takesAgain.SetResult();
        Assert.Contains(new ReplicaId(_heldUp), _cluster.Stores[_heldUp].GetRemovedReplicas(group));
        Assert.Equal(generation, Assert.Single(_cluster.States[_heldUp].Generations));

        _forgets.SetResult();
        Assert.True(SpinWait.SpinUntil(() => !_cluster.States[_heldUp].Generations.Any(), TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public void What_the_other_store_is_still_writing_when_a_replica_leaves_is_deleted_after_it_has_been_written()
    {
        Add(2);
        _forgets.SetResult();
        _cluster.Finish(EraseAsync());
        Assert.Equal(0, _forgotten);
        _takesAgain.SetResult();
        Assert.True(SpinWait.SpinUntil(() => !_cluster.States[_heldUp].Generations.Any(), TimeSpan.FromSeconds(30)));
        Assert.Equal(1, _forgotten);
    }

    // The read is under way as a query when this returns, and what comes back is noted.
    private (ChannelItem Read, List<RefusalKind> Answers) AskLeaderSlowly()
    {
        (_answers, _queries) = (new TaskCompletionSource(), 0);
        ChannelItem read = default;
        var answers = new List<RefusalKind>();
        _cluster.Passes = (_, _, item) =>
        {
            if (item.Kind == ChannelItemKind.Read)
            {
                read = item;
            }
            else if (item.Kind == ChannelItemKind.ReadAnswer)
            {
                answers.Add((RefusalKind)ClientCodec.ReadQueryAnswer(item.Body).Kind);
            }

            return true;
        };
        _ = _cluster
            .Silos[_heldUp]
            .Client.ReadOnAsync(default, new ReplicaId(_cluster.Leader!.Value), veto: null, default);
        _cluster.Settle();
        Assert.Equal(1, _queries);
        return (read, answers);
    }

    // No time passes; what a store has answered comes by way of the thread pool.
    private void SettleUntil(Func<bool> condition) =>
        Assert.True(
            SpinWait.SpinUntil(
                () =>
                {
                    _cluster.Settle();
                    return condition();
                },
                TimeSpan.FromSeconds(10)
            )
        );

    private async Task<bool> EraseAsync()
    {
        await _cluster.Silos[_heldUp].Replica!.EraseAsync();
        return true;
    }

    // Each by itself, so that each is an entry.
    private void Add(int count)
    {
        var leader = _cluster.Leader!.Value;
        var adds = new List<Task<long>>();
        for (var i = 0; i < count; i++)
        {
            adds.Add(_cluster.AddAsync(leader, 1));
            _cluster.Settle();
        }

        _cluster.Finish(Task.WhenAll(adds));
    }
}
