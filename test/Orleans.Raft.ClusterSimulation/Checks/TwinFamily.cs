using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Before a family writes an increment, lets it write a full backup from the same views, for <see cref="IncrementMonitor"/>.</summary>
internal sealed class TwinFamily(IBackupFamily family, SimSilo silo) : IBackupFamily
{
    public string Name => family.Name;

    public string Kind => family.Kind;

    public int FeatureLevel => family.FeatureLevel;

    public string? MoveCall => family.MoveCall;

    /// <summary>Puts this class around a registration of a family, and leaves others as they are.</summary>
    public static ServiceDescriptor Wrap(ServiceDescriptor service, SimSilo silo) =>
        service.ServiceType == typeof(IBackupFamily)
            ? ServiceDescriptor.Singleton<IBackupFamily>(provider => new TwinFamily(
                (IBackupFamily)service.ImplementationFactory!(provider),
                silo
            ))
            : service;

    public async Task<(long Records, int Largest)> WriteAsync(
        Stream destination,
        IReadOnlyList<BarrierView> groups,
        Action<int, double> onProgress,
        CancellationToken cancellationToken
    )
    {
        if (groups[0].Since is null)
        {
            return await family.WriteAsync(destination, groups, onProgress, cancellationToken);
        }

        using var whole = new MemoryStream();
        var views = new BackupGroups(silo.Services.GetRequiredService<BackupContext>());
        await family.WriteAsync(
            whole,
            [.. groups.Select(one => views.Open(one.Id, one.BarrierId))],
            static (_, _) => { },
            cancellationToken
        );
        var written = await family.WriteAsync(destination, groups, onProgress, cancellationToken);

        // An increment that has timed out may go on beside the next one. Their numbers of records tell them apart.
        silo.Twins[(Name, written.Records)] = whole.ToArray();
        return written;
    }

    public Task<bool> IsEmptyAsync(CancellationToken cancellationToken) => family.IsEmptyAsync(cancellationToken);

    public string? WhyUnfit(RaftBackupPart part) => family.WhyUnfit(part);

    public Task CheckAsync(IAsyncEnumerable<RaftStateRecord> records, CancellationToken cancellationToken) =>
        family.CheckAsync(records, cancellationToken);

    public Task<RestoreOrder?> FindOrderAsync(RaftBackupPart part, CancellationToken cancellationToken) =>
        family.FindOrderAsync(part, cancellationToken);

    public Task RestoreAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        Func<long, Task> onProgress,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    ) => family.RestoreAsync(records, onProgress, approve, cancellationToken);

    public void OnRestored() => family.OnRestored();
}
