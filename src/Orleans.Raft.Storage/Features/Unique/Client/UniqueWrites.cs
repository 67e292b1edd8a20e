using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Reserves the new values of a write, and then sends it. <see cref="UniqueRows"/> explains the protocol.
/// </summary>
/// <remarks>
/// Only the state's group knows which values are new. The writer assumes what the state object was last read or written
/// with, so a write that keeps its values costs nothing more. If that is wrong, the group refuses the write, and the
/// writer reads the record.
/// </remarks>
internal sealed class UniqueWrites(
    ReservationGroups groups,
    LocalIndexes indexes,
    GroupRouter router,
    HolderSearch search
) : IWriteCoordinator
{
    private static readonly TimeSpan SettleLimit = TimeSpan.FromSeconds(2);

    private readonly Dictionary<(GrainType, string), LocalIndex[]> _byState = indexes
        .All.Where(static index => index.Stored.IsUnique)
        .GroupBy(static index => (index.Declared.GrainType, index.Declared.StateName))
        .ToDictionary(static state => state.Key, static state => state.ToArray());

    // The index keys that a state object was last read or written with.
    private readonly ConditionalWeakTable<object, StrongBox<ReadOnlyMemory<byte>>> _held = [];
    private readonly Lock _lock = new();
    private long _lastStamp;

    /// <summary>The unique indexes on a state.</summary>
    public LocalIndex[] IndexesOf(RaftStateId id) => _byState.GetValueOrDefault((id.GrainId.Type, id.StateName), []);

    /// <inheritdoc/>
    public bool Covers(RaftStateId id) => IndexesOf(id).Length > 0;

    /// <inheritdoc/>
    public void OnRead(RaftStateId id, object state, in GrainRecord? record)
    {
        if (Covers(id))
        {
            // A copy, because the record's bytes have its payload too.
            _held.GetOrCreateValue(state).Value = record?.IndexKeys.ToArray();
        }
    }

    /// <inheritdoc/>
    public async Task<GrainAnswer> SendAsync(
        RaftStateId id,
        object state,
        GrainCommand command,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    )
    {
        // A builder may have given the record its index keys since it was read without them.
        var known = _held.GetOrCreateValue(state);
        ReadOnlyMemory<byte> held = default;
        if (!command.Precondition.AcceptsAbsence)
        {
            var isKnown = Array.TrueForAll(IndexesOf(id), one => HeldIn(known.Value, one) is not null);
            held = isKnown ? known.Value : command.IndexKeys;
        }

        var answer = await SendAsync(id, command, held, searches: true, send, cancellationToken);
        if (answer.Result is GrainResult.Written)
        {
            known.Value = command.IndexKeys;
        }

        return answer;
    }

    /// <summary>Sends a write until its group has an answer other than <see cref="GrainResult.Unreserved"/>.</summary>
    /// <param name="id">The state.</param>
    /// <param name="command">The write, with its index keys.</param>
    /// <param name="held">The index keys that the record is believed to have.</param>
    /// <param name="searches">Whether to look for states that have a value without its reservation.</param>
    /// <param name="send">Proposes the write.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">The write was not applied.</exception>
    public async Task<GrainAnswer> SendAsync(
        RaftStateId id,
        GrainCommand command,
        ReadOnlyMemory<byte> held,
        bool searches,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    )
    {
        var contest = new Contest(groups, cancellationToken);
        for (var fence = 0L; ; )
        {
            var stamp = NextStamp(fence);
            var all = ValuesOf(id, command, held, stamp);
            foreach (var values in all.Where(static one => one.Wanted.Count > 0))
            {
                var replies = await contest.ReserveAsync(values.Index.Stored, values.Wanted);
                if (values.Index.Declared.Wrapper is { IsTransactional: true } && Array.Exists(replies, IsHeld))
                {
                    // A holder may be waiting for this state in the same way. It then keeps its value.
                    var settling = Task.WhenAll(
                        replies.Where(IsHeld).Select(one => SettleAsync(values.Index, one, cancellationToken))
                    );
                    settling.Ignore();
                    if (await settling.CompletesWithinAsync(SettleLimit, groups.Indexes.Budget.Time, cancellationToken))
                    {
                        await settling;
                    }

                    replies = await contest.ReserveAsync(values.Index.Stored, values.Wanted);
                }

                if (await IsDuplicateAsync(id, values, replies, searches, cancellationToken))
                {
                    throw new RaftDuplicateValueException(
                        $"State {id} was not written, because another state has one of its values in the unique index "
                            + $"'{values.Index.Stored.Name}'. Choose another value.",
                        values.Index.Stored.Name
                    );
                }
            }

            var answer = await send(command with { Reserved = UniqueValues.PartOf(all, stamp) });
            if (answer.Result is not GrainResult.Unreserved)
            {
                return answer;
            }

            fence = (long)answer.Fence;
            await contest.PauseAsync(IndexesOf(id)[0].Stored, mayHurry: true);
            if (fence == 0)
            {
                var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
                var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
                held = found?.IndexKeys ?? default;
            }
        }
    }

    /// <summary>What a write must reserve in each index for which it has index keys.</summary>
    public List<UniqueValues> ValuesOf(RaftStateId id, GrainCommand command, ReadOnlyMemory<byte> held, long stamp) =>
        [
            .. IndexesOf(id)
                .Where(index => StateIndexKeys.Find(command.IndexKeys, index.Id) is not null)
                .Select(index => UniqueValues.Of(index, command, HeldIn(held, index) ?? default, stamp)),
        ];

    /// <summary>A stamp above a fence, and above this silo's earlier ones.</summary>
    public long NextStamp(long fence = 0)
    {
        var now = groups.Indexes.Budget.Time.GetUtcNow().UtcTicks;
        lock (_lock)
        {
            return _lastStamp = Math.Max(now, Math.Max(_lastStamp, fence) + 1);
        }
    }

    private static IndexKeyList? HeldIn(ReadOnlyMemory<byte> indexKeys, LocalIndex index) =>
        StateIndexKeys.Find(indexKeys, index.Id) is { IsPending: false } list ? list : null;

    private static bool IsHeld(ReservationReply reply) => reply.Kind is Result.Held;

    // The holder may have given the value up in a transaction that is acknowledged, or taken it in one that has
    // aborted.
    private async Task SettleAsync(LocalIndex index, ReservationReply held, CancellationToken cancellationToken)
    {
        var holder = new RaftStateId(
            IndexGroups.GrainOf(index.Stored, held.Found!.Grain.Span),
            index.Declared.StateName
        );
        if (await groups.Indexes.ReadAsync(holder, cancellationToken) is { } record)
        {
            await groups.Indexes.SettleAsync(index.Declared, record, cancellationToken);
        }
    }

    private async ValueTask<bool> IsDuplicateAsync(
        RaftStateId id,
        UniqueValues values,
        ReservationReply[] replies,
        bool searches,
        CancellationToken cancellationToken
    )
    {
        if (Array.Exists(replies, IsHeld))
        {
            return true;
        }

        if (!searches || Array.TrueForAll(replies, static one => one.IsComplete))
        {
            return false;
        }

        var added = await WithoutStoredAsync(id, values, cancellationToken);
        return added.Wanted.Count > 0 && await search.FindsOtherAsync(added, cancellationToken);
    }

    // A record that the build has not reached has no index keys, so all its values look new. Those that its state has
    // already make no new duplicate, and a write that keeps them need not wait for the build.
    private async Task<UniqueValues> WithoutStoredAsync(
        RaftStateId id,
        UniqueValues values,
        CancellationToken cancellationToken
    )
    {
        if (await groups.Indexes.ReadAsync(id, cancellationToken) is not { } record)
        {
            return values;
        }

        var (stored, _) = values.Index.Evaluate(record);
        var added = values.Wanted.FindAll(one => !stored.Contains([(byte)IndexKeyKind.Value, .. one.Value.Span]));
        return values with { Wanted = added };
    }
}
