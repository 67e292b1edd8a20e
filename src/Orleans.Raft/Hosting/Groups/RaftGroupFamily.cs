using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>A family of groups as registered.</summary>
/// <param name="Name">Name of the family.</param>
/// <param name="Options">How many, how often.</param>
/// <param name="Create">Makes the state machine of one replica: an <see cref="IStateMachine"/> or an
/// <see cref="IStoredStateMachine"/>.</param>
internal sealed record RaftGroupFamily(
    string Name,
    RaftGroupOptions Options,
    Func<IServiceProvider, GroupOrigin, object> Create
)
{
    /// <summary>Whether its state machine is the application's, which backups leave out.</summary>
    public bool IsCustom { get; init; }

    /// <summary>The size of its largest command with its envelope, if an option can raise that; otherwise 0.</summary>
    public int MaxCommandBytes { get; init; }

    /// <inheritdoc cref="FamilySettings.Splitting"/>
    public FamilySplitting? Splitting { get; init; }

    /// <inheritdoc cref="FamilySettings.Inspect"/>
    public Func<StoredReplica, string?>? Inspect { get; init; }
}
