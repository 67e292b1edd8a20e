using Orleans.Raft.Cluster;
using Orleans.Raft.Core;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What one life of a silo leaves to the next.</summary>
internal sealed class LastingDirectory : ILogStoreFactory, IStateStoreFactory
{
    private readonly MemoryLogStore _log = new();
    private readonly MemoryStateStore _states = new();
    private long _openCounter;

    /// <summary>The silo's process ends when the meta group's log has been removed.</summary>
    public bool DiesWithoutMeta { get; set; }

    public bool IsDead { get; private set; }

    public ValueTask<ILogStore> OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken)
    {
        (DiesWithoutMeta, IsDead) = (false, false);
        return new(new Opening(this, new StoreIdentity(_log.Identity.StoreId, ++_openCounter)));
    }

    public ValueTask<IStateStore> OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(_states);

    private async ValueTask WriteAsync(WriteBatch batch)
    {
        if (IsDead)
        {
            throw new LogStoreException("the process has ended");
        }

        await _log.WriteAsync(batch);
        IsDead =
            DiesWithoutMeta
            && batch.Operations.Any(operation =>
                operation.Kind == LogOperationKind.RemoveGroup && operation.Log.Group == CatalogGroups.MetaId
            );
    }

    private sealed class Opening(LastingDirectory directory, StoreIdentity identity) : ILogStore
    {
        public event Action<LogStoreException>? Failed
        {
            add => directory._log.Failed += value;
            remove => directory._log.Failed -= value;
        }

        public StoreIdentity Identity => identity;

        public IReadOnlyCollection<RaftGroupId> Groups => directory._log.Groups;

        public bool IsFull => false;

        public ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken) =>
            directory._log.OpenAsync(group, cancellationToken);

        public ValueTask WriteAsync(WriteBatch batch) => directory.WriteAsync(batch);

        public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group) =>
            directory._log.GetRemovedReplicas(group);

        public long NewGeneration() => directory._log.NewGeneration();

        public LogStoreStatus GetStatus() => directory._log.GetStatus();

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
