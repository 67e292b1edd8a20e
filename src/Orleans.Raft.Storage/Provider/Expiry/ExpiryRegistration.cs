using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Registers the parts of expiry.</summary>
internal static class ExpiryRegistration
{
    /// <summary>Adds what all providers of a silo share.</summary>
    public static void AddExpiry(this IServiceCollection services)
    {
        services.TryAddSingleton<ILocalActivations, LocalActivations>();
        services.TryAddSingleton<ExpiryPeers>();
        services.TryAddSingleton(CreateClock);
    }

    // Groups that the application supplies belong to no cluster, so there is only this silo's clock.
    private static ClusterClock CreateClock(IServiceProvider services)
    {
        var time = services.GetService<TimeProvider>() ?? Platform.Current.Time;
        return SuppliedGroups.Adapt(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster
            ? new ClusterClock(time, services.GetRequiredService<ExpiryPeers>().PollClocks)
            : new ClusterClock(time, () => new ClockPoll([Task.FromResult<DateTimeOffset?>(time.GetUtcNow())], 1));
    }
}
