using System.Collections.Immutable;
using Orleans.Concurrency;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <inheritdoc cref="IRaftManagementGrain"/>
[GrainType("orleans.raft.management")]
[StatelessWorker]
[Reentrant]
internal sealed class RaftManagementGrain(LocalRaft raft, ClientGuard guard, PortCloser ports)
    : Grain,
        IRaftManagementGrain,
        IIncomingGrainCallFilter
{
    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) => guard.AdmitManagementAsync(context);

    /// <inheritdoc/>
    public async Task<ImmutableArray<RaftGroupStatus>> GetGroupsAsync() => [.. await raft.Management.GetGroupsAsync()];

    /// <inheritdoc/>
    public Task<RaftGroupStatus> GetGroupAsync(string name, int index) =>
        raft.Groups.GetGroup(name, index).GetStatusAsync(CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ImmutableArray<RaftSiloStatus>> GetSilosAsync() => [.. await raft.Management.GetSilosAsync()];

    /// <inheritdoc/>
    public Task TransferLeadershipAsync(string name, int index, string silo) =>
        raft.Groups.GetGroup(name, index).TransferLeadershipAsync(silo, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<ImmutableArray<RaftChecksum>> GetChecksumsAsync(string name, int index) =>
        [.. await raft.Management.GetChecksumsAsync(new RaftGroupId(name, index), CancellationToken.None)];

    /// <inheritdoc/>
    public Task AddReplicaAsync(string name, int index, string silo) => PlaceAsync(name, index, [silo], []);

    /// <inheritdoc/>
    public Task RemoveReplicaAsync(string name, int index, string silo) => PlaceAsync(name, index, [], [silo]);

    /// <inheritdoc/>
    public Task ReplaceReplicaAsync(string name, int index, string oldSilo, string newSilo) =>
        PlaceAsync(name, index, [newSilo], [oldSilo]);

    /// <inheritdoc/>
    public Task<int> AddSiloAsync(string silo) => raft.Opened.Requests.AdmitAsync(silo, CancellationToken.None);

    /// <inheritdoc/>
    public Task<int> RemoveSiloAsync(string silo) => raft.Opened.Requests.RetireAsync(silo, CancellationToken.None);

    /// <inheritdoc/>
    public Task SkipCommandAsync(string name, int index, long entry, int command) =>
        raft.Opened.Requests.SkipAsync(
            new SkippedCommand(new RaftGroupId(name, index), entry, command),
            CancellationToken.None
        );

    /// <inheritdoc/>
    public async Task<ImmutableArray<RaftRecoveryPlan>> GetRecoveryPlansAsync() =>
        [
            .. (await raft.Management.Recoveries.PlanAsync(CancellationToken.None)).Select(
                static plan => new RaftRecoveryPlan(
                    plan.Group.Name,
                    plan.Group.Index,
                    plan.Survivor?.Silo,
                    plan.Description,
                    plan.Confirmation
                )
            ),
        ];

    /// <inheritdoc/>
    public Task RecoverGroupAsync(string name, int index, string confirmation) =>
        raft.Management.Recoveries.RecoverAsync(
            raft.Groups.GetGroup(name, index).Id,
            confirmation,
            CancellationToken.None
        );

    /// <inheritdoc/>
    public Task<RaftPlan> GetPlanAsync() => raft.Management.Plans.GetPlanAsync(CancellationToken.None);

    /// <inheritdoc/>
    public Task<ImmutableArray<RaftPlanStep>> GetEventsAsync() => Task.FromResult(raft.Management.Plans.GetEvents());

    /// <inheritdoc/>
    public Task<RaftSiloCheck> CheckCanStopAsync(string silo) =>
        raft.Management.Plans.CheckAsync(silo, isForGood: false, CancellationToken.None);

    /// <inheritdoc/>
    public Task<RaftSiloCheck> CheckRemovableAsync(string silo) =>
        raft.Management.Plans.CheckAsync(silo, isForGood: true, CancellationToken.None);

    /// <inheritdoc/>
    public Task UnpinGroupAsync(string name, int index) =>
        raft.Opened.Requests.UnpinAsync(raft.Groups.GetGroup(name, index).Id, CancellationToken.None);

    /// <inheritdoc/>
    public async Task<int> SplitGroupAsync(string name, int index) =>
        (await raft.Opened.Splits.RequestAsync(raft.Groups.GetGroup(name, index).Id, CancellationToken.None)).Index;

    /// <inheritdoc/>
    public Task<bool> FinishUpgradeAsync() => raft.Opened.Upgrade.FinishAsync(CancellationToken.None);

    /// <inheritdoc/>
    public Task ClosePortsAsync() => ports.ClosePortsAsync(CancellationToken.None);

    public async Task<string> DescribeAsync() =>
        StatusTable.Of(await raft.Management.GetSilosAsync(), await raft.Management.GetStatusAsync());

    private Task PlaceAsync(string name, int index, ImmutableArray<string> add, ImmutableArray<string> leave) =>
        raft.Opened.Requests.PlaceAsync(
            new PlacementChange(raft.Groups.GetGroup(name, index).Id, add, leave),
            CancellationToken.None
        );
}
