using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// Applies the reminders' commands. Whether a removal finds its reminder is decided here, so every replica comes to the
/// same result.
/// </summary>
internal sealed class ReminderMachine : IRowMachine
{
    /// <summary>Stores a <see cref="ReminderRow"/>, replacing any with the same key.</summary>
    public const byte Upsert = StoredTags.ReminderCommands.Upsert;

    /// <summary>Removes a reminder that has the command's ETag (16).</summary>
    public const byte Remove = StoredTags.ReminderCommands.Remove;

    /// <summary>Stores a row unless its key exists. A repeated Add finds its own ETag and succeeds.</summary>
    public const byte Add = StoredTags.ReminderCommands.Add;

    /// <inheritdoc/>
    public RowAnswer Apply(in SlotRows rows, in RowCommand command) => RowAnswer.Of(Decide(rows, command));

    /// <inheritdoc/>
    public bool ReadsRow(byte kind) => kind != Upsert;

    private static RowResult Decide(in SlotRows rows, in RowCommand command)
    {
        switch (command.Kind)
        {
            case Upsert when ReminderRow.TryDecode(command.Content, out _):
                rows.Put(command.Key.Span, command.Content.ToArray());
                return RowResult.Done;
            case Add when ReminderRow.TryDecode(command.Content, out var added):
                if (rows.Get(command.Key.Span) is { } present)
                {
                    return ReminderRow.TryDecode(present, out var found) && found.ETag == added.ETag
                        ? RowResult.Done
                        : RowResult.NoMatch;
                }

                rows.Put(command.Key.Span, command.Content.ToArray());
                return RowResult.Done;
            case Remove when command.Content.Length == 16:
                if (
                    rows.Get(command.Key.Span) is not { } stored
                    || !ReminderRow.TryDecode(stored, out var row)
                    || row.ETag != new Guid(command.Content.Span)
                )
                {
                    return RowResult.NoMatch;
                }

                rows.Delete(command.Key.Span);
                return RowResult.Done;
            default:
                return RowResult.Malformed;
        }
    }
}
