using System.Text;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Linearizable reads: many share one question for the read index, and each waits until that index is applied.
/// </summary>
/// <param name="context">The replica.</param>
/// <param name="query">Answers a query from what is applied.</param>
/// <param name="hasOthers">Whether other replicas have what this one can't read from its disk.</param>
internal sealed class ReplicaReads(
    ReplicaContext context,
    Func<ReadOnlyMemory<byte>, ValueTask<ReadOnlyMemory<byte>>> query,
    Func<bool> hasOthers
)
{
    // Requests of a follower to its leader: what comes while they are under way shares the next.
    private const int MaxOpenRounds = 2;

    // A leader's node gathers rounds for its next heartbeats. Waiting here as well would cost a further round trip.
    private const int MaxLeaderRounds = 64;

    // All unanswered reads, by which repeats are recognized. The value is the tick in which the query began,
    // long.MaxValue before. Their number is bounded: a backing storage may stall for hours, long after the callers have
    // gone elsewhere.
    private readonly Dictionary<ReadId, long> _open = [];

    // Reads that wait for a round.
    private readonly Queue<PendingRead> _waiting = new();

    // Rounds without an answer, by number.
    private readonly Dictionary<long, ReadRound> _rounds = [];

    // Rounds that wait until what they may read is applied, by its index.
    private readonly PriorityQueue<ReadRound, long> _confirmed = new();

    // When a follower last asked its leader, or a leader last sent heartbeats early.
    private TimeSpan _askedAt;

    /// <summary>True when no read is without an answer.</summary>
    public bool IsEmpty => _open.Count == 0;

    /// <summary>True when reads wait and a round may begin.</summary>
    public bool MayStartRound =>
        _waiting.Count > 0
        && (
            IsLeader
                ? _rounds.Count < MaxLeaderRounds
                : _rounds.Count < MaxOpenRounds || IsAdmitted(_rounds.Count - MaxOpenRounds)
        );

    private bool IsLeader => context.Soft.Role == RaftRole.Leader;

    /// <summary>Takes a read.</summary>
    /// <param name="read">The read.</param>
    /// <param name="isApplyBlocked">True while the replica applies nothing more.</param>
    public void Take(in PendingRead read, bool isApplyBlocked)
    {
        if (_open.ContainsKey(read.Id))
        {
            // A repeat. The answer to the first will do, and another query would make a slow state machine slower.
            return;
        }

        if (isApplyBlocked)
        {
            Answer(read.Id, RefusalKind.Gone, default);
        }
        else if (_open.Count >= context.Silo.MaxReads)
        {
            Answer(read.Id, RefusalKind.Busy, default);
        }
        else
        {
            _open.Add(read.Id, long.MaxValue);
            _waiting.Enqueue(read);
        }
    }

    /// <summary>Asks for the read index of all reads that wait.</summary>
    public void StartRound()
    {
        if (!MayStartRound)
        {
            return;
        }

        var round = new ReadRound(context.NextReadContext++, context.Ticks);
        while (_waiting.TryDequeue(out var read))
        {
            round.Reads.Add(read);
        }

        // Its lease, if it has one, must hold now that the reads are here, not when the burst began
        // (docs/safety/reads.md#leases).
        context.Now = context.Clock.Now;
        if (context.Node.ReadIndex(round.Context, context.Now).IsAccepted)
        {
            _rounds.Add(round.Context, round);
            OnStarted();
        }
        else
        {
            Refuse(round, RefusalKind.NotLeader);
        }
    }

    /// <summary>The node answers a round.</summary>
    public void OnReadState(ReadState state, long applied)
    {
        if (!_rounds.Remove(state.Context, out var round))
        {
            return;
        }

        if (state.IsRefused)
        {
            // The leadership that was to confirm it has ended: what is applied here may lack what was written
            // since.
            Refuse(round, RefusalKind.NotLeader);
        }
        else if (state.Index <= applied)
        {
            Query(round);
        }
        else
        {
            _confirmed.Enqueue(round, state.Index);
        }
    }

    /// <summary>Answers what waited for an index that is applied now.</summary>
    public void OnApplied(long applied)
    {
        while (_confirmed.TryPeek(out var round, out var index) && index <= applied)
        {
            _confirmed.Dequeue();
            Query(round);
        }
    }

    /// <summary>Gives up rounds without an answer, and drops reads whose query never returned.</summary>
    public void OnTick()
    {
        foreach (
            var round in _rounds
                .Values.Where(round => context.Ticks - round.StartTick >= context.Silo.ReadTimeoutTicks)
                .ToArray()
        )
        {
            _rounds.Remove(round.Context);
            Refuse(round, RefusalKind.NotLeader);
        }

        if (_open.Count == 0 || context.Ticks % context.Settings.Node.ElectionTicks != 0)
        {
            return;
        }

        foreach (var (read, since) in _open)
        {
            if (context.Ticks - since >= context.Silo.LostReadTicks)
            {
                // The backing storage's driver never completed the query. The caller has gone, and the read would keep
                // the group awake for ever.
                _open.Remove(read);
            }
        }
    }

    /// <summary>Refuses all reads whose query has not begun.</summary>
    public void RefuseAll(RefusalKind kind)
    {
        while (_waiting.TryDequeue(out var read))
        {
            Answer(read.Id, kind, default);
        }

        foreach (var round in _rounds.Values)
        {
            Refuse(round, kind);
        }

        _rounds.Clear();
        while (_confirmed.TryDequeue(out var round, out _))
        {
            Refuse(round, kind);
        }
    }

    /// <summary>The replica has ended. Queries may go on, and their answers would reach no caller.</summary>
    public void End()
    {
        RefuseAll(RefusalKind.Gone);
        foreach (var read in _open.Keys.ToArray())
        {
            Answer(read, RefusalKind.Gone, default);
        }
    }

    /// <summary>Answers a read, or refuses it.</summary>
    public void Answer(in ReadId read, RefusalKind kind, ReadOnlyMemory<byte> answer)
    {
        _open.Remove(read);

        // A replica that has ended does not lead, whatever it knew last.
        var leader = context.Soft.Leader == context.Id && context.Loop.HasEnded ? ReplicaId.None : context.Soft.Leader;
        if (read.Silo is null)
        {
            context.Client.OnReadAnswer(read.Request, context.Id, kind, leader, context.SoftTerm, answer);
            return;
        }

        if (answer.Length > context.Silo.MaxAnswerBytes)
        {
            // The answer fits no message, and the reader would repeat the read until its timeout.
            var reason =
                $"its answer has {answer.Length} bytes; silos send each other up to {context.Silo.MaxAnswerBytes}, by "
                + $"SiloMessagingOptions.MaxMessageBodySize";
            Answer(read, RefusalKind.Failed, Encoding.UTF8.GetBytes(reason));
            return;
        }

        context.RemoteReads += kind is RefusalKind.None ? 1 : 0;
        var body = ClientCodec.Encode(
            new QueryAnswerMessage(read.Request, (int)kind, leader, context.SoftTerm, answer)
        );
        if (
            !context.TrySend(read.Silo, ReplicaId.None, ChannelItemKind.ReadAnswer, body, read.ReaderIncarnation)
            && !answer.IsEmpty
        )
        {
            // The channel has no room for so much now. Without an answer the caller would wait as long as for a dead
            // silo.
            Answer(read, RefusalKind.Busy, default);
        }
    }

    private bool IsAdmitted(int beyond) => context.Outlet.NetworkDelay.Admits(beyond, context.Now - _askedAt);

    private void OnStarted()
    {
        if (!IsLeader || _rounds.Count == 1)
        {
            _askedAt = context.Now;
        }
        else if (IsAdmitted(beyond: 0))
        {
            _askedAt = context.Now;
            context.Node.ConfirmGatheredReads(context.Now);
        }
    }

    private void Query(ReadRound round)
    {
        foreach (var read in round.Reads)
        {
            var sample = context.Meter?.BeginRequest();
            var answer = JudgeAsync(read.Query);

            // A query that has failed may be malformed.
            if (sample is { } began && answer is not { IsCompletedSuccessfully: true, Result.Kind: RefusalKind.Failed })
            {
                context.Meter?.OnQuery(began, read.Query);
            }

            if (answer.IsCompletedSuccessfully)
            {
                Answer(read.Id, answer.Result.Kind, answer.Result.Answer);
                continue;
            }

            _open[read.Id] = context.Ticks;
            if (read.Id.Silo is null)
            {
                context.Client.OnReadQueried(read.Id.Request, context.Id);
            }

            _ = AnswerLaterAsync(read.Id, answer);
        }
    }

    // A query changes nothing, so its failure concerns its caller only.
    private async ValueTask<(RefusalKind Kind, ReadOnlyMemory<byte> Answer)> JudgeAsync(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return (RefusalKind.None, await query(bytes).ConfigureAwait(false));
        }
        catch (StateElsewhereException exception)
        {
            ReplicaEvents.LogElsewhere(context.Logger, context.Group, context.Id, exception.Message);
            return (RefusalKind.Gone, Encoding.UTF8.GetBytes(exception.Message));
        }
        catch (CorruptionException exception) when (hasOthers())
        {
            // This silo's disk is damaged, not the state: the other replicas have it. Any other IOException is the
            // state machine's own, and would be thrown by all of them.
            ReplicaEvents.LogUnreadable(context.Logger, context.Group, context.Id, exception);
            return (RefusalKind.Gone, Encoding.UTF8.GetBytes(exception.Message));
        }
        catch (Exception exception)
        {
            return (RefusalKind.Failed, Encoding.UTF8.GetBytes(exception.Message));
        }
    }

    private async Task AnswerLaterAsync(ReadId read, ValueTask<(RefusalKind Kind, ReadOnlyMemory<byte> Answer)> answer)
    {
        var (kind, bytes) = await answer.ConfigureAwait(false);
        context.Loop.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: (Action)(() => Answer(read, kind, bytes))));
    }

    private void Refuse(ReadRound round, RefusalKind kind)
    {
        foreach (var read in round.Reads)
        {
            Answer(read.Id, kind, default);
        }
    }

    /// <summary>Reads that share one question for the read index.</summary>
    private sealed class ReadRound(long context, long startTick)
    {
        public long Context { get; } = context;

        public long StartTick { get; } = startTick;

        public List<PendingRead> Reads { get; } = [];
    }
}
