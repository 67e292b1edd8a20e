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
    StoredGroupConstants storedConstants,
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
        var constants = storedConstants.Of(rows);

        // Format 1 carries the number of groups. Its results must never change, because old logs are replayed.
        if (!constants.Owns(command.Slot) || (command.Groups != 0 && command.Groups != constants.Groups))
        {
            return new GrainAnswer(GrainResult.NotOwned, constants.Groups, null);
        }

        var length = command.Key.Length + 1;
        var key = length <= StateBatch.ShortBytes ? stackalloc byte[length] : new byte[length];
        RecordRow.WriteKey(key, command.Key.Span);

        // A hint says that the ETag matches, so the record is read only if a feature needs it.
        var isMoving = gate.IsMoving(rows, command.Key.Span);
        var hint = isMoving || extension is { NeedsRecord: true } ? default : rows.HintFor(key);
        var row = hint.IsNone ? rows.Get(key) : null;
        GrainRecord? stored = row is null ? null : RecordRow.Decode(row);
        var write = new StateWrite(rows, position, constants, in command, in stored)
        {
            IsMoving = isMoving,
            HasRecord = row is not null || hint.HasRow,
            FormerIndexKeys = stored?.IndexKeys ?? hint.Excerpt,
        };
        if (Check(write, isHinted: !hint.IsNone, extension) is { } refusal)
        {
            var conflicting = refusal.Result is GrainResult.Conflict ? stored : null;
            return new(refusal.Result, constants.Groups, conflicting) { Fence = refusal.Fence };
        }

        return Commit(ref write, key, row?.Length ?? hint.RowBytes, extension);
    }

    private WriteRefusal? Check(in StateWrite write, bool isHinted, IWriteCheck? extension)
    {
        if (write.IsMoving && !gate.Admits(write))
        {
            return new(GrainResult.Moved);
        }

        if (!isHinted && !write.Command.Precondition.Holds(write.Stored))
        {
            return new(GrainResult.Conflict);
        }

        if (!isHinted && write.Command.Base?.Fits(write.Stored) is false)
        {
            return new(GrainResult.NoBase);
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

    private GrainAnswer Commit(
        ref StateWrite write,
        scoped ReadOnlySpan<byte> key,
        int formerBytes,
        IWriteEffect? extension
    )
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
            return new GrainAnswer(GrainResult.Cleared, write.Constants.Groups, null);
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
        RecordRow.Put(write.Rows, key, record);
        return new GrainAnswer(
            record.Exists ? GrainResult.Written : GrainResult.Cleared,
            write.Constants.Groups,
            record
        );
    }
}
