using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>A provider's history, and the version of the record that has it; null if there is none.</summary>
internal sealed record StoredHistory(ReleaseHistory History, RecordVersion? Version);

/// <summary>
/// Keeps a provider's <see cref="ReleaseHistory"/> in one record of its own groups, under the reserved grain type that
/// every release leaves out of its listings. So it needs no feature level, and outlasts a rollback.
/// </summary>
internal sealed class HistoryStore(GroupRouter router)
{
    private const int PageBytes = 64 << 10;
    private const int FirstRecordBytes = 1 << 10;

    public ValueTask<StateLocation> LocateAsync(CancellationToken cancellationToken) =>
        router.LocateAsync(FamilyMetadata.Samples.GrainId, FamilyMetadata.Samples.StateName, cancellationToken);

    /// <summary>The encoded history among the records of a page; empty if the page does not have it.</summary>
    public static ReadOnlyMemory<byte> FindIn(IEnumerable<KeyedRecord> page) =>
        page.FirstOrDefault(static one => one.Key.Span.SequenceEqual(FamilyMetadata.SamplesKey))
            is { Key.IsEmpty: false } found
            ? PayloadOf(found.Record)
            : default;

    public async Task<StoredHistory> ReadAsync(RaftReadOptions options, CancellationToken cancellationToken)
    {
        var location = await LocateAsync(cancellationToken);
        if (await router.ReadAsync(location, options, cancellationToken) is not { } record)
        {
            return new(ReleaseHistory.Empty, Version: null);
        }

        return new(record.Exists ? ReleaseHistory.Decode(PayloadOf(record)) : ReleaseHistory.Empty, record.Version);
    }

    /// <summary>Replaces a history; false if another silo has done so since it was read.</summary>
    public async Task<bool> TryReplaceAsync(
        StoredHistory found,
        ReleaseHistory next,
        CancellationToken cancellationToken
    )
    {
        var location = await LocateAsync(cancellationToken);
        var expectation = found.Version is { } version ? WritePrecondition.Exactly(version) : WritePrecondition.Absent;
        var command = GrainCommand.Write(location, OperationIds.Next(), expectation, next.Encode());
        var answer = await router.ProposeAsync(location, command, cancellationToken);
        answer.Require(answer.Result is GrainResult.Written or GrainResult.Conflict, FamilyMetadata.Samples, location);
        return answer.Result is GrainResult.Written;
    }

    /// <summary>Changes the history, and repeats that if another silo has done so too.</summary>
    public async Task ChangeAsync(Func<ReleaseHistory, ReleaseHistory> change, CancellationToken cancellationToken)
    {
        StoredHistory found;
        ReleaseHistory next;
        do
        {
            found = await ReadAsync(RaftReadOptions.Linearizable, cancellationToken);
            next = change(found.History);
        } while (!ReferenceEquals(next, found.History) && !await TryReplaceAsync(found, next, cancellationToken));
    }

    /// <summary>The records of the existing states of one kind.</summary>
    public IAsyncEnumerable<KeyedRecord> ListAsync(
        KindName state,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => ListAsync(PrefixOf(GrainType.Create(state.GrainType), state.StateName), options, cancellationToken);

    /// <summary>The records of the existing states of one grain type.</summary>
    public IAsyncEnumerable<KeyedRecord> ListAsync(GrainType type, CancellationToken cancellationToken) =>
        ListAsync(PrefixOf(type), RaftReadOptions.Linearizable, cancellationToken);

    /// <summary>The grain types of which states exist. It reads about one state of each.</summary>
    public async IAsyncEnumerable<GrainType> ListTypesAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var after = ReadOnlyMemory<byte>.Empty;
        while (true)
        {
            var listing = GrainPage.ListingOf(
                await router.OwnersAsync(cancellationToken),
                FirstRecordBytes,
                RaftReadOptions.Linearizable
            );
            var (_, first) = await listing
                .ReadAsync(SlotMap.All, after, cancellationToken)
                .FirstOrDefaultAsync(cancellationToken);
            if (!RecordKey.TryParse(first.Key.Span, out var grain, out _))
            {
                yield break;
            }

            yield return grain.Type;

            // Beyond the longest state name, since no text has this byte.
            after = (byte[])[.. PrefixOf(grain.Type), byte.MaxValue, byte.MaxValue, byte.MaxValue];
        }
    }

    /// <summary>The existing states of all kinds that a serializer has written.</summary>
    public async IAsyncEnumerable<RaftStateId> ListAsync(
        SerializerId serializer,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, Platform.Current.Limit(PageBytes), RaftReadOptions.Linearizable);
        await foreach (var (_, item) in listing.ReadAsync(SlotMap.All, default, cancellationToken))
        {
            if (
                item.Record.Serializer.IsVersionOf(serializer)
                && RecordKey.TryParse(item.Key.Span, out var grain, out var name)
            )
            {
                yield return new(grain, name);
            }
        }
    }

    private static byte[] PrefixOf(GrainType type, string stateName) =>
        RecordKey.Create(GrainId.Create(type, default(IdSpan)), stateName);

    private static byte[] PrefixOf(GrainType type) => PrefixOf(type, "")[..^sizeof(ushort)];

    private async IAsyncEnumerable<KeyedRecord> ListAsync(
        byte[] prefix,
        RaftReadOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        // A listing begins after a key, and a grain's key may be empty.
        byte[] before = [.. prefix[..^1], (byte)(prefix[^1] - 1), byte.MaxValue];
        var owners = await router.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, Platform.Current.Limit(PageBytes), options, IsBeyond);
        await foreach (var (_, item) in listing.ReadAsync(SlotMap.All, before, cancellationToken))
        {
            if (item.Key.Span.StartsWith(prefix))
            {
                yield return item;
            }
        }

        bool IsBeyond(ReadOnlyMemory<byte> key) =>
            key.Span.SequenceCompareTo(prefix) > 0 && !key.Span.StartsWith(prefix);
    }

    private static ReadOnlyMemory<byte> PayloadOf(GrainRecord record) =>
        record.Open(out var plain) is { } damage
            ? throw new RaftException($"The history of the state classes, version {record.Version}: {damage}.")
            : plain.Bytes;
}
