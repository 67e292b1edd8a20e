using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Reserves the values of imported and restored states (docs/safety/unique.md#restored-values). An import is refused
/// like a grain's write. A restore must store what the backup has, so it sends such a state <b>unchecked</b>. The index
/// then no longer counts as unique, until its build has looked at that group's states again.
/// </summary>
internal sealed class UniqueImports(UniqueWrites writes, ReservationGroups groups, StateSerializers serializers)
{
    /// <summary>Whether a state has a unique index, so that an import must write it through this class.</summary>
    public bool Covers(RaftStateRecord record) => writes.Covers(IdOf(record));

    /// <summary>Sends the write of an import, and adds the index keys of the unique indexes if it lacks them.</summary>
    /// <exception cref="RaftException">It was not applied.</exception>
    public Task<GrainAnswer> ImportAsync(
        RaftStateRecord record,
        GrainCommand command,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    )
    {
        if (!Covers(record))
        {
            return send(command);
        }

        var typed = new RaftStateRecord(
            record.GrainId,
            record.StateName,
            record.SerializerId,
            record.Payload,
            "",
            serializers
        );
        var lacking = Array.FindAll(writes.IndexesOf(IdOf(record)), one =>
            StateIndexKeys.Find(command.IndexKeys, one.Id) is null
        );
        var computed = LocalIndexes.IndexKeysOf(lacking, record.GrainId, typed);
        command = command with { IndexKeys = (byte[])[.. command.IndexKeys.Span, .. computed.Span] };
        return SendAsync(record, command, searches: true, send, cancellationToken);
    }

    /// <summary>Sends the write of a restore, which has all the index keys that this silo can compute.</summary>
    /// <exception cref="RaftException">It was not applied.</exception>
    public async Task<GrainAnswer> RestoreAsync(
        RaftStateRecord record,
        GrainCommand command,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    )
    {
        GrainAnswer? answer;
        try
        {
            answer = await (
                Covers(record) ? SendAsync(record, command, searches: false, send, cancellationToken) : send(command)
            );
        }
        catch (RaftDuplicateValueException)
        {
            answer = null;
        }

        return answer is { Result: not GrainResult.Undeclared } decided
            ? decided
            : await send(command with { Reserved = ReservedPart.Unchecked.Encode() });
    }

    /// <summary>Reserves the values of many writes of a restore at once, and adds their parts to them.</summary>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async Task ReserveAllAsync(
        IList<(RaftStateRecord Record, GrainCommand Command)> states,
        CancellationToken cancellationToken
    )
    {
        var places = Enumerable.Range(0, states.Count).Where(at => Covers(states[at].Record)).ToList();
        if (places.Count == 0)
        {
            return;
        }

        var stamp = writes.NextStamp();
        var values = places.ToDictionary(
            static at => at,
            at => writes.ValuesOf(IdOf(states[at].Record), states[at].Command, held: default, stamp)
        );
        var wanted =
            from at in places
            from one in values[at]
            from value in one.Wanted
            group (At: at, Value: value) by one.Index;
        var refused = new HashSet<int>();
        foreach (var own in wanted)
        {
            var replies = await new Contest(groups, cancellationToken).ReserveAsync(
                own.Key.Stored,
                [.. own.Select(static one => one.Value)]
            );
            refused.UnionWith(own.Where((_, at) => replies[at].Kind is Result.Held).Select(static one => one.At));
        }

        foreach (var at in places)
        {
            var part = refused.Contains(at) ? ReservedPart.Unchecked.Encode() : UniqueValues.PartOf(values[at], stamp);
            states[at] = (states[at].Record, states[at].Command with { Reserved = part });
        }
    }

    private static RaftStateId IdOf(RaftStateRecord record) => new(record.GrainId, record.StateName);

    // A state that exists is usually kept, whatever its values are. So a duplicate counts only if the group, which
    // compares the ETag first, asks for the reservations.
    private async Task<GrainAnswer> SendAsync(
        RaftStateRecord record,
        GrainCommand command,
        bool searches,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await writes.SendAsync(IdOf(record), command, held: default, searches, send, cancellationToken);
        }
        catch (RaftDuplicateValueException)
        {
            return await writes.SendAsync(IdOf(record), command, command.IndexKeys, searches, send, cancellationToken);
        }
    }
}
