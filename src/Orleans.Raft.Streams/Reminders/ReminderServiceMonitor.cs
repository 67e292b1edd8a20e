using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>Reports that Orleans' reminder service was stopped on a silo that keeps running.</summary>
internal sealed class ReminderServiceMonitor(IServiceProvider services, ILocalSiloDetails silo)
    : IHealthFindings,
        ILifecycleParticipant<ISiloLifecycle>
{
    // Null while the silo starts or stops, when the service is expected to deliver nothing.
    private volatile IReminderService? _service;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(
            nameof(ReminderServiceMonitor),
            ServiceLifecycleStage.Last,
            _ => WatchAsync(services.GetService<IReminderService>()),
            _ => WatchAsync(null)
        );

    /// <inheritdoc/>
    public IEnumerable<Finding> Find()
    {
        if (OrleansReminders.IsStopped(_service))
        {
            yield return Finding.Degraded(
                $"The reminder service of {silo.Name} is stopped, so that silo's share of the reminders does not fire.",
                Remedies.ServiceStopped(silo.Name)
            );
        }
    }

    private Task WatchAsync(IReminderService? service)
    {
        _service = service;
        return Task.CompletedTask;
    }
}
