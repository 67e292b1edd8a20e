using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Relates Raft's records to the rows of a storage that gives several ids one row, for one command
/// (docs/safety/moves.md#move-keys). An <b>alias</b> is an unchanged copy of a row that belongs to another record
/// too. It differs from the row as soon as that record is written, and nothing is lost by that. A <b>phantom</b> is an
/// alias that the listing no longer names, such as a copy under a guessed key.
/// </summary>
internal sealed partial class CollidingRows(ProviderMove move, StorageProbe probe)
{
    // Bounds the memory of a command. More states take several passes through the keys.
    private const int StatesPerPass = 500_000;

    private readonly Dictionary<RaftStateId, (RecordVersion Version, bool IsPhantom)> _aliases = [];

    /// <summary>Returns a test for the records that share a row with another; null if none does.</summary>
    public async Task<Predicate<RaftStateId>?> FindAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var passes = 1 + (ulong)((moveState.Copied ?? 0) / StatesPerPass);
        return passes == 1 && await FindUnderAsync(KeyCollisionKinds.All) is null
            ? null
            : await FindUnderAsync(await probe.FindFoldingAsync(cancellationToken));

        async Task<Predicate<RaftStateId>?> FindUnderAsync(KeyCollisionKinds folding)
        {
            var shared = new HashSet<UInt128>();
            for (var pass = 0UL; pass < passes && folding != default; pass++)
            {
                var owners = new Dictionary<UInt128, UInt128>();
                await foreach (var id in RecordsAsync(cancellationToken))
                {
                    var row = folding.HashOf(id);
                    var own = default(KeyCollisionKinds).HashOf(id);
                    if (row % passes == pass && !owners.TryAdd(row, own) && owners[row] != own)
                    {
                        shared.Add(row);
                    }
                }
            }

            return shared.Count == 0 ? null : id => shared.Contains(folding.HashOf(id));
        }
    }

    /// <summary>Requires that the listing of a move in does not name a state's row under two ids.</summary>
    /// <exception cref="RaftException">It does. Both would get a copy, and each write would then outdate the other.</exception>
    public async Task RequireDistinctAsync(CancellationToken cancellationToken)
    {
        var folding = await move.FindFoldingAsync(cancellationToken);
        if (folding == default)
        {
            return;
        }

        var providers = new OtherProviders(move);
        await foreach (var id in move.ListAsync(cancellationToken).Where(move.Classes.IsKnown))
        {
            if (
                await providers.LeadsHereAsync(id, cancellationToken)
                && probe.IsSecondOfRow(id, folding)
                && (await move.Classes.Find(id).Class.ReadAsync(move.Other, id, cancellationToken)).Exists
            )
            {
                // Every viewer sees the refusal, so it names no key.
                throw MoveManagement.Refused($"A listed state {probe.SharedRow(id)} A rehearsal names the states.");
            }
        }
    }

    /// <summary>Finds the aliases of a move in. On the way back only phantoms count: a grain would lose any other.</summary>
    public async Task FindAliasesAsync(MoveState moveState, bool goesBack, CancellationToken cancellationToken)
    {
        if (moveState.IsOutward || await FindAsync(moveState, cancellationToken) is not { } shares)
        {
            return;
        }

        var folding = await probe.FindFoldingAsync(cancellationToken);
        var listed = await move.ListAsync(cancellationToken)
            .Where(id => shares(id))
            .ToHashSetAsync(cancellationToken: cancellationToken);
        var rows = RecordsAsync(cancellationToken).Where(id => shares(id)).Distinct().GroupBy(id => folding.HashOf(id));
        await foreach (var row in rows)
        {
            var all = await Task.WhenAll(
                row.Select(async id => (Id: id, Found: await move.Groups.ReadAsync(id, cancellationToken)))
            );

            // One record of each row is always compared. A listing need not name a row that its grain has cleared.
            var isChanged =
                !goesBack
                && all.Any(one =>
                    !IsCopy(one.Found) && (listed.Contains(one.Id) || one.Found.Record is { Exists: false })
                );
            foreach (var (id, found) in all)
            {
                var isReplaced = !listed.Contains(id) && row.Any(listed.Contains);
                if ((isReplaced || isChanged) && IsCopy(found) && found is { IsUnlisted: false, Record: { } copy })
                {
                    _aliases[id] = (copy.Version, isReplaced && copy.Exists);
                }
            }
        }
    }

    /// <summary>Whether a record was found to be an alias, and has not changed since.</summary>
    public async ValueTask<bool> IsAliasAsync(RaftStateId id, CancellationToken cancellationToken) =>
        _aliases.TryGetValue(id, out var alias)
        && (await move.Groups.ReadAsync(id, cancellationToken)).Record?.Version == alias.Version;

    /// <summary>Names the phantoms. They stay, because the earlier listing may have been the right one.</summary>
    public void LogPhantoms()
    {
        foreach (var (id, _) in _aliases.Where(static one => one.Value.IsPhantom))
        {
            LogPhantom(move.Logger, move.Provider, id);
        }
    }

    /// <summary>
    /// A listing on the way out, without the inexact ids whose rows belong to records. So it needs no rules for what
    /// the move itself has written.
    /// </summary>
    public async IAsyncEnumerable<RaftStateId> ExceptOwnAsync(
        IAsyncEnumerable<RaftStateId> listing,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        // No row is ours in a storage that has never been part of a move.
        var mayBeOwn =
            move.State.Phase is not RaftMovePhase.InRaft
            || await move.Other.ReadMarkerAsync(cancellationToken) is { Turn: > 0 };
        await foreach (var chunk in listing.Chunk(StatesPerPass).WithCancellation(cancellationToken))
        {
            var inexact = chunk
                .Where(id => mayBeOwn && move.Classes.MayBeInexact(id))
                .ToLookup(KeyCollisionKinds.All.HashOf);
            var own = new HashSet<RaftStateId>();
            var records = move.Groups.ListAsync(MoveRows.Records, cancellationToken);
            await foreach (var record in records.TakeWhile(_ => inexact.Count > 0))
            {
                // A record that is left out has not written the row of a known state.
                foreach (
                    var id in inexact[KeyCollisionKinds.All.HashOf(record)]
                        .Where(id => id != record && !(move.Classes.IsKnown(id) && move.Classes.IsLeftOut(record)))
                )
                {
                    var folding = await probe.FindFoldingAsync(cancellationToken);
                    if (folding.RowOf(id) == folding.RowOf(record))
                    {
                        own.Add(id);
                    }
                }
            }

            foreach (var id in chunk.Where(id => !own.Contains(id)))
            {
                yield return id;
            }
        }
    }

    private static bool IsCopy(MovedRecord found) => found.Record is { } record && MoveETags.IsCopy(record.Operation);

    private IAsyncEnumerable<RaftStateId> RecordsAsync(CancellationToken cancellationToken) =>
        move.Groups.ListAsync(MoveRows.Records, cancellationToken).Where(id => !move.Classes.IsLeftOut(id));

    [LoggerMessage(
        10,
        LogLevel.Warning,
        "The move of '{Name}' has also copied a row as {State}, which the listing no longer names. If no grain has "
            + "that id, the copy can be cleared."
    )]
    private static partial void LogPhantom(ILogger logger, string name, RaftStateId state);
}
