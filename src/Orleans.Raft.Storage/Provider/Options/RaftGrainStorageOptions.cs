using System.ComponentModel;
using Orleans.Raft;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Configuration;

/// <summary>Options of a Raft grain storage provider.</summary>
public sealed class RaftGrainStorageOptions
    : IStorageProviderSerializerOptions,
        IOutboxOptions,
        IMoveOptions,
        IReleaseOptions
{
    /// <summary>The groups of a new provider with a backing storage, unless <see cref="Groups"/> is set.</summary>
    public const int DefaultGroups = Raft.Cluster.FamilySettings.GroupsWithoutSplits;

    /// <summary>Default of <see cref="ReplicationFactor"/>.</summary>
    public const int DefaultReplicationFactor = 3;

    /// <summary>Default of <see cref="MaxStateSize"/>: 4 MiB.</summary>
    public const int DefaultMaxStateSize = 4 * 1024 * 1024;

    /// <summary>
    /// Number of Raft groups over which the states are spread, 1 to 4,096. If it is raised later on all holders, the
    /// autopilot splits groups until there are as many, unless the provider has a backing storage. A lower value is
    /// reported and ignored. Reloaded with the configuration.
    /// </summary>
    /// <value>
    /// -1 by default, which leaves the number to the cluster: a new provider gets one group, and more as its size,
    /// its load or the number of holders calls for them. With a backing storage it gets <see cref="DefaultGroups"/>. A
    /// provider that exists keeps its groups.
    /// </value>
    public int Groups { get; set; } = Raft.Cluster.FamilySettings.AutomaticGroups;

    /// <summary>
    /// Replicas of each group, limited to the number of holders. The autopilot applies a change when all holders have
    /// restarted with it. A write survives as long as a majority of the replicas does.
    /// </summary>
    /// <value>3 by default.</value>
    public int ReplicationFactor { get; set; } = DefaultReplicationFactor;

    /// <summary>
    /// True: clearing a state removes its record, and the state's ETag is null afterwards. False: a small tombstone
    /// with a new ETag remains for <see cref="ClearedStateRetention"/>, which rejects a late first write.
    /// </summary>
    /// <value>False by default.</value>
    public bool DeleteStateOnClear { get; set; }

    /// <summary>
    /// How long the tombstone of a cleared state is kept before it is purged. Late writes are rejected afterwards too.
    /// Raise it only while imports must tell cleared states from those that never existed.
    /// </summary>
    /// <value>10 minutes by default.</value>
    public TimeSpan ClearedStateRetention { get; set; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// How far a consumer of <c>IRaftStorageCatalog.ChangesAsync</c> may fall behind before it must begin again. The
    /// groups record changes only while there is a consumer.
    /// </summary>
    /// <value>7 days by default. 1 second to 3,650 days.</value>
    public TimeSpan ChangeRetention { get; set; } = TimeSpan.FromDays(7);

    /// <summary>
    /// Largest serialized state in bytes. The write of a larger one is logged as an error, and fails before anything is
    /// sent. From 80 % of this size on, a warning is logged.
    /// </summary>
    /// <value>4 MiB by default.</value>
    public int MaxStateSize { get; set; } = DefaultMaxStateSize;

    /// <summary>
    /// How large states are written. It may be changed at any time, and may differ between silos. States in the change
    /// feed, and those of a provider with a backing storage, are written as they are serialized.
    /// </summary>
    /// <value><see cref="RaftStatePacking.Patch"/> by default.</value>
    public RaftStatePacking Packing { get; set; } = RaftStatePacking.Patch;

    /// <summary>
    /// How long a read or write may take, elections included, before it fails with a timeout. In a burst, it may take
    /// longer. Keep it below the caller's own response timeout.
    /// </summary>
    /// <value>Null by default, which means <see cref="RaftOptions.RequestTimeout"/>; 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }

    /// <summary>
    /// Name of a registered grain storage that holds the serialized states instead of the embedded store; every replica
    /// keeps its own rows there. ETags are checked without it, but it must be available: while it does not answer, this
    /// provider's groups make no progress.
    /// </summary>
    /// <value>Null by default: the embedded store.</value>
    public string? BackingStorageName { get; set; }

    /// <summary>
    /// Largest serialized state in bytes that goes to <see cref="BackingStorageName"/>; a larger one stays in the
    /// embedded store. A group waits for ever if the storage never accepts a state, so set this below the storage's own
    /// limit, to the same value on all silos. It takes effect at a silo's next start, also for a state on which a group
    /// is already stuck.
    /// </summary>
    /// <value>Null by default: all go there.</value>
    public int? MaxBackedStateSize { get; set; }

    /// <summary>
    /// How fresh reads must be. With <see cref="RaftReadOptions.Local"/> a grain may start from a stale state; its
    /// first write then fails with a conflict.
    /// </summary>
    /// <value><see cref="RaftReadOptions.Linearizable"/> by default.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public RaftReadOptions ReadMode { get; set; } = RaftReadOptions.Linearizable;

    /// <summary>
    /// The name of a stream provider that <c>AddRaftStreams</c> has added. If it is set, each write and clear publishes
    /// a <see cref="RaftStateChange"/> there, in the same Raft command. Set it on all silos.
    /// </summary>
    /// <value>Null by default: no change feed.</value>
    public string? ChangeFeedProvider { get; set; }

    /// <summary>
    /// Chooses the stream for the changes of a state, from the grain's id and the state's name, or returns null to
    /// leave the state out of the change feed. It must always give the same result for a state, on all silos.
    /// </summary>
    /// <value>Null by default, which means <see cref="RaftStateChange.StreamOf"/>: one stream for each grain
    /// type.</value>
    public Func<GrainId, string, StreamId?>? ChangeFeedStream { get; set; }

    /// <summary>
    /// How many bytes of committed events may wait in one group for one queue of a stream provider. From then on,
    /// writes with events for that queue get a <see cref="RaftBusyException"/>. Writes during the delivery of a
    /// stream's event may go on up to four times this, or four times <see cref="MaxStateSize"/> if that is more. If a
    /// restore or a split leaves more than that, the limits count from the smallest size that the backlog has had
    /// since.
    /// </summary>
    /// <value>48 MiB by default; 1 KiB to 256 MiB.</value>
    public int MaxOutboxBytes { get; set; } = 48 << 20;

    /// <summary>
    /// The indexes and expiries of this provider's states, declared with <see cref="RaftIndex"/>. Declare the same ones
    /// on all silos. A new index is built in the background. A state may have 16, and one of them may be an expiry.
    /// </summary>
    /// <value>Empty by default. It cannot be set in configuration files.</value>
    public IList<RaftIndex> Indexes { get; } = [];

    /// <summary>
    /// Members of state classes that are not meant to be stored, such as caches. If any other member would be lost, the
    /// silo does not start, or the write fails. An attribute such as <c>[NonSerialized]</c> says the same, except for a
    /// copy from or to another kind of grain storage. Each is its class's full name
    /// and its own, as those messages show it: <c>Shop.Cart.Total</c>. This does not change what a serializer stores.
    /// </summary>
    /// <value>Empty by default.</value>
    public ISet<string> TransientMembers { get; } = new HashSet<string>(StringComparer.Ordinal);

    /// <summary>
    /// Changes that a release may make although stored values are then lost or misread. Without an entry, it does not
    /// start. Each names one change, as that error shows it: <c>Shop.Cart.Total@5f03a1</c>. It may be removed once all
    /// silos run the release.
    /// </summary>
    /// <value>Empty by default.</value>
    public ISet<string> AcceptStateLoss { get; } = new HashSet<string>(StringComparer.Ordinal);

    /// <summary>
    /// Serializes states. It may be changed at any time: each state records its serializer and is read with that
    /// serializer, which must stay registered with the silo's services, under any key or none.
    /// </summary>
    /// <value>The keyed serializer of the provider's name if one is registered. Else, for a provider that has no states
    /// yet, the serializer that was registered for all grain storages, as by
    /// <c>UseSystemTextJsonGrainStorageSerializer()</c>. Else Orleans' binary serializer.</value>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = null!;

    /// <summary>
    /// The serializer that was chosen for all grain storages of the silo, where the provider has none of its own.
    /// </summary>
    internal IGrainStorageSerializer? SiloSerializer { get; set; }

    /// <summary>The serializer that the provider has made for itself, since it was given none.</summary>
    internal IGrainStorageSerializer? DefaultSerializer { get; set; }

    /// <summary>The declared move; null if there is none.</summary>
    internal RaftMove? Move { get; private set; }

    RaftMove? IMoveOptions.Move => Move;

    RaftMove? IReleaseOptions.Move => Move;

    /// <summary>The declared conversions.</summary>
    internal List<StateConversion> Conversions { get; } = [];

    /// <summary>The indexes that clients may query.</summary>
    internal HashSet<(string Name, int Version)> OpenIndexes { get; } = [];

    /// <summary>The states whose feeds clients may follow, each with the function that reads one.</summary>
    internal List<(IndexedState State, Func<RaftStateRecord, object?> Read)> OpenFeeds { get; } = [];

    /// <summary>
    /// Lets external clients query one version of an index. They can then read every state that it lists, as a whole
    /// and without a call of its grain. No index is open by default. Make the same call on all silos.
    /// </summary>
    /// <typeparam name="TState">The type of the state. Orleans must be able to send it, as in a grain call.</typeparam>
    /// <param name="index">One of <see cref="Indexes"/>. With any other, the silo does not start.</param>
    public void OpenToClients<TState>(RaftIndex<TState> index)
    {
        ArgumentNullException.ThrowIfNull(index);
        OpenIndexes.Add((index.Name, index.VersionNumber));
    }

    /// <summary>
    /// Lets external clients follow one state of a grain type with <see cref="IRaftStateReader.FollowAsync"/>. They can
    /// then read all such states without a call of their grains. No state feed is open by default. Make the same call
    /// on all silos.
    /// </summary>
    /// <typeparam name="TState">The type of the state. Orleans must be able to send it, as in a grain call.</typeparam>
    /// <param name="states">The grain and its state, named as the clients name them. If the grain has no such state in
    /// this provider, the silo does not start.</param>
    public void OpenFeedToClients<TState>(RaftIndexBuilder<TState> states)
    {
        ArgumentNullException.ThrowIfNull(states);
        OpenFeeds.Add((states.Target, static record => StateReading.Read<TState>(record)));
    }

    /// <summary>
    /// Declares how the states of an earlier class become those of its successor. They are converted when they are
    /// read, and stored as the successor by their next write, or by <see cref="IRaftStorageCatalog.RewriteAsync"/>.
    /// Conversions may follow each other. For a transactional or event-sourced grain, name its state or the base class
    /// of its events.
    /// </summary>
    /// <typeparam name="TOld">The class as it has stored the states.</typeparam>
    /// <typeparam name="TNew">Its successor, with a higher <see cref="RaftStateVersionAttribute"/>.</typeparam>
    /// <param name="convert">Converts a state. It must depend on nothing else, because it runs at each read.</param>
    /// <param name="back">
    /// If it is given, states are still stored as <typeparamref name="TOld"/>, so that silos of the previous release
    /// can read them. A write fails if that would lose a value. Remove it with the next deployment.
    /// </param>
    /// <exception cref="ArgumentException">The version is not higher, or the successor has a conversion
    /// already.</exception>
    public void AddConversion<TOld, TNew>(Func<TOld, TNew> convert, Func<TNew, TOld>? back = null)
    {
        ArgumentNullException.ThrowIfNull(convert);
        if (StateVersions.Of<TNew>() <= StateVersions.Of<TOld>())
        {
            throw new ArgumentException(
                $"Stored states would not tell {typeof(TNew)} from {typeof(TOld)}. Give the former "
                    + $"[RaftStateVersion({StateVersions.Of<TOld>() + 1})]."
            );
        }

        if (Conversions.Exists(static one => one.To == typeof(TNew)))
        {
            throw new ArgumentException(
                $"{typeof(TNew)} has a conversion already. Convert each class to the next one."
            );
        }

        Conversions.Add(
            new(typeof(TOld), typeof(TNew), old => convert((TOld)old), back is null ? null : state => back((TNew)state))
        );
    }

    /// <summary>
    /// Declares that this provider takes over the states of another grain storage while the application runs. That
    /// storage serves all calls until <see cref="IRaftMoveManagement.StartAsync"/>. Declare it on all silos, and remove
    /// it when the move is finished. It excludes indexes, expiry, the outbox, the change feed and a backing storage.
    /// </summary>
    /// <param name="provider">The name under which the old storage is now registered.</param>
    /// <param name="listStates">Lists all states of the old storage, in any order. It may be called several
    /// times.</param>
    /// <returns>The declaration, to which state classes can be added.</returns>
    public RaftMove MoveFrom(
        string provider,
        Func<RaftMoveContext, CancellationToken, IAsyncEnumerable<RaftStateId>> listStates
    ) => Move = new(provider, isOutward: false, listStates);

    /// <summary>
    /// Declares that this provider hands its states over to another grain storage while the application runs. Raft
    /// serves all calls until <see cref="IRaftMoveManagement.FinishAsync"/>. It excludes what <see cref="MoveFrom"/>
    /// does.
    /// </summary>
    /// <param name="provider">The name under which the new storage is registered.</param>
    /// <param name="listStates">Lists all states of the new storage, which must have none that Raft lacks.</param>
    /// <returns>The declaration, to which state classes can be added.</returns>
    public RaftMove MoveTo(
        string provider,
        Func<RaftMoveContext, CancellationToken, IAsyncEnumerable<RaftStateId>> listStates
    ) => Move = new(provider, isOutward: true, listStates);
}
