using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.States;

/// <summary>The grains that were erased, so that imports leave them out (docs/safety/data.md#erased-keys).</summary>
/// <remarks>
/// A key may itself be personal data, so only a salted hash of it is kept. Each erasure leaves one record in every
/// provider, under the reserved grain type that listings skip. The record's key has the salt, the length of the prefix
/// or 0 for one grain, and the hash. A provider's records share their salt, so a grain is looked up with one hash for
/// each length that occurs.
/// </remarks>
internal sealed class ErasedKeys
{
    private const string StateName = "erased";
    private const int HashBytes = 16;
    private const int PageBytes = 64 << 10;

    private static readonly StateRange Range = new(FamilyMetadata.Type, "erased/"u8.ToArray());

    private readonly Dictionary<(Guid Salt, int Length), HashSet<Guid>> _hashes = [];

    // By slot; null until the groups have fences.
    private ulong[]? _fences;

    public static ErasedKeys None { get; } = new();

    /// <summary>Whether a record is one of these.</summary>
    public static bool IsRecord(KeyedRecord item) => Range.Contains(item.Key.Span);

    /// <summary>Such a record as a backup has it.</summary>
    public static RaftStateRecord ToBackup(KeyedRecord item)
    {
        RecordKey.TryParse(item.Key.Span, out var grain, out var name);
        return new(grain, name, serializerId: default, item.Record.Payload);
    }

    public static async Task<ErasedKeys> ReadAsync(GroupRouter router, CancellationToken cancellationToken)
    {
        var erased = new ErasedKeys();
        var owners = await router.OwnersAsync(cancellationToken);
        if (HasFences(owners))
        {
            erased._fences = await ErasureFence.ReadAsync(owners, cancellationToken);
        }

        await foreach (var (salt, length, hash) in await ListAsync(router, cancellationToken))
        {
            erased._hashes.TryAdd((salt, length), []);
            erased._hashes[(salt, length)].Add(hash);
        }

        return erased;
    }

    /// <summary>Records an erasure, after which no import writes its grains. It may be repeated.</summary>
    /// <param name="router">The provider's groups.</param>
    /// <param name="type">The type of the one grain; null for all grains whose keys have a prefix.</param>
    /// <param name="key">That grain's key, or the prefix.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static async Task AddAsync(
        GroupRouter router,
        GrainType? type,
        byte[] key,
        CancellationToken cancellationToken
    )
    {
        var salt = await (await ListAsync(router, cancellationToken))
            .Select(static one => (Guid?)one.Salt)
            .FirstOrDefaultAsync(cancellationToken)
            ?? Platform.Current.NewGuid();
        var hash = HashOf(salt, type.GetValueOrDefault().AsSpan(), key);
        var name = FormattableString.Invariant($"{StateName}/{salt:N}/{(type is null ? key.Length : 0)}/{hash:N}");
        var id = new RaftStateId(GrainId.Create(FamilyMetadata.Type, name), StateName);
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        var command = GrainCommand.Write(location, OperationIds.Next(), WritePrecondition.Absent, new byte[] { 1 });
        var answer = await router.ProposeAsync(location, command, cancellationToken);
        answer.Require(answer.Result is GrainResult.Written or GrainResult.Conflict, id, location);
        var owners = await router.OwnersAsync(cancellationToken);
        if (HasFences(owners))
        {
            await ErasureFence.RaiseAsync(owners, cancellationToken);
        }
    }

    /// <summary>What a write must name if it was checked against these keys; null for nothing.</summary>
    public ulong? FenceOf(StateLocation location) => _fences?[location.Slot];

    public bool Contains(GrainId grain)
    {
        var key = grain.Key.AsSpan();
        foreach (var ((salt, length), hashes) in _hashes)
        {
            if (
                length <= key.Length
                && hashes.Contains(
                    length == 0 ? HashOf(salt, grain.Type.AsSpan(), key) : HashOf(salt, [], key[..length])
                )
            )
            {
                return true;
            }
        }

        return false;
    }

    private static bool HasFences(SlotOwners owners) =>
        owners.Family.Catalog.FeatureLevel >= FeatureLevels.ErasureFences;

    private static Guid HashOf(Guid salt, ReadOnlySpan<byte> type, ReadOnlySpan<byte> key)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, type.Length);
        return new(SHA256.HashData([.. salt.ToByteArray(), .. length, .. type, .. key]).AsSpan(0, HashBytes));
    }

    private static async Task<IAsyncEnumerable<(Guid Salt, int Length, Guid Hash)>> ListAsync(
        GroupRouter router,
        CancellationToken cancellationToken
    ) =>
        Range
            .ReadAsync(
                await router.OwnersAsync(cancellationToken),
                PageBytes,
                RaftReadOptions.Linearizable,
                cancellationToken
            )
            .Select(static found => $"{ToBackup(found.Item).GrainId.Key}".Split('/'))
            .Select(static parts =>
                (Guid.Parse(parts[1]), int.Parse(parts[2], CultureInfo.InvariantCulture), Guid.Parse(parts[3]))
            );
}
