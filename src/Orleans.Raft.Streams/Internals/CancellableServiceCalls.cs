using Orleans.Streams;
using Orleans.Streams.Core;
using static Orleans.Raft.CancellableCalls;

namespace Orleans.Raft;

/// <summary>The methods that <see cref="IReminderTable"/> has from Orleans 10.4 on.</summary>
internal interface ICancellableReminderTable : IReminderTable
{
    Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken);

    Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken);

    Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken);

    Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken);

    Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken);

    Task TestOnlyClearTable(CancellationToken cancellationToken);
}

/// <summary>The methods of <see cref="IStreamPubSub"/> that a pulling agent may cancel from Orleans 10.4 on.</summary>
internal interface ICancellableStreamPubSub : IStreamPubSub
{
    Task<ISet<PubSubSubscriptionState>> RegisterProducer(
        QualifiedStreamId streamId,
        GrainId streamProducer,
        CancellationToken cancellationToken
    );

    Task UnregisterProducer(QualifiedStreamId streamId, GrainId streamProducer, CancellationToken cancellationToken);

    Task<bool> FaultSubscription(
        QualifiedStreamId streamId,
        GuidId subscriptionId,
        CancellationToken cancellationToken
    );
}

/// <summary>The <see cref="CancellableCalls"/> of reminders and streams.</summary>
internal static class CancellableServiceCalls
{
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
}
