using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// One kind of the records that erasures leave in a provider. They have the reserved grain type that listings skip, and
/// unlike the other records of that type, they are in backups.
/// </summary>
/// <param name="prefix">How their keys begin. A record's name follows.</param>
internal sealed class ErasureRecords(string prefix)
{
    private const string StateName = "erased";
    private const int PageBytes = 64 << 10;
    private const RaftReadOptions Current = RaftReadOptions.Linearizable;

    private readonly StateRange _range = new(FamilyMetadata.Type, Encoding.UTF8.GetBytes(prefix));

    public static ErasureRecords Entries { get; } = new("erased/");

    public static ErasureRecords Receipts { get; } = new("receipt/");

    /// <summary>Those of both kinds among some records, as a backup has them.</summary>
    public static IEnumerable<RaftStateRecord> In(IEnumerable<KeyedRecord> items) =>
        items
            .Where(static one => Entries._range.Contains(one.Key.Span) || Receipts._range.Contains(one.Key.Span))
            .Select(Open);

    /// <summary>A record's name; null if it is not of this kind.</summary>
    public string? NameOf(RaftStateRecord record)
    {
        if (!FamilyMetadata.IsMetadata(record.GrainId))
        {
            return null;
        }

        var key = $"{record.GrainId.Key}";
        return key.StartsWith(prefix, StringComparison.Ordinal) ? key[prefix.Length..] : null;
    }

    public async IAsyncEnumerable<RaftStateRecord> ListAsync(
        GroupRouter router,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await router.OwnersAsync(cancellationToken);
        await foreach (var (_, item) in _range.ReadAsync(owners, PageBytes, Current, cancellationToken))
        {
            yield return Open(item);
        }
    }

    /// <summary>Null if there is no such record.</summary>
    public async Task<RaftStateRecord?> ReadAsync(GroupRouter router, string name, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(GrainOf(name), StateName, cancellationToken);
        var found = await router.ReadAsync(location, Current, cancellationToken);
        return found is { Exists: true } record ? Open(new(location.Key, record)) : null;
    }

    /// <summary>Stores a record. It may be repeated.</summary>
    /// <param name="router">The provider's groups.</param>
    /// <param name="name">Its name.</param>
    /// <param name="payload">Its content.</param>
    /// <param name="replaces">Whether it replaces an existing one.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task PutAsync(
        GroupRouter router,
        string name,
        byte[] payload,
        bool replaces,
        CancellationToken cancellationToken
    )
    {
        var id = new RaftStateId(GrainOf(name), StateName);
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        var replaced = replaces ? await router.ReadAsync(location, Current, cancellationToken) : null;
        var command = GrainCommand.Write(
            location,
            OperationIds.Next(),
            FoundState.Of(id, replaced).Precondition,
            payload
        );
        var answer = await router.ProposeAsync(location, command, cancellationToken);

        // The other writer of a conflict runs the same erasure.
        answer.Require(answer.Result is GrainResult.Written or GrainResult.Conflict, id, location);
    }

    private static RaftStateRecord Open(KeyedRecord item)
    {
        RecordKey.TryParse(item.Key.Span, out var grain, out var name);
        if (item.Record.Open(out var plain) is { } damage)
        {
            throw new RaftException($"The record {grain.Key} of an erasure can't be read: {damage}.");
        }

        return new(grain, name, serializerId: default, plain.Bytes);
    }

    private GrainId GrainOf(string name) => GrainId.Create(FamilyMetadata.Type, prefix + name);
}
