using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reads a group's facts from its rows. The group's first command stores them; until then the facts from the group's
/// creation apply.
/// <para>
/// They are cached, because every command and query needs them. A split changes them, and commands run ahead of what
/// queries can see. So queries use what a command has cached only after one of them has found the same in the rows
/// (docs/safety/splits.md#split-reads).
/// </para>
/// </summary>
internal sealed class StoredGroupConstants(GroupOrigin origin)
{
    // Written by commands only, and by queries only. The first takes precedence.
    private volatile KnownConstants? _applied;
    private volatile KnownConstants? _loaded;

    /// <summary>The facts with which the group was created.</summary>
    public GroupConstants First { get; } = GroupConstants.Initial(origin);

    /// <summary>The facts for a command; the group's first command also stores them.</summary>
    public GroupConstants Of(IScannedRows rows)
    {
        var generation = rows.Generation;
        if (_applied is { } known && known.Generation == generation)
        {
            return known.Constants;
        }

        return rows.Get(GroupConstants.Key) is { } row
            ? Learn(generation, GroupConstants.Decode(row))
            : Set(rows, First);
    }

    /// <summary>Stores facts.</summary>
    public GroupConstants Set(IScannedRows rows, GroupConstants constants)
    {
        rows.Put(GroupConstants.Key, constants.Encode());
        return Learn(rows.Generation, constants);
    }

    /// <summary>The facts for a query.</summary>
    public GroupConstants Of(IStateReader rows)
    {
        if (rows is not GenerationRows own)
        {
            return Decode(rows.Get(GroupConstants.Key));
        }

        if (Cached(own) is { } cached)
        {
            return cached;
        }

        // A group never has the same slots twice, so equal slots mean that the command's batch is visible.
        var known = Known(own.Generation);
        var constants = Decode(rows.Get(GroupConstants.Key));
        if (known is null)
        {
            _loaded = new KnownConstants(own.Generation, constants) { IsVisible = true };
        }
        else if (known.Constants.Slots.SequenceEqual(constants.Slots))
        {
            known.IsVisible = true;
        }

        return constants;
    }

    /// <summary>The facts in rows that may be older than their generation, and so must not reach the cache.</summary>
    public GroupConstants AsOf(GenerationRows rows) => Decode(rows.Get(GroupConstants.Key));

    /// <summary>The facts as of a view.</summary>
    public GroupConstants Of(QueryView view) => Decode(view.Get(GroupConstants.Key));

    /// <summary>
    /// The cached facts, if they agree with the latest rows; else null. The result is the same object until a command
    /// changes them.
    /// </summary>
    public GroupConstants? Cached(GenerationRows rows) =>
        rows.IsLive && Known(rows.Generation) is { IsVisible: true } known ? known.Constants : null;

    /// <summary>Whether a group with these facts has given slots away, or was made by a split.</summary>
    public bool IsSplit(GroupConstants constants) =>
        origin.Taken is not null || !constants.Slots.SequenceEqual(First.Slots);

    private GroupConstants Decode(byte[]? row) => row is null ? First : GroupConstants.Decode(row);

    private KnownConstants? Known(long generation)
    {
        if (_applied is { } applied && applied.Generation == generation)
        {
            return applied;
        }

        return _loaded is { } loaded && loaded.Generation == generation ? loaded : null;
    }

    private GroupConstants Learn(long generation, GroupConstants constants)
    {
        _applied = new KnownConstants(generation, constants);
        return constants;
    }

    private sealed class KnownConstants(long generation, GroupConstants constants)
    {
        public volatile bool IsVisible;

        public long Generation => generation;

        public GroupConstants Constants => constants;
    }
}
