using System.Buffers.Binary;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The serializer ids on which all silos must agree; the first write of each row decides it. The rows are stored as
/// ordinary states, so that every release preserves them, under a reserved grain type that listings and exports skip.
/// </summary>
internal sealed class FamilyMetadata(GroupRouter router)
{
    /// <summary>That grain type.</summary>
    public static readonly GrainType Type = GrainType.Create("orleans-raft-serializer");

    /// <summary>Names the serializer for writes if the options name none; one metadata row per provider.</summary>
    private const string Chosen = "chosen";

    /// <summary>Names the serializer that wrote a group's unmarked states; one metadata row in each group.</summary>
    private const string Unmarked = "unmarked";

    /// <summary>The record with the samples of the provider's state classes.</summary>
    public static RaftStateId Samples { get; } = new(GrainId.Create(Type, IdSpan.Create("samples")), "samples");

    /// <summary>Its key.</summary>
    public static byte[] SamplesKey { get; } = RecordKey.Create(Samples.GrainId, Samples.StateName);

    /// <summary>The record with the imports that have not completed.</summary>
    public static RaftStateId Imports { get; } = new(GrainId.Create(Type, IdSpan.Create("imports")), "imports");

    /// <summary>Whether a state is such a metadata row.</summary>
    public static bool IsMetadata(GrainId grain) => grain.Type == Type;

    /// <summary>Returns the serializer for writes, and decides it if no silo has done so yet.</summary>
    /// <param name="preferred">Chosen if the provider has no states, or if it wrote the first state of any group.
    /// Otherwise the provider keeps the serializer of its existing states.</param>
    /// <param name="serializerIdOf">Determines the serializer id of an unmarked payload.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<SerializerId> ChooseAsync(
        SerializerId preferred,
        Func<ReadOnlyMemory<byte>, SerializerId> serializerIdOf,
        CancellationToken cancellationToken
    )
    {
        var (choice, isDecided) = await PredictAsync(
            preferred,
            serializerIdOf,
            RaftReadOptions.Linearizable,
            cancellationToken
        );
        return isDecided
            ? choice
            : await DecideAsync(await LocateChosenAsync(cancellationToken), choice, cancellationToken);
    }

    /// <summary>What <see cref="ChooseAsync"/> would return now, and whether that is decided already.</summary>
    public async Task<(SerializerId Choice, bool IsDecided)> PredictAsync(
        SerializerId preferred,
        Func<ReadOnlyMemory<byte>, SerializerId> serializerIdOf,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        if (await ReadAsync(await LocateChosenAsync(cancellationToken), options, cancellationToken) is { } chosen)
        {
            return (chosen, true);
        }

        var serializerIds = (await FindStatesAsync(router, cancellationToken))
            .Select(state =>
                state.Serializer is { IsNone: false } serializerId ? serializerId : serializerIdOf(state.Payload)
            )
            .ToArray();
        return (serializerIds.Length == 0 || serializerIds.Contains(preferred) ? preferred : serializerIds[0], false);
    }

    /// <summary>
    /// Which serializer wrote the unmarked states of a state's group; null if that was never recorded.
    /// </summary>
    public Task<SerializerId?> FindUnmarkedAsync(
        StateLocation state,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => ReadAsync(state with { Key = UnmarkedKey }, options, cancellationToken);

    /// <summary>Records which serializer wrote the unmarked states of a state's group.</summary>
    public Task RecordUnmarkedAsync(StateLocation state, SerializerId serializer) =>
        DecideAsync(state with { Key = UnmarkedKey }, serializer, CancellationToken.None);

    /// <summary>The key of that metadata row, which is the same in every group, whatever its slots.</summary>
    public static byte[] UnmarkedKey { get; } =
        RecordKey.Create(GrainId.Create(Type, IdSpan.Create(Unmarked)), Unmarked);

    private ValueTask<StateLocation> LocateChosenAsync(CancellationToken cancellationToken) =>
        router.LocateAsync(GrainId.Create(Type, IdSpan.Create(Chosen)), Chosen, cancellationToken);

    private async Task<SerializerId?> ReadAsync(
        StateLocation place,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) =>
        await router.ReadAsync(place, options, cancellationToken) is { Exists: true } record
            ? SerializerIdOf(place.Group.Id, record)
            : null;

    private async Task<SerializerId> DecideAsync(
        StateLocation place,
        SerializerId serializerId,
        CancellationToken cancellationToken
    )
    {
        var payload = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(payload, serializerId.Value);
        var command = GrainCommand.Write(place, OperationIds.Next(), WritePrecondition.Absent, payload);
        var answer = await router.ProposeAsync(place, command, cancellationToken);
        return answer.Result is GrainResult.Written
            ? serializerId
            : await ReadAsync(place, RaftReadOptions.Linearizable, cancellationToken)
                ?? throw new RaftException(
                    $"Group {place.Group.Id} answered {answer.Result} to the metadata row of a serializer."
                );
    }

    /// <summary>The first state that is no metadata row of each group that has one.</summary>
    public static async Task<GrainRecord[]> FindStatesAsync(GroupRouter router, CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, pageBytes: 1, RaftReadOptions.Linearizable);
        var firsts = owners
            .PartsOf(SlotMap.All)
            .Select(async part =>
                await listing
                    .ReadAsync(part.Slots, default, cancellationToken)
                    .Where(static found => !IsMetadata(found.Item.Key))
                    .Select(static found => (GrainRecord?)found.Item.Record)
                    .FirstOrDefaultAsync(cancellationToken)
            );
        return [.. (await Task.WhenAll(firsts)).OfType<GrainRecord>()];
    }

    private static bool IsMetadata(ReadOnlyMemory<byte> key) =>
        RecordKey.TryParse(key.Span, out var grain, out _) && IsMetadata(grain);

    private static SerializerId SerializerIdOf(RaftGroupId group, in GrainRecord record) =>
        record.Payload.Length == sizeof(uint)
            ? new SerializerId(BinaryPrimitives.ReadUInt32LittleEndian(record.Payload.Span))
            : throw new RaftException(
                $"Group {group}: the metadata row of a serializer has {record.Payload.Length} bytes instead "
                    + $"of {sizeof(uint)}. "
                    + "Upgrade this silo."
            );
}
