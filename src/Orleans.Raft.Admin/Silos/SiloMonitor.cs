using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;

namespace Orleans.Raft.Admin;

/// <summary>What a silo observes for diagnosis: the other silos' absences, the use of groups, and its own process.</summary>
internal sealed class SiloMonitor(IServiceProvider services, LocalRaft raft, ILogger logger, CancellationToken stopping)
{
    private readonly AbsenceLog _absences = new();
    private readonly LeadLog _leads = new(raft.Silo);
    private readonly GroupContentCounter _contents = new(services, raft, logger, stopping);
    private readonly GroupRates _rates = new(raft.Time);
    private readonly ProcessCpuMeter _process = new(raft.Time);
    private volatile StateUsage[] _busiest = [];
    private volatile TypeLoad[] _loads = [];
    private long _sampledAt = raft.Time.GetTimestamp();

    private IClusterMembershipService Membership => field ??= services.GetRequiredService<IClusterMembershipService>();

    /// <summary>Follows Orleans' membership until the silo stops.</summary>
    public async Task FollowAsync()
    {
        SampleBusiest();
        await foreach (var membership in Membership.MembershipUpdates.WithCancellation(stopping))
        {
            ReadComings(membership);
        }
    }

    /// <summary>Ends an interval of the charts, and adds the process's figures to its sample.</summary>
    public SiloGaugeValues Sample(SiloGaugeValues levels)
    {
        ReadComings();
        _rates.Sample(raft.Opened.Groups.All);
        SampleBusiest();
        return levels with { ProcessorPercent = _process.TakeProcessorPercent(), MemoryBytes = Environment.WorkingSet };
    }

    /// <summary>Null while the silo's store is not open.</summary>
    public SiloPresenceHistory? ReadComings(ClusterMembershipSnapshot? membership = null) =>
        raft.IsOpen
            ? _absences.Observe(
                membership ?? Membership.CurrentSnapshot,
                raft.Opened.Survey.Seen,
                FindDrained(),
                raft.Time.GetUtcNow()
            ) with
            {
                Leads = _leads.Observe(raft.Leaders, raft.Time.GetUtcNow()),
            }
            : null;

    /// <inheritdoc cref="ReadComings"/>
    public GroupStatistics? ReadGroups() =>
        raft.IsOpen && _contents.Read() is var (counts, isCounting) ? new(_rates.Last, counts, isCounting) : null;

    /// <inheritdoc cref="ReadComings"/>
    public SiloUsage? ReadUsage(Dictionary<string, long> folders) =>
        raft.IsOpen ? new SiloUsage(_busiest, folders) { Loads = _loads }.With(_contents.ReadUsage()) : null;

    private IEnumerable<string> FindDrained() =>
        (raft.Opened.Catalog.Current?.Silos ?? [])
            .Where(static one => one.AwaitsRemoval)
            .Select(static one => one.Silo);

    private void SampleBusiest()
    {
        var interval = raft.Time.GetElapsedTime(Interlocked.Exchange(ref _sampledAt, raft.Time.GetTimestamp()));
        if (services.GetService<HotStateTracker>() is { } hotStates)
        {
            interval += TimeSpan.FromMilliseconds(1);
            _busiest = SiloUsage.TakeBusiest(hotStates, interval);
            _loads = SiloUsage.TakeLoads(hotStates, interval);
        }
    }
}
