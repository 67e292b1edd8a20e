using System.Collections.Immutable;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>
/// Decides when the states of one provider are overdue, and deletes them (docs/safety/expiry.md#expiry).
/// </summary>
/// <remarks>
/// An expiry is an index on one time: that of the last write, or one that a selector takes from the state. A state's
/// deadline is that time plus the span that this silo declares. Replicas know nothing of deadlines. An overdue state is
/// removed by an ordinary deletion of the version that was found overdue, so a concurrent write wins. The
/// <see cref="ExpirySweeper"/> proposes it for inactive grains, and a grain's first read for its own state.
/// </remarks>
internal sealed class StateExpiry(
    LocalIndexes indexes,
    GroupRouter router,
    StateRecords records,
    ProviderOutbox outbox,
    ExpiryServices services
) : IFirstReadFilter
{
    public string Provider => outbox.Name;

    public ImmutableArray<LocalIndex> All { get; } =
    [.. indexes.All.Where(static one => one.Declared.Lifetime is not null)];

    /// <summary>The expiry of a state; null if it has none.</summary>
    public LocalIndex? Find(GrainType grainType, string stateName)
    {
        foreach (var index in indexes.Of(grainType, stateName) ?? [])
        {
            if (index.Declared.Lifetime is not null)
            {
                return index;
            }
        }

        return null;
    }

    /// <summary>
    /// Deletes the record of a grain that activates if it is overdue. An active grain keeps its state.
    /// </summary>
    /// <exception cref="RaftException">It may be overdue, and could not be deleted.</exception>
    /// <exception cref="OutcomeUnknownException">It is overdue, and may have been deleted.</exception>
    public async ValueTask<GrainRecord?> FilterAsync(
        RaftStateId id,
        StateLocation location,
        GrainRecord? found,
        CancellationToken cancellationToken
    )
    {
        if (Find(id.GrainId.Type, id.StateName) is not { } expiry)
        {
            return found;
        }

        while (found is { Exists: true } record && await IsOverdueAsync(expiry, location, record, cancellationToken))
        {
            if (await TryDeleteAsync(expiry, id.GrainId, record.Version, cancellationToken))
            {
                services.Metrics.OnDeleted(Provider, expiry, ExpiryMetrics.ByRead);
                return null;
            }

            found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
            if (found?.Version == record.Version)
            {
                break;
            }
        }

        return found;
    }

    /// <summary>
    /// The deadline that this silo's selector gives a record; null if it has none, or the selector fails.
    /// </summary>
    public async ValueTask<DateTimeOffset?> SelectDeadlineAsync(
        LocalIndex expiry,
        RaftGroupId group,
        KeyedRecord record,
        CancellationToken cancellationToken
    )
    {
        var state = await records.ToRecordAsync(group, record, RaftReadOptions.Linearizable, cancellationToken);
        try
        {
            return expiry.Declared.IndexKeysOf(state!) is [var indexKey] ? DeadlineOf(expiry, indexKey) : null;
        }
        catch (RaftException)
        {
            // The state is kept. The builder and the verification of the index report it, and so does its next write.
            return null;
        }
    }

    /// <summary>
    /// Deletes one version of a state, with an event for the change feed. False if it is gone or changed, or if a
    /// transaction needs its record.
    /// </summary>
    public async Task<bool> TryDeleteAsync(
        LocalIndex expiry,
        GrainId grain,
        RecordVersion version,
        CancellationToken cancellationToken
    )
    {
        if (
            expiry.Declared.Wrapper is { IsTransactional: true } wrapper
            && await records.ReadAsync(new(grain, expiry.Declared.StateName), cancellationToken) is { } stored
            && !wrapper.IsSettled(expiry.Declared.StateOf(stored)!)
        )
        {
            return false;
        }

        var location = await router.LocateAsync(grain, expiry.Declared.StateName, cancellationToken);
        var expectation = WritePrecondition.Exactly(version);
        var command = new GrainCommand(GrainCommandKind.Delete, location, OperationIds.Next(), expectation);
        var events = outbox.BeginWrite(grain, expiry.Declared.StateName, taken: null);
        if (events is not null)
        {
            await events.PrepareAsync(command, cancellationToken);
        }

        var answer = await router.ProposeAsync(
            location,
            events?.Encode(command) ?? command.Encode(),
            cancellationToken
        );
        return answer.Result switch
        {
            GrainResult.Cleared => true,
            GrainResult.Conflict => false,
            GrainResult.OutboxFull => throw events!.Full(location.Group.Id),
            _ => throw new RaftException(
                $"Group {location.Group.Id} answered {answer.Result} to the deletion of an expired state. Do all silos "
                    + "run the same release?"
            ),
        };
    }

    /// <summary>Pauses expiry, because the states of a backup may all be overdue.</summary>
    public async Task PauseForRestoreAsync(CancellationToken cancellationToken)
    {
        // Waits until a silo that has just started is in its cluster.
        await router.OwnersAsync(cancellationToken);
        await (
            services.Pause?.PauseAsync($"a backup of '{Provider}' was restored", cancellationToken)
            ?? Task.CompletedTask
        );
    }

    private static DateTimeOffset DeadlineOf(LocalIndex expiry, ReadOnlySpan<byte> indexKey) =>
        ClockBounds.Add(IndexKey.ToInstant(indexKey), expiry.Declared.Lifetime!.Value);

    private async ValueTask<bool> IsOverdueAsync(
        LocalIndex expiry,
        StateLocation location,
        GrainRecord record,
        CancellationToken cancellationToken
    )
    {
        // The stored index key spares most reads a second deserialization. Only the selector can say that a state is
        // overdue.
        if (StateIndexKeys.Find(record.IndexKeys, expiry.Id) is { IsPending: false } indexKeys)
        {
            var only = indexKeys.GetEnumerator();
            if (
                !only.MoveNext() || !await HasPassedAsync(DeadlineOf(expiry, only.Current.Span[1..]), cancellationToken)
            )
            {
                return false;
            }

            if (expiry.Declared.CountsFromLastWrite)
            {
                return true;
            }
        }

        return !expiry.Declared.CountsFromLastWrite
            && await SelectDeadlineAsync(expiry, location.Group.Id, new(location.Key, record), cancellationToken)
                is { } deadline
            && await HasPassedAsync(deadline, cancellationToken);
    }

    // Whether a deadline has passed, and may be acted on.
    private async ValueTask<bool> HasPassedAsync(DateTimeOffset deadline, CancellationToken cancellationToken)
    {
        var hasPassed = await services.Clock.HasPassedAsync(deadline, cancellationToken);
        if (
            !(hasPassed ?? deadline <= services.Time.GetUtcNow())
            || (services.Pause is { } pause && !await pause.AllowsDeletionAsync(cancellationToken))
        )
        {
            return false;
        }

        // This silo's clock may neither delete the state alone, nor may the grain get a state that has expired.
        return hasPassed
            ?? throw new RaftUnavailableException(
                $"A state in '{Provider}' has expired by this silo's clock, and too few other silos answer to "
                    + "confirm the "
                    + "time. Try again when most silos are running."
            );
    }
}

/// <summary>What the providers of a silo share for expiry.</summary>
/// <param name="Clock">The cluster's clock.</param>
/// <param name="Time">This silo's clock.</param>
/// <param name="Metrics">Counts the deletions.</param>
/// <param name="Pause">Null for groups that the application supplies, which belong to no cluster.</param>
internal sealed record ExpiryServices(ClusterClock Clock, TimeProvider Time, ExpiryMetrics Metrics, ExpiryPause? Pause);
