using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Lets a leader check a write once for all replicas (docs/safety/commands.md#hints).
/// </summary>
/// <remarks>
/// <para>
/// A write of a grain's state succeeds only if the stored row has the expected version. With much data that row is on
/// the disk, and each replica would read it only to compare the version. So the leader reads it before it appends the
/// write. If the condition holds, it adds a <see cref="RowHint"/> to the command, and the replicas apply it without the
/// row. A command without a hint, such as a conflict, is decided by each replica from its own row.
/// </para>
/// <para>
/// The leader reads the row as of its applied index, but the command is applied after all entries that the log has by
/// then. So it gives a hint only if none of the entries between the two can change the row. For this it remembers the
/// last entry that names each row. The <b>horizon</b> is the last entry of which it does not know that: an entry of an
/// earlier leader, one that did not come through here, one with a command such as a page of a split, or one that it has
/// forgotten.
/// </para>
/// <para>
/// No lease is needed. If the entry commits, it follows exactly those entries in every log.
/// </para>
/// </remarks>
/// <param name="context">The replica.</param>
/// <param name="state">Its rows.</param>
/// <param name="hints">Its state machine's view of hints.</param>
/// <param name="applied">The last entry whose changes are visible in the rows.</param>
internal sealed class LeaderWriteChecks(
    ReplicaContext context,
    StoredReplicaState state,
    WriteHints hints,
    Func<long> applied
)
{
    private readonly Dictionary<byte[], long> _namedAt = new(KeyComparer.Instance);
    private readonly Queue<(byte[] Row, long Index)> _inOrder = new();
    private long _horizon;

    // The end of the log, as this class has left it.
    private (long Term, long Index) _last;

    /// <summary>Begins to read the rows of commands that have just arrived.</summary>
    public Reading Begin(List<Command> commands)
    {
        RecordOtherEntries();
        var reading = new Reading(applied(), new RowCheck?[commands.Count])
        {
            // If the disk hangs, the commands go on without hints. The wait for their rows is then noticed, and reported.
            LastTick = context.Ticks + 1 + (context.Settings.Node.ElectionTicks / 4),
        };
        var wanted = new List<PrefetchKey>(commands.Count);
        for (var i = 0; i < commands.Count; i++)
        {
            if (hints.Machine.RowOf(commands[i].Payload) is { } key)
            {
                var check = reading.Checks[i] = new RowCheck(StateKeys.OfUser(key), commands[i].Payload, hints);
                if (hints.AreTrusted && IsUnchangedSince(check.Key, reading.Index) && !check.TryHead(state.Prefixes))
                {
                    wanted.Add(check);
                }
            }
        }

        reading.Rows = state.ReadRowsAsync(wanted);
        context.Loop.WakeAfter(reading.Rows);
        return reading;
    }

    /// <summary>Whether commands need not wait any longer for their rows.</summary>
    public bool IsOver(Reading reading) => reading.Rows.IsCompleted || context.Ticks > reading.LastTick;

    /// <summary>
    /// Adds hints to commands that go into the next entry. Call it for all commands of that entry in their order, and
    /// in the same turn as <see cref="OnAppended"/>.
    /// </summary>
    /// <param name="commands">The commands of one batch.</param>
    /// <param name="reading">Their rows.</param>
    /// <param name="room">The bytes of excerpts that the entry can still take.</param>
    /// <returns>Whether any command has got a hint.</returns>
    public bool AddHints(List<Command> commands, Reading reading, ref long room)
    {
        RecordOtherEntries();
        var index = context.Node.LastIndex + 1;
        var isRead = reading.Rows.IsCompleted;
        var hasHints = false;
        for (var i = 0; i < commands.Count; i++)
        {
            if (!hints.Machine.KeepsToItsRow(commands[i].Payload))
            {
                _horizon = index;
            }
            else if (reading.Checks[i] is { } check)
            {
                var fits = isRead && check.Hint.Excerpt.Length <= room;
                if (fits && !check.Hint.IsNone && IsUnchangedSince(check.Key, reading.Index))
                {
                    room -= check.Hint.Excerpt.Length;
                    commands[i] = commands[i] with { Hint = check.Hint };
                    hasHints = true;
                }

                // Whether the command will change the row is not predicted: it may be a repeat, expired or skipped.
                _namedAt[check.Key] = index;
                _inOrder.Enqueue((check.Key, index));
            }
        }

        return hasHints;
    }

    /// <summary>The entry was appended, or refused.</summary>
    /// <param name="next">The reading of the first commands that still wait; null if there are none.</param>
    public void OnAppended(Reading? next)
    {
        _last.Index = context.Node.LastIndex;
        _horizon = Math.Max(_horizon, next?.Index ?? applied());
        while (_inOrder.TryPeek(out var oldest) && oldest.Index <= _horizon)
        {
            _inOrder.Dequeue();
            if (_namedAt.GetValueOrDefault(oldest.Row) <= _horizon)
            {
                _namedAt.Remove(oldest.Row);
            }
        }
    }

    private bool IsUnchangedSince(byte[] row, long index) =>
        _horizon <= index && _namedAt.GetValueOrDefault(row) <= index;

    private void RecordOtherEntries()
    {
        var last = (context.Node.Term, context.Node.LastIndex);
        if (last != _last)
        {
            _last = last;
            _horizon = Math.Max(_horizon, last.LastIndex);
        }
    }

    /// <summary>The rows of the commands of one batch.</summary>
    /// <param name="Index">The applied index when the reads began.</param>
    /// <param name="Checks">For each command; null for one that names no row.</param>
    internal sealed record Reading(long Index, RowCheck?[] Checks)
    {
        public long LastTick { get; init; }

        public Task Rows { get; set; } = Task.CompletedTask;
    }

    /// <summary>Keeps only the result of a check, since rows may be large.</summary>
    internal sealed class RowCheck(byte[] key, ReadOnlyMemory<byte> command, WriteHints hints) : PrefetchKey(key)
    {
        public RowHint Hint { get; private set; }

        public override void OnRead(byte[]? row) => Hint = hints.For(command, row);

        /// <summary>Checks without the row, if its head is kept.</summary>
        public bool TryHead(ReplicaRowPrefixCache? prefixes)
        {
            if (prefixes?.Find(Key) is not var (head, rowBytes))
            {
                return false;
            }

            Hint = hints.For(command, head).WithRowBytes(rowBytes);
            return true;
        }
    }
}
