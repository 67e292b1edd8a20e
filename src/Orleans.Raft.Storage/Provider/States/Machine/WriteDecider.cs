using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Decides the writes and clears of one group. Each is decided when it is applied, from the rows as the preceding
/// commands left them. So all replicas reach the same result, and two conflicting commands in one entry cannot both
/// win (docs/safety/commands.md#verdicts, #overlay).
/// <para>
/// A write is first <b>checked</b>, and the first refusal is its answer. Otherwise it <b>commits</b>: the features
/// change their rows, and the record is replaced. Logs are replayed, so the order of the checks must never change.
/// </para>
/// </summary>
internal sealed class WriteDecider(
    StoredGroupConstants constants,
    IStateGate gate,
    IWriteCheck[] checks,
    IWriteEffect[] effects
)
{
    /// <summary>Decides a write. The extension is checked last.</summary>
    public GrainAnswer Decide(
        IScannedRows rows,
        CommandPosition position,
        in GrainCommand command,
        IWriteExtension? extension = null
    )
    {
        var facts = constants.Of(rows);

        // Format 1 carries the number of groups. Its results must never change, because old logs are replayed.
        if (!facts.Owns(command.Slot) || (command.Groups != 0 && command.Groups != facts.Groups))
        {
            return new GrainAnswer(GrainResult.NotOwned, facts.Groups, null);
        }

        // A hint says that the ETag matches, so the record is read only if a feature needs it.
        var key = RecordRow.KeyOf(command.Key.Span);
        var isMoving = gate.IsMoving(rows, command.Key.Span);
        var hint = isMoving || extension is { NeedsRecord: true } ? default : rows.HintFor(key);
        var row = hint.IsNone ? rows.Get(key) : null;
        GrainRecord? stored = row is null ? null : RecordRow.Decode(row);
        var write = new StateWrite(rows, position, facts, in command)
        {
            IsMoving = isMoving,
            HasRecord = row is not null || hint.HasRow,
            Stored = stored,
            FormerIndexKeys = stored?.IndexKeys ?? hint.Excerpt,
        };
        return Check(write, isHinted: !hint.IsNone, extension)
            ?? Commit(ref write, key, row?.Length ?? hint.RowBytes, extension);
    }

    private GrainAnswer? Check(in StateWrite write, bool isHinted, IWriteCheck? extension)
    {
        if (write.IsMoving && !gate.Admits(write))
        {
            return write.Answer(GrainResult.Moved);
        }

        if (!isHinted && !write.Command.Precondition.Holds(write.Stored))
        {
            return write.Answer(GrainResult.Conflict) with { Record = write.Stored };
        }

        if (!isHinted && write.Command.Base?.Fits(write.Stored) is false)
        {
            return write.Answer(GrainResult.NoBase);
        }

        foreach (var check in checks)
        {
            if (check.Check(write) is { } refusal)
            {
                return refusal;
            }
        }

        return extension?.Check(write);
    }

    private GrainAnswer Commit(ref StateWrite write, byte[] key, int formerBytes, IWriteEffect? extension)
    {
        extension?.Commit(ref write);
        foreach (var effect in effects)
        {
            effect.Commit(ref write);
        }

        ref readonly var command = ref write.Command;
        BaseRow.Apply(write.Rows, command, write.Stored);
        if (!write.LeavesRecord)
        {
            write.Rows.Delete(key, formerBytes);
            return write.Answer(GrainResult.Cleared);
        }

        var record = new GrainRecord(
            write.Version,
            command.Operation,
            Exists: command.Kind is GrainCommandKind.Write,
            command.Base?.Checksum ?? command.Checksum,
            command.Payload[(command.Base?.SentBytes ?? 0)..]
        )
        {
            IndexKeys = write.IndexKeys,
            BaseId = command.Base?.Id ?? 0,
            BaseBytes = command.Base?.Bytes ?? 0,
        };
        write.Rows.Put(key, RecordRow.Encode(record));
        return new GrainAnswer(record.Exists ? GrainResult.Written : GrainResult.Cleared, write.Facts.Groups, record);
    }
}
