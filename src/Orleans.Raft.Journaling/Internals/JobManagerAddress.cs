using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Journaling;

/// <summary>
/// Makes the silo's job manager reachable from other silos. In Orleans 10.4.2-alpha.1 it is a system target that never
/// registers itself, so a job could be cancelled only on the silo that owns it. Orleans has no public call for this.
/// </summary>
internal sealed class JobManagerAddress(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
{
    private const string Directory = "Orleans.Runtime.ActivationDirectory";
    private const string Record = "RecordNewTarget";

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        FindRegistration(services) is null ? [$"the job manager is no target for {Directory}.{Record}"] : [];

    /// <summary>If Orleans differs, the check ends the start after this.</summary>
    public void Participate(ISiloLifecycle observer) => FindRegistration(services)?.Invoke();

    private static Action? FindRegistration(IServiceProvider services) =>
        typeof(Silo).Assembly.GetType(Directory) is { } type
        && services.GetRequiredService<AdoptingJobManager>().Inner is IGrainContext target
        && type.GetMethod(Record, [typeof(IGrainContext)]) is { } record
        && services.GetService(type) is { } directory
            ? () => record.Invoke(directory, [target])
            : null;
}
