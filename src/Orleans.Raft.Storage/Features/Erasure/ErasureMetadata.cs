using System.Text.Json.Serialization;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>A stream whose events are erased.</summary>
internal sealed record ErasedStream(string Provider, byte[] Namespace, byte[] Key)
{
    [JsonIgnore]
    public StreamId Id => StreamId.Create(Namespace, Key);
}

/// <summary>What is erased.</summary>
/// <param name="Type">The type of the one grain; null for all grains whose keys have a prefix.</param>
/// <param name="Key">That grain's key, or the prefix.</param>
/// <param name="Streams">The streams that the caller has named.</param>
internal sealed record ErasureTarget(byte[]? Type, byte[] Key, ErasedStream[] Streams)
{
    private static readonly byte[] NoType = "orleans-raft-none"u8.ToArray();

    /// <summary>No grain. Such an erasure removes what a restore has written to the files and then deleted.</summary>
    public static ErasureTarget None { get; } = new(NoType, NoType, []);

    /// <summary>With a prefix: the types that are erased or kept; null to erase all.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ErasedTypes? Types { get; init; }

    [JsonIgnore]
    public GrainType? GrainType => Type is null ? null : new GrainType(Type);

    [JsonIgnore]
    public bool IsNone => Type.AsSpan().SequenceEqual(NoType);

    public bool Covers(GrainId grain) =>
        Type is null
            ? grain.Key.AsSpan().StartsWith(Key) && (Types is null || Types.Covers(grain.Type))
            : grain.Type.AsSpan().SequenceEqual(Type) && grain.Key.AsSpan().SequenceEqual(Key);
}

/// <summary>An erasure as the catalog has it. The names of its members must not change.</summary>
/// <param name="Id">Identifies it.</param>
/// <param name="Target">Null once it has completed.</param>
internal sealed record ErasureJob(Guid Id, ErasureTarget? Target) : MetadataObject
{
    /// <summary>The caller's text for the receipt.</summary>
    public string? Note { get; init; }

    /// <summary>That of its <see cref="ErasureEntry"/>; null before its first attempt.</summary>
    public Guid? Salt { get; init; }

    /// <summary>What it has found; null before its first search.</summary>
    public RaftErasedItems[]? Found { get; init; }

    /// <summary>When all was deleted in the groups. What the application writes afterwards is left alone.</summary>
    public DateTimeOffset? Deleted { get; init; }

    public DateTimeOffset? Completed { get; init; }

    /// <summary>What has ended its last attempt; null if nothing has.</summary>
    public string? Obstacle { get; init; }
}

/// <summary>The erasures that are running, and the latest that have completed, for the callers that wait.</summary>
internal sealed record ErasureMetadata : ClusterMetadata
{
    public IReadOnlyList<ErasureJob> Erasures { get; init; } = [];

    public ErasureJob? Find(Guid id) => Erasures.FirstOrDefault(job => job.Id == id);
}

/// <summary>The metadata store with the erasures.</summary>
internal sealed class ErasureStore(IFeatureHost raft) : MetadataStore<ErasureMetadata>(raft, waitsForRestore: false)
{
    /// <summary>Changes an erasure unless it has completed, and returns it.</summary>
    /// <exception cref="OperationCanceledException">Another silo has completed it.</exception>
    public async Task<ErasureJob> ChangeAsync(
        Guid id,
        Func<ErasureJob, ErasureJob> change,
        CancellationToken cancellationToken
    ) =>
        (
            await ChangeAsync(
                all =>
                    all with
                    {
                        Erasures =
                        [
                            .. all.Erasures.Select(job => job.Id == id && job.Completed is null ? change(job) : job),
                        ],
                    },
                cancellationToken
            )
        ).Metadata.Find(id) ?? throw new OperationCanceledException();
}
