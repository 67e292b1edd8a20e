using System.IO.Hashing;
using System.Text;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Relates the ETags of the two storages, so that an active grain can write after a switch
/// (docs/safety/moves.md#move-etags). The operation of a copy has the hash of its source's ETag in place of a process,
/// and the number 0. A grain that reads a copy gets that operation as a part of its ETag.
/// </summary>
internal static class MoveETags
{
    public static ulong HashOf(string? otherETag) => XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(otherETag ?? ""));

    public static OperationId CopyOf(string? otherETag, SerializerId serializer) =>
        new(HashOf(otherETag), 0, serializer);

    public static bool IsCopy(OperationId operation) =>
        operation == new OperationId(operation.Process, 0, operation.Serializer);

    /// <summary>Whether a group has issued an ETag. Null is the ETag of an absent state in both storages.</summary>
    public static bool IsOfRaft(string? etag) =>
        WritePrecondition.Parse(etag) is { Version: not null } or { Operations.IsEmpty: false };

    /// <summary>Whether an ETag of either storage stands for the content that the other storage has under a hash.</summary>
    public static bool StandsFor(string? etag, ulong hash, MirroredVersion? mirrored)
    {
        if (!IsOfRaft(etag))
        {
            return HashOf(etag) == hash;
        }

        var expectation = WritePrecondition.Parse(etag);
        return expectation.Operations.Any(operation => IsCopy(operation) && operation.Process == hash)
            || (expectation.AcceptsAbsence && hash == HashOf(null))
            || (
                mirrored is { } known
                && known.OtherETag == hash
                && (expectation.Version == known.Version || expectation.Operations.Contains(known.Operation))
            );
    }

    /// <summary>An ETag of Raft that also accepts some copies.</summary>
    public static string? WithCopies(string? etag, IEnumerable<OperationId> operations) =>
        IsOfRaft(etag)
            ? operations
                .Where(IsCopy)
                .Aggregate(WritePrecondition.Parse(etag), static (all, copy) => all.OrWrittenBy(copy, deletes: false))
                .ToETag()
            : etag;

    /// <summary>An ETag without the operations of copies, which the provider would take for lost writes.</summary>
    public static string? WithoutCopies(string? etag)
    {
        var all = WritePrecondition.Parse(etag);
        var kept = new WritePrecondition(all.AcceptsAbsence, all.Version, []);
        foreach (var (index, operation) in all.Operations.Index().Where(static one => !IsCopy(one.Item)))
        {
            kept = kept.OrWrittenBy(operation, deletes: (all.Deletes & (1 << index)) != 0);
        }

        return all.Operations.IsEmpty ? etag : kept.ToETag();
    }
}
