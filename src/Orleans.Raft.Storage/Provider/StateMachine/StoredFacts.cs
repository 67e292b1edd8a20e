using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Reads a group's facts from its rows. The group's first command stores them; until then the facts from the group's
/// creation apply.
/// </summary>
internal sealed class StoredFacts(GroupOrigin origin)
{
    // Cached per generation, since no command changes the facts. Queries read this field on other threads.
    private volatile KnownFacts? _known;

    /// <summary>The facts with which the group was created.</summary>
    public GroupFacts First { get; } = GroupFacts.Initial(origin);

    /// <summary>The facts for a command; the group's first command also stores them.</summary>
    public GroupFacts Of(IStateRows rows)
    {
        var generation = (rows as IRowsOfGeneration)?.Generation;
        if (Known(generation) is { } known)
        {
            return known;
        }

        var row = rows.Get(RecordRow.FactsKey);
        if (row is null)
        {
            rows.Put(RecordRow.FactsKey, First.Encode());
        }

        return Learn(generation, row is null ? First : GroupFacts.Decode(row));
    }

    /// <summary>The facts for a query.</summary>
    public GroupFacts Of(IStateReader rows)
    {
        var generation = (rows as IRowsOfGeneration)?.Generation;
        return Known(generation) is { } known ? known
            : rows.Get(RecordRow.FactsKey) is { } row ? Learn(generation, GroupFacts.Decode(row))
            : First;
    }

    private GroupFacts? Known(long? generation) =>
        _known is { } known && known.Generation == generation ? known.Facts : null;

    private GroupFacts Learn(long? generation, GroupFacts facts)
    {
        if (generation is { } number)
        {
            _known = new KnownFacts(number, facts);
        }

        return facts;
    }

    private sealed record KnownFacts(long Generation, GroupFacts Facts);
}
