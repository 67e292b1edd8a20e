using System.Runtime.CompilerServices;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Recovers from a write or clear that is <b>in doubt</b>: it was proposed, and no result came. It may have been applied,
/// and it may still be applied later (docs/safety/states.md#unknown-outcome).
/// </summary>
/// <remarks>
/// <para>
/// Each command has a unique operation id, which the group stores in the record. When a command falls into doubt, its id
/// is added to the state's ETag. The next write then expects "the old version, or what that operation wrote", so it
/// succeeds in both cases, and still fails if another writer has come between. Once it has been applied, the command in
/// doubt no longer matches. The ETag carries all of this, so it migrates with the grain.
/// </para>
/// <para>
/// A read usually just keeps those ids in the ETag. But Orleans' transactions put the earlier ETag back, and take the next
/// read as the outcome: they may report that the write did not happen. And a grain that reads gives up its attachments.
/// Such a read <b>resolves</b> the doubt: it writes the record again under a new version, to which the command in doubt
/// can no longer apply. This class remembers the state objects in doubt, to recognize these reads.
/// </para>
/// </remarks>
internal sealed class InDoubtWrites(GroupRouter router)
{
    private static readonly object Resolving = new();

    // The state objects whose last command is in doubt, and that were not read since. The value is Resolving if a read
    // has begun to resolve the doubt, and has not ended.
    private readonly ConditionalWeakTable<object, object> _states = [];

    // The fence that the first of a state's commands in doubt with staged data has named (docs/safety/states.md#purges).
    private readonly ConditionalWeakTable<object, StrongBox<ulong>> _fences = [];

    /// <summary>A command is in doubt. Widens the state's ETag, or the grain would conflict with its own write.</summary>
    public void OnUnknown<T>(in GrainCommand command, IGrainState<T> state, IAttachment? attachment)
    {
        if (attachment is { FollowsInDoubt: false })
        {
            _fences.AddOrUpdate(state, new(command.Fence));
        }

        attachment?.OnUnknown(command.Operation);
        Add(state);

        // The record of a clear may be purged. If it has had staged data, only that record allows a further write.
        var deletes = command.Kind is not GrainCommandKind.Write && attachment is not { HasStagedData: true };
        state.ETag = command.Precondition.OrWrittenBy(command.Operation, deletes).ToETag();
    }

    /// <summary>Records that a state object's last command is in doubt.</summary>
    public void Add(object state) => _states.AddOrUpdate(state, state);

    /// <summary>A later command or a read has shown what is stored.</summary>
    public void Remove(object state) => _states.Remove(state);

    /// <summary>The fence that a retry of staged data must name.</summary>
    public ulong FenceOf(object state) => _fences.TryGetValue(state, out var fence) ? fence.Value : 0;

    /// <summary>Whether a read with this ETag must call <see cref="ResolveAsync"/>.</summary>
    public bool MustResolve(object state, in WritePrecondition etag, IStagedAttachments? staged) =>
        staged is { FollowsInDoubt: true }
        || (_states.TryGetValue(state, out var doubt) && (etag.Operations.IsEmpty || doubt == Resolving));

    /// <summary>Writes the record that a read has found again, and returns what is then stored.</summary>
    public async Task<GrainRecord?> ResolveAsync<T>(
        RaftStateId id,
        StateLocation location,
        IGrainState<T> state,
        GrainRecord? found,
        IStagedAttachments? staged,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var command = GroupRouter.RewriteOf(location, found);
            GrainAnswer answer;
            try
            {
                answer = await router.ProposeAsync(location, command, cancellationToken);
            }
            catch (Exception exception) when (exception is not (RaftBusyException or RaftUnavailableException))
            {
                Accept(command.Operation);
                throw;
            }

            if (answer is { Result: GrainResult.Written or GrainResult.Cleared, Record: { } resolved })
            {
                Accept(command.Operation);
                return resolved with { Checksum = command.Checksum, Payload = command.Payload };
            }

            answer.Require(answer.Result is GrainResult.Conflict, id, location);
            found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        }

        // If the read fails from here on, the grain may write again. That write accepts the copy if it accepts the original.
        void Accept(OperationId copy)
        {
            if (found is null && staged is { FollowsInDoubt: true } && FenceOf(state) != router.Fences.Of(location))
            {
                return;
            }

            var known = WritePrecondition.Parse(state.ETag);
            if (known.Holds(found))
            {
                state.ETag = known.OrWrittenBy(copy, deletes: false).ToETag();
                _states.AddOrUpdate(state, Resolving);
                staged?.OnRewritten(copy, found?.Operation);
            }
        }
    }
}
