using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>Registers what event-sourced grains need, once for all providers of a silo.</summary>
internal static class EventSourcingRegistration
{
    public static void AddEventSourcing(this IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(StoredNames)))
        {
            return;
        }

        services.AddSingleton<StoredNames>();
        services.AddSingleton<IConfigureGrainContextProvider, EventLogs>();
        services.RelyOnOrleans("Event sourcing", EventLogInternals.FindDifferences, EventLogInternals.Loss);
    }
}
