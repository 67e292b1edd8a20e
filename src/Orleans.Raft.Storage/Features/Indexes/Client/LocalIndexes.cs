using System.Collections.Immutable;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>An index that this silo declares, with the definition by which the groups know it.</summary>
internal sealed class LocalIndex(DeclaredIndex declared)
{
    public DeclaredIndex Declared => declared;

    public StoredIndex Stored { get; } =
        new(
            RecordKey.Create(GrainId.Create(declared.GrainType, default(IdSpan)), declared.StateName),
            declared.Name,
            declared.Version,
            [KindOf(declared), .. declared.Declaration.Values.SelectMany(ShapeOf)]
        )
        {
            IsOfWriteTime = declared.CountsFromLastWrite,
            Columns = RaftIndexColumn.Encode(declared.Declaration.Values),
        };

    public ulong Id => Stored.Id;

    /// <summary>Runs the selectors on a stored state.</summary>
    /// <returns>Its index keys, or <see cref="IndexKeyList.Failed"/> and the reason.</returns>
    public (IndexKeyList IndexKeys, RaftException? Failure) Evaluate(RaftStateRecord record)
    {
        try
        {
            return (declared.ListOf(record), null);
        }
        catch (RaftException exception)
        {
            return (IndexKeyList.Failed, exception);
        }
    }

    /// <inheritdoc/>
    public override string ToString() => declared.ToString();

    private static byte KindOf(DeclaredIndex index) =>
        index switch
        {
            { CountsFromLastWrite: true } => 1,
            { Declaration.IsUnique: true } => StoredIndex.UniqueShape,
            _ => 0,
        };

    private static byte[] ShapeOf(RaftIndexColumn column) => [(byte)column.Kind, column.Shape.Flags];
}

/// <summary>The indexes that this silo declares for a provider. Computes the index keys that its writes carry.</summary>
internal sealed class LocalIndexes
{
    // The size of a command's parts, less the index key of the write's time and the other parts.
    private const int MaxCommandBytes = ushort.MaxValue - 384;

    private readonly Dictionary<(GrainType, string), LocalIndex[]> _byState;
    private readonly Func<CancellationToken, ValueTask<DateTimeOffset>> _stamp;

    /// <summary>Defines the declared indexes.</summary>
    /// <param name="declared">The declarations.</param>
    /// <param name="stamp">Gives the time of a write, for the indexes on that time.</param>
    public LocalIndexes(DeclaredIndexes declared, Func<CancellationToken, ValueTask<DateTimeOffset>> stamp)
    {
        Declared = declared;
        _stamp = stamp;
        All = [.. declared.All.Select(static index => new LocalIndex(index))];
        _byState = All.GroupBy(static index => (index.Declared.GrainType, index.Declared.StateName))
            .ToDictionary(static state => state.Key, static state => state.ToArray());
    }

    public DeclaredIndexes Declared { get; }

    /// <summary>Sorted by name and version.</summary>
    public ImmutableArray<LocalIndex> All { get; }

    /// <summary>The indexes on one state; null if it has none.</summary>
    public LocalIndex[]? Of(GrainType type, string stateName) =>
        _byState.Count > 0 && _byState.TryGetValue((type, stateName), out var indexes) ? indexes : null;

    public LocalIndex? Find(string name, int version)
    {
        foreach (var index in All)
        {
            if (index.Stored.Version == version && index.Stored.Name == name)
            {
                return index;
            }
        }

        return null;
    }

    /// <summary>The <see cref="StateIndexKeys"/> of a state, without those of <see cref="WithWriteTimeAsync"/>.</summary>
    /// <param name="indexes">The state's indexes.</param>
    /// <param name="grainId">Its grain.</param>
    /// <param name="state">The state, or a <see cref="RaftStateRecord"/> that has it serialized.</param>
    /// <exception cref="RaftException">A selector threw, or a limit is exceeded.</exception>
    public static ReadOnlyMemory<byte> IndexKeysOf(LocalIndex[] indexes, GrainId grainId, object? state)
    {
        try
        {
            return Compute(indexes, grainId, state);
        }
        catch (RaftException exception)
        {
            throw NotWritten(exception);
        }
    }

    /// <summary>The same, with errors that do not speak of a write. The indexes are sorted by name.</summary>
    public static ReadOnlyMemory<byte> Compute(LocalIndex[] indexes, GrainId grainId, object? state)
    {
        // The entries of the names before, and of the largest version of this name.
        var indexKeys = ReadOnlyMemory<byte>.Empty;
        var before = 0;
        var most = 0;
        var name = "";
        foreach (var index in indexes)
        {
            var list = state is RaftStateRecord record
                ? index.Declared.ListOf(record)
                : index.Declared.ListOf(grainId, state);
            (before, most) = index.Stored.Name == name ? (before, most) : (before + most, 0);
            var counted = index.Declared.Declaration.CountsTowardLimits ? list.Count : 0;
            most = Math.Max(most, index.Stored.IsOfWriteTime ? 1 : counted);
            name = index.Stored.Name;
            if (before + most > IndexLimits.MaxEntries)
            {
                throw new RaftException(
                    $"With index {index}, state '{index.Declared.StateName}' of grain {grainId} has "
                        + $"{before + most} index entries, and may have {IndexLimits.MaxEntries}. Index fewer members."
                );
            }

            // If several versions have more than a command can carry, the state becomes pending in the later ones.
            if (!index.Stored.IsOfWriteTime && indexKeys.Length + StateIndexKeys.SizeOf(list) <= MaxCommandBytes)
            {
                indexKeys = StateIndexKeys.With(indexKeys, index.Id, list);
            }
        }

        return indexKeys;
    }

    /// <summary>Adds the index key of an index on the time of the write, if the state has one.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> WithWriteTimeAsync(
        LocalIndex[] indexes,
        ReadOnlyMemory<byte> indexKeys,
        CancellationToken cancellationToken
    ) =>
        Array.Find(indexes, static index => index.Stored.IsOfWriteTime) is { } timed
            ? StateIndexKeys.With(indexKeys, timed.Id, await WriteTimeAsync(cancellationToken))
            : indexKeys;

    /// <summary>The index keys of a state that is written now, in an index on that time.</summary>
    public async ValueTask<IndexKeyList> WriteTimeAsync(CancellationToken cancellationToken) =>
        IndexKeyList.Of([IndexKey.OfInstant(await _stamp(cancellationToken))]);

    private static RaftException NotWritten(RaftException failure) =>
        new($"{failure.Message.TrimEnd('.')}. Nothing was written.", failure.InnerException);
}
