using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>
/// Lets a restore write each state together with its entries in the indexes that this silo declares. Otherwise the
/// builders would rewrite every state once for each index, and queries would fail until they had finished.
/// </summary>
internal sealed class RestoredIndexes(IndexGroups groups, LocalIndexes indexes, StateSerializers serializers)
{
    private const int Parallelism = 16;

    /// <summary>
    /// Builds the indexes in the empty groups. A group ignores the index keys of an index that it lacks.
    /// </summary>
    public async Task DefineAsync(CancellationToken cancellationToken)
    {
        var parts = (await groups.OwnersAsync(cancellationToken)).PartsOf(SlotMap.All);
        foreach (var index in indexes.All)
        {
            foreach (var some in parts.Chunk(Parallelism))
            {
                await Task.WhenAll(
                    some.Select(part => BuildAsync(new GroupIndexBuilder(groups, indexes, index, part.Group)))
                );
            }
        }

        async Task BuildAsync(GroupIndexBuilder builder)
        {
            do
            {
                await builder.StepAsync(cancellationToken);
            } while (builder.IsWorking);
        }
    }

    /// <summary>Runs the selectors on some states.</summary>
    public async Task<List<RestoredState>> AddIndexKeysAsync(
        IEnumerable<RaftStateRecord> records,
        CancellationToken cancellationToken
    )
    {
        var states = new List<RestoredState>();
        var now = default(IndexKeyList?);
        foreach (var record in records)
        {
            var own = indexes.Of(record.GrainId.Type, record.StateName) ?? [];
            var indexKeys = IndexKeysOf(own, record);
            if (Array.Find(own, static index => index.Stored.IsOfWriteTime) is { } timed)
            {
                now ??= await indexes.WriteTimeAsync(cancellationToken);
                indexKeys = StateIndexKeys.With(indexKeys, timed.Id, now.Value);
            }

            states.Add(new(record, indexKeys));
        }

        return states;
    }

    public bool Covers(RaftStateRecord record) => indexes.Of(record.GrainId.Type, record.StateName) is not null;

    /// <summary>The index keys of a state that is covered.</summary>
    /// <exception cref="RaftException">The state can't be read, or an index can't take it.</exception>
    public ValueTask<ReadOnlyMemory<byte>> RequireIndexKeysAsync(
        RaftStateRecord record,
        CancellationToken cancellationToken
    )
    {
        var own = indexes.Of(record.GrainId.Type, record.StateName)!;
        return indexes.WithWriteTimeAsync(own, Compute(own, record), cancellationToken);
    }

    private ReadOnlyMemory<byte> IndexKeysOf(LocalIndex[] own, RaftStateRecord stored)
    {
        try
        {
            return own is [] ? default : Compute(own, stored);
        }
        catch (RaftException)
        {
            // The state is restored without index keys. A builder meets the same failure, and reports it.
            return default;
        }
    }

    private ReadOnlyMemory<byte> Compute(LocalIndex[] own, RaftStateRecord stored)
    {
        var first = own[0];
        var record = new RaftStateRecord(
            stored.GrainId,
            stored.StateName,
            stored.SerializerId,
            stored.Payload,
            "",
            serializers
        );
        var isOneType = own.Length > 1 && Array.TrueForAll(own, index => TypeOf(index) == TypeOf(first));
        return LocalIndexes.Compute(own, record.GrainId, isOneType ? first.Declared.StateOf(record) : record);

        static Type TypeOf(LocalIndex index) => index.Declared.Declaration.Target.StateType;
    }
}
