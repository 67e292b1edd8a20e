using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Releases;

/// <summary>How a state's stored index keys relate to those that this silo's selectors give.</summary>
internal enum KeyMatch
{
    /// <summary>They are the same, or the selectors give none that a query could miss.</summary>
    Same,

    /// <summary>It has none yet, and the builder of any release may supply them.</summary>
    Pending,

    Different,
}

/// <summary>Compares the index keys in the records of one index with this silo's selectors.</summary>
/// <param name="index">The index.</param>
/// <param name="groups">The provider's groups.</param>
/// <param name="serializers">Read its states.</param>
/// <param name="onMany">Is told once, when more than a page of states is compared.</param>
internal sealed class StoredKeys(LocalIndex index, IndexGroups groups, StateSerializers serializers, Action onMany)
{
    private const int PageStates = 512;

    private long _compared;

    /// <summary>The query for a page of states from a grain's key on.</summary>
    public IndexRead PageAt(ReadOnlyMemory<byte> grainKey) =>
        new(IndexReadKind.States, index.Id, new(grainKey, default), PageStates, Flags: IndexReadFlags.Payloads);

    public GrainId GrainOf(IndexedRecord state) => IndexGroups.GrainOf(index.Stored, state.Position.Span);

    /// <summary>Judges a state of such a page.</summary>
    public KeyMatch Match(IndexedRecord state)
    {
        if (Interlocked.Increment(ref _compared) == PageStates)
        {
            onMany();
        }

        if (
            StateIndexKeys.Find(state.Record.IndexKeys, index.Id) is not { } stored
            || state.Record.Open(out var plain) is not null
            || plain.Serializer.IsNone
        )
        {
            return KeyMatch.Same;
        }

        var (own, failure) = index.Evaluate(
            new RaftStateRecord(
                GrainOf(state),
                index.Declared.StateName,
                plain.Serializer,
                plain.Bytes,
                "",
                serializers
            )
        );
        if (failure is not null || stored.Is(own))
        {
            return KeyMatch.Same;
        }

        return stored.IsPending ? KeyMatch.Pending : KeyMatch.Different;
    }

    /// <summary>Reads all states until one differs, and changes nothing.</summary>
    public async Task<GrainId?> FindDifferentAsync(CancellationToken cancellationToken)
    {
        var owners = await groups.OwnersAsync(cancellationToken);
        var listing = new SlotListing<IndexedRecord>(
            owners,
            from => PageAt(from).Encode(),
            static (group, bytes) =>
            {
                var page = IndexPage.Decode(group, bytes);
                var isDone = page.Result is IndexReadResult.Done;
                return isDone ? new(page.Records, page.Next, page.Next.IsEmpty) : new([], default, true);
            },
            static state => state.Position
        );
        foreach (var (_, slots) in owners.PartsOf(SlotMap.All))
        {
            await foreach (var (_, state) in listing.ReadAsync(slots, default, cancellationToken))
            {
                if (Match(state) is KeyMatch.Different)
                {
                    return GrainOf(state);
                }
            }
        }

        return null;
    }
}
