using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reads a group's facts from its rows. The group's first command stores them; until then the facts from the group's
/// creation apply.
/// <para>
/// They are cached, because every command and query needs them. A split changes them, and commands run ahead of what
/// queries can see. So queries use what a command has cached only after one of them has found the same in the rows
/// (docs/internals/safety.md#split-reads).
/// </para>
/// </summary>
internal sealed class StoredFacts(GroupOrigin origin)
{
    // Written by commands only, and by queries only. The first takes precedence.
    private volatile KnownFacts? _applied;
    private volatile KnownFacts? _loaded;

    /// <summary>The facts with which the group was created.</summary>
    public GroupFacts First { get; } = GroupFacts.Initial(origin);

    /// <summary>The facts for a command; the group's first command also stores them.</summary>
    public GroupFacts Of(IScannedRows rows)
    {
        var generation = rows.Generation;
        if (_applied is { } known && known.Generation == generation)
        {
            return known.Facts;
        }

        return rows.Get(GroupFacts.Key) is { } row ? Learn(generation, GroupFacts.Decode(row)) : Set(rows, First);
    }

    /// <summary>Stores facts.</summary>
    public GroupFacts Set(IScannedRows rows, GroupFacts facts)
    {
        rows.Put(GroupFacts.Key, facts.Encode());
        return Learn(rows.Generation, facts);
    }

    /// <summary>The facts for a query.</summary>
    public GroupFacts Of(IStateReader rows)
    {
        if (rows is not GenerationRows own)
        {
            return Decode(rows.Get(GroupFacts.Key));
        }

        if (Cached(own) is { } cached)
        {
            return cached;
        }

        // A group never has the same slots twice, so equal slots mean that the command's batch is visible.
        var known = Known(own.Generation);
        var facts = Decode(rows.Get(GroupFacts.Key));
        if (known is null)
        {
            _loaded = new KnownFacts(own.Generation, facts) { IsVisible = true };
        }
        else if (known.Facts.Slots.SequenceEqual(facts.Slots))
        {
            known.IsVisible = true;
        }

        return facts;
    }

    /// <summary>The facts as of a view.</summary>
    public GroupFacts Of(QueryView view) => Decode(view.Get(GroupFacts.Key));

    /// <summary>
    /// The cached facts, if they agree with the latest rows; else null. The result is the same object until a command
    /// changes them.
    /// </summary>
    public GroupFacts? Cached(GenerationRows rows) =>
        rows.IsLive && Known(rows.Generation) is { IsVisible: true } known ? known.Facts : null;

    /// <summary>Whether a group with these facts has given slots away, or was made by a split.</summary>
    public bool IsSplit(GroupFacts facts) => origin.Taken is not null || !facts.Slots.SequenceEqual(First.Slots);

    private GroupFacts Decode(byte[]? row) => row is null ? First : GroupFacts.Decode(row);

    private KnownFacts? Known(long generation) =>
        _applied is { } applied && applied.Generation == generation ? applied
        : _loaded is { } loaded && loaded.Generation == generation ? loaded
        : null;

    private GroupFacts Learn(long generation, GroupFacts facts)
    {
        _applied = new KnownFacts(generation, facts);
        return facts;
    }

    private sealed class KnownFacts(long generation, GroupFacts facts)
    {
        public volatile bool IsVisible;

        public long Generation => generation;

        public GroupFacts Facts => facts;
    }
}
