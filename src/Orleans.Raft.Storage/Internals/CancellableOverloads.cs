using Orleans.Streams;

namespace Orleans.Raft;

// Orleans 10.4 has added methods with cancellation to its interfaces, and this package is compiled against 10.3. The
// runtime takes a public method for an interface's method of the same name and signature, but only if it is virtual. The
// compiler makes it so if it implements any interface. So the interfaces here repeat those methods, and a newer Orleans
// calls our implementations instead of its default ones. OrleansAssumptionTests check that.

/// <summary>The methods that <see cref="IMembershipTable"/> has from Orleans 10.4 on.</summary>
internal interface ICancellableMembershipTable : IMembershipTable
{
    Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken);

    Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken);

    Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken);

    Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken);

    Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken);

    Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken);

    Task<bool> UpdateRowAsync(
        MembershipEntry entry,
        string etag,
        TableVersion tableVersion,
        CancellationToken cancellationToken
    );

    Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken);
}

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
