namespace Orleans.Raft.Journaling;

/// <summary>
/// Makes the silo's job manager reachable from other silos. In Orleans 10.4.2-alpha.1 it is a system target that never
/// registers itself, so a job could be cancelled only on the silo that owns it. Orleans has no public call for this.
/// </summary>
internal sealed class JobManagerAddress(IServiceProvider services, AdoptingJobManager manager)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The error for a version of Orleans whose internals are not the expected ones.</summary>
    public static OrleansConfigurationException WrongVersion() =>
        new(
            "UseRaftDurableJobs needs Orleans 10.4.2 and Microsoft.Orleans.DurableJobs 10.4.2-alpha.1. Use these "
                + "versions, or call AddRaftJournalStorage and UseJournaledDurableJobs instead."
        );

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        var type = typeof(Silo).Assembly.GetType("Orleans.Runtime.ActivationDirectory");
        if (
            manager.Inner is not IGrainContext target
            || type?.GetMethod("RecordNewTarget", [typeof(IGrainContext)]) is not { } record
            || services.GetService(type) is not { } directory
        )
        {
            throw WrongVersion();
        }

        record.Invoke(directory, [target]);
    }
}
