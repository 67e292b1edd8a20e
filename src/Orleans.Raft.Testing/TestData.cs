using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Streams;
using Orleans.Storage;

namespace Orleans.Raft.Testing;

/// <summary>Reads, writes and deletes what a test cluster stores, and waits for its events.</summary>
internal sealed class TestData(TestSilos silos, RaftFaults faults, Waits waits)
{
    private const int Concurrency = 256;

    private IServiceProvider Services => silos.Services;

    /// <summary>Replaces a state's value.</summary>
    public async Task SeedAsync<T>(GrainId grain, T value, string? stateName, string? provider, CancellationToken token)
    {
        var (storage, id, wrapper) = Locate<T>(grain, stateName, provider);
        WriteFaults.ExemptCaller();
        if (wrapper is not null)
        {
            await ReadWrappedAsync(storage, id, wrapper, token);
        }

        await silos.DeactivateAsync(grain, token);
        if (wrapper is not null)
        {
            await wrapper.ReplaceAsync(storage, id, value ?? throw new ArgumentNullException(nameof(value)), token);
            return;
        }

        var stored = new GrainState<T>();
        await storage.ReadStateAsync(id.StateName, grain, stored, token);
        stored.State = value;
        await storage.WriteStateAsync(id.StateName, grain, stored, token);
    }

    /// <summary>A state's committed value; the default if it has none.</summary>
    public async Task<T?> ReadAsync<T>(GrainId grain, string? stateName, string? provider, CancellationToken token)
    {
        var (storage, id, wrapper) = Locate<T>(grain, stateName, provider);
        if (wrapper is not null)
        {
            return (T?)await ReadWrappedAsync(storage, id, wrapper, token);
        }

        var stored = new GrainState<T>();
        await storage.ReadStateAsync(id.StateName, grain, stored, token);
        return stored.RecordExists ? stored.State : default;
    }

    private async Task<object?> ReadWrappedAsync(
        IGrainStorage storage,
        RaftStateId id,
        StoredClass wrapper,
        CancellationToken token
    )
    {
        var stored = await wrapper.ReadAsync(storage, id, token);
        if (stored is not null && wrapper.PreparedOf(stored).Any())
        {
            await Services.GetRequiredService<ITransactionSettler>().SettleAsync(id, token);
            stored = await wrapper.ReadAsync(storage, id, token);
        }

        return stored is null ? null : wrapper.ValueOf(stored);
    }

    // What the caller leaves out comes from the grain's class.
    private (IGrainStorage Storage, RaftStateId Id, StoredClass? Wrapper) Locate<T>(
        GrainId grain,
        string? stateName,
        string? provider
    )
    {
        var grainClass = silos.ClassOf(grain);
        DeclaredStates.Shown[] all = grainClass is null ? [] : [.. DeclaredStates.StatesOf(grainClass).Distinct()];
        if (
            grainClass is not null
            && !all.Any(static one => one.Type == typeof(T))
            && ContentOf(DeclaredStates.EventSourcedClassOf(grainClass, Services)) == typeof(T)
        )
        {
            all =
            [
                .. all,
                new(DeclaredStates.ViewNameOf(grainClass), typeof(T), DeclaredStates.ProviderOfView(grainClass), false),
            ];
        }

        var named = Array.FindAll(all, one =>
            (stateName ?? one.Name) == one.Name && (provider ?? one.Provider) == one.Provider
        );
        (stateName, provider) = Array.FindAll(named, static one => one.Type == typeof(T)) switch
        {
            [var only] => (only.Name, only.Provider!),
            []
                when named is []
                    && grainClass is not null
                    && DeclaredStates.KindOfStored(typeof(T)) is StateKind.Persistent
                    && DeclaredStates.KindOf(grainClass, stateName ?? DeclaredStates.ViewNameOf(grainClass), provider)
                        is not StateKind.Persistent
                            and var kind => throw Refuse(kind),
            [] when named is [] && stateName is not null && provider is not null => (stateName, provider),
            _ => throw new ArgumentException(
                $"The grain {grain} does not declare exactly one such state of the type {typeof(T).Name}. It declares "
                    + $"[{string.Join(", ", all.Select(Describe))}]. "
                    + ""
                    + "Pass the state's name, and also the provider for a state that is not listed."
            ),
        };
        var stored = DeclaredStates.StoredClassOf(grainClass, stateName, provider, Services);
        return Services.GetKeyedService<IGrainStorage>(provider) is { } storage
            ? (storage, new(grain, stateName), stored == typeof(T) ? null : StoredClass.OfAny(stored))
            : throw new ArgumentException($"The silos have no grain storage '{provider}'.", nameof(provider));

        static string Describe(DeclaredStates.Shown one) => $"{one.Type.Name} '{one.Name}' in '{one.Provider}'";

        ArgumentException Refuse(StateKind kind) =>
            new(
                $"The state of {grain} is {kind.Describe()}, and is not stored as a {typeof(T).Name}. Call "
                    + "the grain instead. With LogStorage, you can also use a List of its events."
            );
    }

    // What a test gives and gets for an event-sourced state: the list of its events, or else its view.
    private static Type? ContentOf(Type? stored) =>
        StoredClass.OfAny(stored) is { IsLog: true }
            ? typeof(List<>).MakeGenericType(stored!.GenericTypeArguments)
            : stored?.GenericTypeArguments[0];

    /// <summary>Waits until no event is in an outbox, in a queue or with a handler.</summary>
    public Task DrainAsync(CancellationToken cancellationToken) =>
        waits.UntilAsync(() => FindUndeliveredAsync(cancellationToken), "Events have not drained", cancellationToken);

    /// <summary>Deletes everything. The caller has made the deliveries discard their events.</summary>
    public async Task DeleteAllAsync(CancellationToken cancellationToken)
    {
        // What can call a grain goes first. A grain that deactivates may still call another, or start any of it again.
        await waits.UntilAsync(QuietenAsync, "The grains have not come to rest", cancellationToken);
        foreach (var provider in silos.Providers)
        {
            await DeleteStatesAsync(provider, cancellationToken);
        }

        foreach (var provider in Services.GetServices<StreamQueues>())
        {
            await DeleteEventsAsync(provider, cancellationToken);
        }

        foreach (var journals in Services.GetServices<IJournalList>())
        {
            if (!await journals.TryDeleteAllAsync(cancellationToken))
            {
                throw new NotSupportedException(
                    $"A reset cannot delete the durable jobs in the journal storage '{journals.Name}', "
                        + "because Orleans also "
                        + "keeps them in memory. Add them with UseRaftDurableJobs, or start a new cluster instead."
                );
            }
        }

        async Task<string?> QuietenAsync()
        {
            await silos.Jobs.CancelAllAsync(Services, cancellationToken);
            await DeleteRemindersAsync(cancellationToken);
            await DrainAsync(cancellationToken);
            await silos.Subscriptions.EndAllAsync(Services, cancellationToken);
            return await silos.DeactivateAsync(silos.IsOfApplication, cancellationToken) is [_, ..] active
                ? $"Something keeps calling {string.Join(", ", active.Take(5))}. Stop it before the reset."
                : null;
        }
    }

    // Handlers add to outboxes, and outboxes to queues. If the queues are delivered and unchanged around a moment at
    // which the outboxes are empty, nothing is under way.
    private async Task<string?> FindUndeliveredAsync(CancellationToken cancellationToken)
    {
        if (faults.FindHeld() is { } held)
        {
            throw new InvalidOperationException($"Events cannot drain until the fault '{held}' is released.");
        }

        var queues = new List<(StreamQueues Provider, StreamQueue Queue)>();
        foreach (var provider in Services.GetServices<StreamQueues>())
        {
            queues.AddRange((await provider.FindAsync(cancellationToken)).Select(queue => (provider, queue)));
        }

        var before = await Task.WhenAll(queues.Select(one => ReadHeadAsync(one.Queue, cancellationToken)));
        if (Array.FindIndex(before, static head => head.Lag > 0) is >= 0 and var behind)
        {
            return await DescribeAsync(queues[behind].Provider, queues[behind].Queue, cancellationToken);
        }

        var outboxes = await Task.WhenAll(
            (queues is [] ? [] : silos.Providers).Select(provider => FindInOutboxAsync(provider, cancellationToken))
        );
        var after = await Task.WhenAll(queues.Select(one => ReadHeadAsync(one.Queue, cancellationToken)));
        return outboxes.FirstOrDefault(static found => found is not null)
            ?? (
                before.Zip(after).All(static one => one.First.Next == one.Second.Next)
                    ? null
                    : "New events keep coming."
            );
    }

    private static async Task<QueueHead> ReadHeadAsync(StreamQueue queue, CancellationToken cancellationToken) =>
        QueueHead.Decode(await queue.ReadRowAsync(queue.Keys.Head, cancellationToken));

    private static async Task<string> DescribeAsync(
        StreamQueues provider,
        StreamQueue queue,
        CancellationToken token
    ) =>
        FailureList.Decode(await queue.ReadRowAsync(queue.Keys.Failures, token)).Oldest is [var failure, ..]
            ? failure.Describe(provider, provider.Time.GetUtcNow())
            : $"The queue {queue.Id} has events whose handlers have not ended.";

    private async Task<string?> FindInOutboxAsync(string provider, CancellationToken cancellationToken)
    {
        var groups = Services.GetRequiredService<IRaftGroupFactory>();
        var query = new OutboxMessage(OutboxMessageKind.Lanes).Encode();
        var found = await Task.WhenAll(
            Enumerable
                .Range(0, await groups.CountGroupsAsync(provider, cancellationToken))
                .Select(async index =>
                {
                    var group = groups.GetGroup(provider, index);
                    var answer = await group.ReadAsync(query, RaftReadOptions.Linearizable, cancellationToken);
                    return OutboxPage.Decode(group.Id, answer).Rows.Count > 0;
                })
        );
        return found.Contains(true) ? $"Events wait in an outbox of '{provider}'." : null;
    }

    private async Task DeleteRemindersAsync(CancellationToken cancellationToken)
    {
        foreach (var family in Services.GetServices<IBackupFamily>().OfType<ReminderBackupFamily>())
        {
            if (!await family.IsEmptyAsync(cancellationToken))
            {
                await Services.GetRequiredService<RaftReminderTable>().TestOnlyClearTable(cancellationToken);
                await Task.WhenAll(
                        silos
                            .Running.SelectMany(static silo => silo.ServiceProvider.GetServices<IBackupFamily>())
                            .OfType<ReminderBackupFamily>()
                            .Select(static one => one.RefreshAsync())
                    )
                    .WaitAsync(waits.Limit, Waits.Time, cancellationToken);
            }
        }
    }

    // Directly in the groups, so that the change feed has no events of it.
    private async Task DeleteStatesAsync(string provider, CancellationToken cancellationToken)
    {
        var router = silos.RouterOf(provider);
        var records = Services
            .GetRequiredKeyedService<IStateList>(provider)
            .ReadAllAsync(cancellationToken)
            // The pulling agents remain registered for their streams, or they would not hear of new subscribers.
            .Where(static record => record.GrainId.Type != ProviderOutbox.Subscriptions);
        await foreach (var some in records.Chunk(Concurrency))
        {
            await Task.WhenAll(some.Select(DeleteAsync));
        }

        async Task DeleteAsync(RaftStateRecord record)
        {
            var location = await router.LocateAsync(record.GrainId, record.StateName, cancellationToken);
            while (await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken) is { } found)
            {
                var expected = WritePrecondition.Exactly(found.Version);
                var command = new GrainCommand(GrainCommandKind.Delete, location, OperationIds.Next(), expected);
                if (
                    (await router.ProposeAsync(location, command, cancellationToken)).Result is not GrainResult.Conflict
                )
                {
                    return;
                }
            }
        }
    }

    private async Task DeleteEventsAsync(StreamQueues provider, CancellationToken cancellationToken)
    {
        var management = Services.GetRequiredKeyedService<IRaftStreamManagement>(provider.Name);
        foreach (
            var letter in await management.ListDeadLettersAsync(null, cancellationToken).ToListAsync(cancellationToken)
        )
        {
            await management.DeleteDeadLetterAsync(letter.Id, cancellationToken);
        }

        await Task.WhenAll(
            (await provider.FindAsync(cancellationToken)).Select(async queue =>
            {
                var hasMore = (await ReadHeadAsync(queue, cancellationToken)).Entries > 0;
                while (hasMore)
                {
                    hasMore = await queue.ProposeAsync(
                        QueueCommandKind.Expire,
                        long.MaxValue,
                        default,
                        cancellationToken
                    );
                }
            })
        );
    }
}
