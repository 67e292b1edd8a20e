using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Replicated memory of what each session's commands were answered, so that a repeated command is answered and not
/// applied again (docs/safety/commands.md#sessions). Part of every group's state and of its snapshots; changed by
/// entries only, so all replicas hold the same.
/// </summary>
internal sealed class SessionTable
{
    /// <summary>Sessions that a group keeps; the one unused for the most entries is dropped first.</summary>
    public const int MaxSessions = 1024;

    private readonly Dictionary<long, Session> _sessions = [];

    // What changed since the last batch. Null until something does: most groups are at rest.
    private SessionChanges? _changes;

    /// <summary>Sessions known.</summary>
    public int Count => _sessions.Count;

    private SessionChanges Changes => _changes ??= new SessionChanges();

    /// <summary>
    /// Registers a session. Its id is the entry's index: never a name or a clock, and never used twice.
    /// </summary>
    public void Register(long index, Guid nonce, string silo)
    {
        _sessions.Add(index, new Session(nonce, silo) { LastUsed = index });
        Changes.Sessions.Add(index);
        if (_sessions.Count > MaxSessions)
        {
            Drop(_sessions.MinBy(pair => (pair.Value.LastUsed, pair.Key)).Key);
        }
    }

    /// <summary>
    /// Decides what a command is: new, a repeat with its answer, or expired. One without a session is always new: its
    /// state machine recognizes repeats by itself.
    /// </summary>
    public SessionCommandState Judge(long session, long sequence, out ReadOnlyMemory<byte> answer)
    {
        answer = default;
        if (session == 0)
        {
            return SessionCommandState.New;
        }

        if (!_sessions.TryGetValue(session, out var known) || sequence < known.LowWater)
        {
            return SessionCommandState.Expired;
        }

        return known.Answers.TryGetValue(sequence, out answer) ? SessionCommandState.Repeat : SessionCommandState.New;
    }

    /// <summary>Keeps the answer of a new command, which must never change.</summary>
    public void Answer(long session, long sequence, ReadOnlyMemory<byte> answer)
    {
        if (session != 0)
        {
            _sessions[session].Answers.Add(sequence, answer);
            Changes.Answers[(session, sequence)] = answer;
        }
    }

    /// <summary>Drops answers that the session no longer needs.</summary>
    public void Advance(long session, long lowWater, long index)
    {
        if (!_sessions.TryGetValue(session, out var known))
        {
            return;
        }

        known.LastUsed = index;
        Changes.Sessions.Add(session);
        if (lowWater <= known.LowWater)
        {
            return;
        }

        if (lowWater - known.LowWater > known.Answers.Count)
        {
            // The low-water mark jumps over many numbers without an answer, so the stored answers are walked instead of
            // the range. A dictionary allows removals during the walk.
            foreach (var sequence in known.Answers.Keys)
            {
                if (sequence < lowWater)
                {
                    Forget(session, known, sequence);
                }
            }
        }
        else
        {
            for (var sequence = known.LowWater; sequence < lowWater; sequence++)
            {
                Forget(session, known, sequence);
            }
        }

        known.LowWater = lowWater;
    }

    /// <summary>The session that registered under a nonce.</summary>
    public bool TryFind(Guid nonce, out long session)
    {
        foreach (var (id, known) in _sessions)
        {
            if (known.Nonce == nonce)
            {
                session = id;
                return true;
            }
        }

        session = 0;
        return false;
    }

    /// <summary>Puts what changed since the last call into a batch.</summary>
    public void WriteChanges(StateBatch batch)
    {
        if (_changes is null)
        {
            return;
        }

        foreach (var session in _changes.Sessions)
        {
            Write(batch, session);
        }

        Span<byte> key = stackalloc byte[StateKeys.AnswerBytes];
        foreach (var ((session, sequence), answer) in _changes.Answers)
        {
            StateKeys.WriteAnswer(key, session, sequence);
            if (answer is null)
            {
                batch.Delete(key);
            }
            else
            {
                batch.PutCopy(key, answer.Value.Span);
            }
        }

        ForgetChanges();
    }

    /// <summary>Puts everything into a batch.</summary>
    public void WriteAll(StateBatch batch)
    {
        foreach (var (session, known) in _sessions)
        {
            Write(batch, session);
            foreach (var (sequence, answer) in known.Answers)
            {
                batch.PutCopy(StateKeys.OfAnswer(session, sequence), answer.Span);
            }
        }
    }

    /// <summary>Discards the changes, for a state that is saved as a whole.</summary>
    public void ForgetChanges()
    {
        _changes?.Sessions.Clear();
        _changes?.Answers.Clear();
    }

    /// <summary>Gives room back that a busy time needed.</summary>
    public void Shrink()
    {
        if (_changes is { Sessions.Count: 0, Answers.Count: 0 })
        {
            _changes = null;
        }

        foreach (var (_, session) in _sessions)
        {
            session.Answers.TrimExcess();
        }
    }

    /// <summary>Reads what is stored.</summary>
    public void Read(IStateView view)
    {
        foreach (var row in view.Scan(new[] { StateKeys.Session }, new[] { (byte)(StateKeys.Session + 1) }))
        {
            _sessions.Add(StateKeys.SessionOf(row.Key), Session.Decode(row.Value));
        }

        foreach (var row in view.Scan(new[] { StateKeys.Answer }, new[] { (byte)(StateKeys.Answer + 1) }))
        {
            _sessions[StateKeys.SessionOf(row.Key)].Answers.Add(StateKeys.SequenceOf(row.Key), row.Value);
        }
    }

    private void Write(StateBatch batch, long session)
    {
        if (_sessions.TryGetValue(session, out var known))
        {
            batch.Put(StateKeys.OfSession(session), known.Encode());
        }
        else
        {
            batch.Delete(StateKeys.OfSession(session));
        }
    }

    private void Drop(long session)
    {
        _sessions.Remove(session, out var dropped);
        Changes.Sessions.Add(session);
        foreach (var sequence in dropped!.Answers.Keys)
        {
            Changes.Answers[(session, sequence)] = null;
        }
    }

    private void Forget(long session, Session known, long sequence)
    {
        if (!known.Answers.Remove(sequence))
        {
            return;
        }

        // An answer that was added and dropped within one batch never reached the store, and needs no deletion.
        if (!Changes.Answers.Remove((session, sequence)))
        {
            Changes.Answers.Add((session, sequence), null);
        }
    }

    private sealed class SessionChanges
    {
        /// <summary>Sessions that are new, used, or gone.</summary>
        public HashSet<long> Sessions { get; } = [];

        /// <summary>Answers given; null for those that are dropped.</summary>
        public Dictionary<(long Session, long Sequence), ReadOnlyMemory<byte>?> Answers { get; } = [];
    }

    private sealed class Session(Guid nonce, string silo)
    {
        public Guid Nonce { get; } = nonce;

        public string Silo { get; } = silo;

        /// <summary>Sequences below it are expired. Only rises.</summary>
        public long LowWater { get; set; } = 1;

        /// <summary>Index of the last entry that named the session.</summary>
        public long LastUsed { get; set; }

        /// <summary>Answers of applied commands at or above the low-water mark.</summary>
        public Dictionary<long, ReadOnlyMemory<byte>> Answers { get; } = [];

        public static Session Decode(byte[] bytes)
        {
            var value = SessionCodec.Read(bytes);
            return new Session(value.Nonce, value.Silo) { LowWater = value.LowWater, LastUsed = value.LastUsed };
        }

        public byte[] Encode() => SessionCodec.Encode(new SessionValue(Nonce, Silo, LowWater, LastUsed));
    }
}

/// <summary>State of a command in its session.</summary>
internal enum SessionCommandState : byte
{
    /// <summary>Never seen: apply it.</summary>
    New = 0,

    /// <summary>Applied before: give the stored answer.</summary>
    Repeat = 1,

    /// <summary>Below the low-water mark, or of an unknown session: refuse it, it may have been applied once.</summary>
    Expired = 2,
}
