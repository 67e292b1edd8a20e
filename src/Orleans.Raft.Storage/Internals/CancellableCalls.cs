using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft;

/// <summary>
/// Stands in for calls with cancellation that Orleans 10.3 lacks. Where the callee takes no token, only the wait ends.
/// </summary>
internal static class CancellableCalls
{
    public static Task InitializeMembershipTableAsync(
        this IMembershipTable table,
        bool tryInitTableVersion,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken)
        ?? CallAsync(() => table.InitializeMembershipTable(tryInitTableVersion), cancellationToken);

    public static Task DeleteMembershipTableEntriesAsync(
        this IMembershipTable table,
        string clusterId,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.DeleteMembershipTableEntriesAsync(clusterId, cancellationToken)
        ?? CallAsync(() => table.DeleteMembershipTableEntries(clusterId), cancellationToken);

    public static Task CleanupDefunctSiloEntriesAsync(
        this IMembershipTable table,
        DateTimeOffset beforeDate,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken)
        ?? CallAsync(() => table.CleanupDefunctSiloEntries(beforeDate), cancellationToken);

    public static Task<MembershipTableData> ReadRowAsync(
        this IMembershipTable table,
        SiloAddress key,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.ReadRowAsync(key, cancellationToken)
        ?? CallAsync(() => table.ReadRow(key), cancellationToken);

    public static Task<MembershipTableData> ReadAllAsync(
        this IMembershipTable table,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.ReadAllAsync(cancellationToken)
        ?? CallAsync(() => table.ReadAll(), cancellationToken);

    public static Task<bool> InsertRowAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        TableVersion version,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.InsertRowAsync(entry, version, cancellationToken)
        ?? CallAsync(() => table.InsertRow(entry, version), cancellationToken);

    public static Task<bool> UpdateRowAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        string etag,
        TableVersion version,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.UpdateRowAsync(entry, etag, version, cancellationToken)
        ?? CallAsync(() => table.UpdateRow(entry, etag, version), cancellationToken);

    public static Task UpdateIAmAliveAsync(
        this IMembershipTable table,
        MembershipEntry entry,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableMembershipTable)?.UpdateIAmAliveAsync(entry, cancellationToken)
        ?? CallAsync(() => table.UpdateIAmAlive(entry), cancellationToken);

    public static Task<ReminderTableData> ReadRows(
        this IReminderTable table,
        uint begin,
        uint end,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableReminderTable)?.ReadRows(begin, end, cancellationToken)
        ?? CallAsync(() => table.ReadRows(begin, end), cancellationToken);

    public static Task<string?> UpsertRow(
        this IReminderTable table,
        ReminderEntry entry,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableReminderTable)?.UpsertRow(entry, cancellationToken)
        ?? CallAsync(() => table.UpsertRow(entry), cancellationToken);

    public static Task<bool> RemoveRow(
        this IReminderTable table,
        GrainId grain,
        string name,
        string etag,
        CancellationToken cancellationToken
    ) =>
        (table as ICancellableReminderTable)?.RemoveRow(grain, name, etag, cancellationToken)
        ?? CallAsync(() => table.RemoveRow(grain, name, etag), cancellationToken);

    public static Task<List<StreamSubscription>> GetAllSubscriptions(
        this IStreamPubSub pubSub,
        QualifiedStreamId stream,
        GrainId consumer,
        CancellationToken cancellationToken
    ) => CallAsync(() => pubSub.GetAllSubscriptions(stream, consumer), cancellationToken);

    public static Task<ISet<PubSubSubscriptionState>> RegisterProducer(
        this IStreamPubSub pubSub,
        QualifiedStreamId stream,
        GrainId producer,
        CancellationToken cancellationToken
    ) => CallAsync(() => pubSub.RegisterProducer(stream, producer), cancellationToken);

    public static Task UnregisterProducer(
        this IStreamPubSub pubSub,
        QualifiedStreamId stream,
        GrainId producer,
        CancellationToken cancellationToken
    ) => CallAsync(() => pubSub.UnregisterProducer(stream, producer), cancellationToken);

    public static Task UnregisterConsumer(
        this IStreamPubSub pubSub,
        GuidId subscription,
        QualifiedStreamId stream,
        CancellationToken cancellationToken
    ) => CallAsync(() => pubSub.UnregisterConsumer(subscription, stream), cancellationToken);

    public static Task<bool> FaultSubscription(
        this IStreamPubSub pubSub,
        QualifiedStreamId stream,
        GuidId subscription,
        CancellationToken cancellationToken
    ) => CallAsync(() => pubSub.FaultSubscription(stream, subscription), cancellationToken);

    private static Task CallAsync(Func<Task> call, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested
            ? Task.FromCanceled(cancellationToken)
            : call().WaitAsync(cancellationToken);

    private static Task<T> CallAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested
            ? Task.FromCanceled<T>(cancellationToken)
            : call().WaitAsync(cancellationToken);
}
