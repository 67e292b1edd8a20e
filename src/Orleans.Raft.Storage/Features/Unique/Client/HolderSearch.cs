using System.Collections.Concurrent;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Looks for values in all groups. Until the reservations of an index are complete, a state may have a value without
/// one, so a writer needs this too (docs/safety/unique.md#incomplete-reservations).
/// </summary>
/// <param name="groups">The provider's groups.</param>
/// <param name="builder">Is told of an index that is not ready; null if this silo has none.</param>
internal sealed class HolderSearch(IndexGroups groups, IndexBuilder? builder)
{
    private static readonly TimeSpan BuildLimit = TimeSpan.FromSeconds(5);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(250));

    // Writes share the wait for an index, so that those during a long build do not wait at all.
    private readonly ConcurrentDictionary<ulong, Deadline> _waits = new();

    /// <summary>Whether another state has one of the values.</summary>
    /// <param name="values">The values, of which there is at least one.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A group could not answer, or the index is not ready.</exception>
    public async Task<bool> FindsOtherAsync(UniqueValues values, CancellationToken cancellationToken)
    {
        var index = values.Index;
        var (timeout, time) = groups.Budget;
        for (var pauses = 0; ; pauses++)
        {
            try
            {
                var isFound = await ScanAsync(values, cancellationToken);
                _waits.TryRemove(index.Id, out _);
                return isFound;
            }
            catch (IndexIncompleteException incomplete)
            {
                var deadline = _waits.GetOrAdd(
                    index.Id,
                    Deadline.After(timeout < BuildLimit ? timeout : BuildLimit, time)
                );
                if (!await deadline.TryPauseAsync(Pauses.After(pauses), cancellationToken))
                {
                    throw new RaftIndexNotReadyException(
                        $"The unique index {index} of '{groups.Provider}' can't check a new value: "
                            + $"{incomplete.Message}. Nothing was written. Try again when it is ready."
                    );
                }
            }
        }
    }

    private async Task<bool> ScanAsync(UniqueValues values, CancellationToken cancellationToken)
    {
        var parts = values.Wanted.ConvertAll(static one =>
            KeyRange.OfPrefix([(byte)IndexKeyKind.Value, .. one.Value.Span])
        );
        var read = new IndexRead(
            IndexReadKind.Entries,
            values.Index.Id,
            new(parts[0].From, parts[^1].To),
            Flags: IndexReadFlags.Complete | IndexReadFlags.PositionsOnly | IndexReadFlags.SkipFailed
        )
        {
            Parts = parts.Count > 1 ? [.. parts] : null,
        };
        var owners = await groups.OwnersAsync(cancellationToken);
        var scan = new IndexScan(groups, owners, values.Index.Stored, values.Index, read) { Builder = builder };
        var own = values.Wanted[0].Grain;
        while (scan.HasMore)
        {
            if (scan.IsPageDue)
            {
                await scan.FillAsync(parts.Count + 1, cancellationToken);
            }
            else if (!IndexRowKeys.GrainKeyOf(scan.Take().Entry.Position).Span.SequenceEqual(own.Span))
            {
                return true;
            }
        }

        return false;
    }
}
