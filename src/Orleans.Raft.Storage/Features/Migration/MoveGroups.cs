using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What a group has of one state during a move, as of one moment; see <see cref="MoveRows"/>.</summary>
internal sealed record MovedRecord(
    StateLocation Location,
    MoveGate Gate,
    GrainRecord? Record,
    ExpectedVersion PendingVersion,
    MirroredVersion? Mirrored,
    bool IsUnlisted
)
{
    public bool IsPending => PendingVersion.Kind is not ExpectedVersionKind.None;

    /// <summary>What the other storage must have.</summary>
    public ExpectedVersion Expected => IsPending ? PendingVersion : ExpectedVersion.Of(Gate, Record, Mirrored);
}

/// <summary>Sends the messages of a move to the provider's groups, and follows their splits.</summary>
internal sealed class MoveGroups(GroupRouter router)
{
    private const int ParallelGroups = 128;

    public static MoveGate GateOf(MoveState moveState, MoveStage stage) =>
        new(stage, (ulong)moveState.GateEpoch, (ulong)moveState.FirstEpoch) { IsWatched = moveState.IsWatched };

    public static IEnumerable<RaftStateId> StatesIn(MoveAnswer page) =>
        page
            .Parts.Skip(1)
            .Select(static key =>
                RecordKey.TryParse(key.Span, out var grain, out var name)
                    ? new RaftStateId(grain, name)
                    : throw new RaftException($"The key {Convert.ToHexString(key.Span)} is not in a known format.")
            );

    /// <summary>Reads a state's rows, linearizably.</summary>
    public async Task<MovedRecord> ReadAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        var query = new MoveMessage(MoveMessageKind.Read, location.Slot, default, location.Key);
        return RecordOf(location, await SendAsync(query, cancellationToken));
    }

    /// <summary>Reads a state's rows from a replica that may lag; null if that does not own the state's slot.</summary>
    public async Task<MovedRecord?> PeekAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        var query = new MoveMessage(MoveMessageKind.Read, location.Slot, default, location.Key).Encode();
        var answer = MoveAnswer.Decode(
            location.Group.Id,
            await location.Group.ReadAsync(query, RaftReadOptions.Local, cancellationToken)
        );
        return answer.Result is GrainResult.NotOwned ? null : RecordOf(location, answer);
    }

    /// <summary>Replaces the expected version that a state was found with. False if that has changed.</summary>
    public async Task<bool> TryMarkAsync(MovedRecord found, ExpectedVersion next, CancellationToken cancellationToken)
    {
        byte[] body = [.. found.PendingVersion.Encode(), .. next.Encode(), .. found.Location.Key];
        var answer = await SendAsync(
            new(MoveMessageKind.SetExpected, found.Location.Slot, found.Gate, body),
            cancellationToken
        );
        return answer.Result is GrainResult.Written;
    }

    /// <summary>Lets the mirror write a state over whatever the other storage has.</summary>
    /// <exception cref="RaftUnavailableException">The state or the gate has changed.</exception>
    public async Task OverwriteAsync(MovedRecord found, CancellationToken cancellationToken)
    {
        // Without expected versions, the smallest unit is the page of a sweep that begins at the state.
        var page = new MoveMessage(
            MoveMessageKind.Sweep,
            found.Location.Slot,
            found.Gate,
            RecordRow.KeyOf(found.Location.Key)
        );
        var isDone =
            found.Gate.Stage is MoveStage.Copying or MoveStage.Mirroring
            && (
                found.Gate.IsWatched
                    ? await TryMarkAsync(found, ExpectedVersion.Any, cancellationToken)
                    : (await SendAsync(page, cancellationToken)).Result is GrainResult.Written
            );
        if (!isDone)
        {
            throw new RaftUnavailableException("The state or the phase of the move has changed meanwhile. Try again.");
        }
    }

    /// <summary>Gives all groups a gate.</summary>
    /// <exception cref="RaftException">A group has a later one.</exception>
    public Task SetAsync(MoveGate gate, CancellationToken cancellationToken) =>
        WalkAtOnceAsync(new(MoveMessageKind.Set, 0, gate, default), static _ => true, cancellationToken);

    /// <summary>Lets all groups do what a gate's stage requires with the rows of some tables.</summary>
    /// <exception cref="RaftException">A group has another gate.</exception>
    public async Task SweepAsync(MoveGate gate, byte[] tables, CancellationToken cancellationToken)
    {
        foreach (var table in tables)
        {
            await WalkAsync(new(MoveMessageKind.Sweep, 0, gate, (byte[])[table]), SlotMap.All, cancellationToken)
                .CountAsync(cancellationToken);
        }
    }

    /// <summary>The states that have a row in a table. During a split, some may come twice.</summary>
    public IAsyncEnumerable<RaftStateId> ListAsync(byte table, CancellationToken cancellationToken) =>
        WalkAsync(new(MoveMessageKind.Keys, 0, default, (byte[])[table]), SlotMap.All, cancellationToken)
            .SelectMany(StatesIn);

    /// <summary>Counts the rows of a table, up to a limit.</summary>
    public Task<int> CountAsync(byte table, int most, CancellationToken cancellationToken) =>
        CountAsync(table, most, onPage: null, cancellationToken);

    /// <summary>The same, for a caller that also looks at the pages, of which several may come at once.</summary>
    public async Task<int> CountAsync(
        byte table,
        int most,
        Action<MoveAnswer>? onPage,
        CancellationToken cancellationToken
    )
    {
        var count = 0;
        await WalkAtOnceAsync(
            new(MoveMessageKind.Keys, 0, default, (byte[])[table]),
            page =>
            {
                onPage?.Invoke(page);
                return Interlocked.Add(ref count, page.Parts.Count - 1) < most;
            },
            cancellationToken
        );
        return Math.Min(count, most);
    }

    /// <summary>Sends a message to the group that owns its slot.</summary>
    public async Task<MoveAnswer> SendAsync(MoveMessage message, CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var bytes = message.Encode();
        for (SlotOwnerWait? wait = null; ; )
        {
            var group = owners[message.Slot];
            var answer = MoveAnswer.Decode(
                group.Id,
                message.Kind is MoveMessageKind.Read or MoveMessageKind.Keys
                    ? await group.ReadAsync(bytes, RaftReadOptions.Linearizable, cancellationToken)
                    : await group.ProposeAsync(bytes, cancellationToken)
            );
            if (answer.Result is not GrainResult.NotOwned)
            {
                return answer;
            }

            await owners.FollowAsync(group.Id, message.Slot, wait ??= owners.BeginWait(), cancellationToken);
        }
    }

    private static MovedRecord RecordOf(StateLocation location, MoveAnswer answer)
    {
        var record = answer.Parts[0];
        var pending = answer.Parts[1];
        var mirrored = answer.Parts[2];
        var unlisted = answer.Parts[3];
        return new(
            location,
            answer.Gate,
            record.IsEmpty ? null : RecordRow.Decode(record.ToArray()),
            ExpectedVersion.Decode(pending),
            mirrored.IsEmpty ? null : MirroredVersion.Decode(mirrored),
            !unlisted.IsEmpty
        );
    }

    // Calls wait during a switch, which must therefore not take a round trip for each group.
    private async Task WalkAtOnceAsync(
        MoveMessage first,
        Func<MoveAnswer, bool> wantsMore,
        CancellationToken cancellationToken
    )
    {
        foreach (var parts in (await router.OwnersAsync(cancellationToken)).PartsOf(SlotMap.All).Chunk(ParallelGroups))
        {
            await Task.WhenAll(
                parts.Select(async part =>
                    await WalkAsync(first, part.Slots, cancellationToken).AllAsync(wantsMore, cancellationToken)
                )
            );
        }
    }

    // A group's slots only shrink, so all its pages have covered those that its last answer names.
    private async IAsyncEnumerable<MoveAnswer> WalkAsync(
        MoveMessage first,
        SlotRange slots,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (var message = first with { Slot = slots.First }; message.Slot <= slots.Last; )
        {
            var answer = await SendAsync(message, cancellationToken);
            yield return answer.Result is not GrainResult.Moved
                ? answer
                : throw new RaftException("The move has entered another phase meanwhile.");
            message = answer.Next.IsEmpty
                ? first with
                {
                    Slot = (ushort)(answer.LastSlot + 1),
                }
                : message with
                {
                    Body = answer.Next,
                };
        }
    }
}
