namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Lets a move end without a record that the other storage cannot be given (docs/safety/moves.md#move-rows). That
/// storage takes objects, so a state whose class the application has dropped can be neither written nor compared.
/// </summary>
internal sealed class UnneededRecords(ProviderMove move)
{
    /// <summary>Requires that a record without a known class is left out by a rule, or is in neither storage.</summary>
    /// <param name="id">The state.</param>
    /// <param name="releases">Whether it then stops being pending.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">The record is needed.</exception>
    public async Task<MoveOutcome> RequireAsync(RaftStateId id, bool releases, CancellationToken cancellationToken)
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        var row = move.Classes.IsLeftOut(id) ? null : await RequireAbsentAsync(id, found, cancellationToken);
        if (releases)
        {
            await ReleaseAsync(found, row?.ETag, cancellationToken);
        }

        return MoveOutcome.Uncounted;
    }

    /// <summary>
    /// Ends the pending state of a record without writing it. Any later comparison that knows the class finds the
    /// difference.
    /// </summary>
    public async Task ReleaseAsync(MovedRecord found, string? otherETag, CancellationToken cancellationToken)
    {
        if (found is { IsPending: true, Record: { } record })
        {
            var version = new MirroredVersion(record.Version, record.Operation, MoveETags.HashOf(otherETag))
            {
                Inserts = found.Mirrored?.Inserts ?? 0,
            };
            byte[] body = [.. version.Encode(), .. found.Location.Key];
            await move.Groups.SendAsync(
                new(MoveMessageKind.Mirrored, found.Location.Slot, found.Gate, body),
                cancellationToken
            );
        }
    }

    // The absence of a row can be read as any class. A silo that still has the class may be writing the row.
    private async Task<NonRaftState> RequireAbsentAsync(
        RaftStateId id,
        MovedRecord found,
        CancellationToken cancellationToken
    )
    {
        if (
            found
            is { Record.Exists: true }
                or { Mirrored.IsInserting: true }
                or { PendingVersion.Kind: ExpectedVersionKind.Reserved }
        )
        {
            throw StateTypeResolver.Unknown(id);
        }

        try
        {
            return await StateClass.Of<object>().ReadAsync(move.Other, id, cancellationToken) is { Exists: false } row
                ? row
                : throw StateTypeResolver.Unknown(id);
        }
        catch (RaftUnavailableException exception)
        {
            throw new RaftUnavailableException(StateTypeResolver.Unknown(id).Message, exception);
        }
    }
}
