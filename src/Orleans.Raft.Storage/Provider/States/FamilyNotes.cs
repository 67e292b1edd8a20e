using System.Buffers.Binary;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The serializer marks on which all silos must agree; the first write of each note decides it. Notes are stored as
/// ordinary states, so that every release preserves them, under a reserved grain type that listings and exports skip.
/// </summary>
internal sealed class FamilyNotes(GroupRouter router)
{
    private static readonly GrainType Type = GrainType.Create("orleans-raft-serializer");

    /// <summary>Names the serializer for writes if the options name none; one note per provider.</summary>
    private const string Chosen = "chosen";

    /// <summary>Names the serializer that wrote a group's unmarked states; one note in each group.</summary>
    private const string Unmarked = "unmarked";

    /// <summary>Whether a state is such a note.</summary>
    public static bool IsNote(GrainId grain) => grain.Type == Type;

    /// <summary>Returns the serializer for writes, and decides it if no silo has done so yet.</summary>
    /// <param name="preferred">Chosen if the provider has no states, or if it wrote the first state of any group.
    /// Otherwise the provider keeps the serializer of its existing states.</param>
    /// <param name="markOf">Determines the mark of an unmarked payload.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<SerializerMark> ChooseAsync(
        SerializerMark preferred,
        Func<ReadOnlyMemory<byte>, SerializerMark> markOf,
        CancellationToken cancellationToken
    )
    {
        var grain = GrainId.Create(Type, IdSpan.Create(Chosen));
        var location = await router.LocateAsync(grain, Chosen, cancellationToken);
        if (await ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken) is { } chosen)
        {
            return chosen;
        }

        var marks = (await FindStatesAsync(router, cancellationToken))
            .Select(state => state.Serializer is { IsNone: false } mark ? mark : markOf(state.Payload))
            .ToArray();
        var choice = marks.Length == 0 || marks.Contains(preferred) ? preferred : marks[0];
        return await DecideAsync(location, choice, cancellationToken);
    }

    /// <summary>Which serializer wrote the unmarked states of a state's group; null if that was never noted.</summary>
    public Task<SerializerMark?> FindUnmarkedAsync(
        StateLocation state,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => ReadAsync(state with { Key = UnmarkedKey }, options, cancellationToken);

    /// <summary>Notes which serializer wrote the unmarked states of a state's group.</summary>
    public Task NoteUnmarkedAsync(StateLocation state, SerializerMark serializer) =>
        DecideAsync(state with { Key = UnmarkedKey }, serializer, CancellationToken.None);

    /// <summary>The key of that note, which is the same in every group, whatever its slots.</summary>
    public static byte[] UnmarkedKey { get; } =
        RecordKey.Create(GrainId.Create(Type, IdSpan.Create(Unmarked)), Unmarked);

    private async Task<SerializerMark?> ReadAsync(
        StateLocation place,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) =>
        await router.ReadAsync(place, options, cancellationToken) is { Exists: true } record
            ? MarkOf(place.Group.Id, record)
            : null;

    private async Task<SerializerMark> DecideAsync(
        StateLocation place,
        SerializerMark mark,
        CancellationToken cancellationToken
    )
    {
        var payload = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(payload, mark.Value);
        var command = GrainCommand.Write(place, OperationIds.Next(), Expectation.Absent, payload);
        var answer = await router.ProposeAsync(place, command, cancellationToken);
        return answer.Verdict is GrainVerdict.Written
            ? mark
            : await ReadAsync(place, RaftReadOptions.Linearizable, cancellationToken)
                ?? throw new RaftException(
                    $"Group {place.Group.Id} answered {answer.Verdict} to the note of a serializer."
                );
    }

    /// <summary>The first state that is no note of each group that has one.</summary>
    public static async Task<GrainRecord[]> FindStatesAsync(GroupRouter router, CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var listing = GrainPage.ListingOf(owners, pageBytes: 1, RaftReadOptions.Linearizable);
        var firsts = owners
            .PartsOf(SlotMap.All)
            .Select(async part =>
                await listing
                    .ReadAsync(part.Slots, default, cancellationToken)
                    .Where(static found => !IsNote(found.Item.Key))
                    .Select(static found => (GrainRecord?)found.Item.Record)
                    .FirstOrDefaultAsync(cancellationToken)
            );
        return [.. (await Task.WhenAll(firsts)).OfType<GrainRecord>()];
    }

    private static bool IsNote(ReadOnlyMemory<byte> key) =>
        RecordKey.TryParse(key.Span, out var grain, out _) && IsNote(grain);

    private static SerializerMark MarkOf(RaftGroupId group, in GrainRecord record) =>
        record.Payload.Length == sizeof(uint)
            ? new SerializerMark(BinaryPrimitives.ReadUInt32LittleEndian(record.Payload.Span))
            : throw new RaftException(
                $"Group {group}: the note of a serializer has {record.Payload.Length} bytes instead of {sizeof(uint)}. "
                    + "Upgrade this silo."
            );
}
