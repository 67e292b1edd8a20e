using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Checks whether a registered grain storage can hold a Raft provider's payloads (docs/safety/states.md#backing-rows).
/// </summary>
internal static class BackingRegistration
{
    /// <summary>
    /// The last lifecycle stage in which a backing storage may start; replicas use it from the next stage on.
    /// </summary>
    public const int LastStage = SiloStages.UseOtherStorages - 1;

    private const string MemoryStorage = "Orleans.Storage.MemoryGrainStorage";

    /// <summary>Why the storage can't back the provider; null if it can.</summary>
    public static string? WhyNot(IServiceProvider services, string provider, string backing)
    {
        if (provider == backing)
        {
            return "that is this provider itself";
        }

        if (IsRegistered<IRaftStorageCatalog>(services, backing))
        {
            return "that is a Raft provider too";
        }

        if (!IsRegistered<IGrainStorage>(services, backing))
        {
            return "no grain storage of that name is registered";
        }

        var stage = StartStage(services.GetRequiredKeyedService<IGrainStorage>(backing));
        return stage > LastStage
            ? $"it starts in stage {stage} of the silo's lifecycle, and must be up by stage {LastStage}"
            : null;
    }

    /// <summary>True for Orleans' memory provider, whose rows are lost with any silo
    /// (docs/safety/states.md#backing-rows).</summary>
    public static bool IsInMemory(IServiceProvider services, string backing) =>
        services.GetRequiredKeyedService<IGrainStorage>(backing).GetType().FullName == MemoryStorage;

    private static bool IsRegistered<T>(IServiceProvider services, string name) =>
        services.GetRequiredService<IServiceProviderIsKeyedService>().IsKeyedService(typeof(T), name);

    // The storage subscribes to a lifecycle that only records the stages and runs nothing.
    private static int StartStage(IGrainStorage storage)
    {
        var stages = new StageRecorder();
        (storage as ILifecycleParticipant<ISiloLifecycle>)?.Participate(stages);
        return stages.Last;
    }

    private sealed class StageRecorder : ISiloLifecycle, IDisposable
    {
        public int Last { get; private set; } = int.MinValue;

        public int HighestCompletedStage => int.MinValue;

        public int LowestStoppedStage => int.MaxValue;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            Last = Math.Max(Last, stage);
            return this;
        }

        public void Dispose()
        {
            // Nothing was subscribed to.
        }
    }
}
