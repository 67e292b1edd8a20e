using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Reminders;

namespace Orleans.Hosting;

/// <summary>
/// Moves reminders between Raft and another reminder service. Stop all silos, and start them with one of these calls after
/// the registration of the other service. Reminders wait until the copy is complete, which is made only once. Remove the
/// call and the old service in a later deployment.
/// </summary>
public static class RaftReminderMoveExtensions
{
    private const string Other = "orleans-raft-other-reminders";

    /// <summary>Keeps reminders in Raft, and first makes them equal to those of the other service.</summary>
    /// <param name="builder">The silo.</param>
    /// <exception cref="OrleansConfigurationException">No other reminder service is registered.</exception>
    public static ISiloBuilder MoveRemindersToRaft(this ISiloBuilder builder) =>
        builder.ConfigureServices(static services => Add(services, isOutward: false));

    /// <summary>Keeps reminders in the other service, and first makes them equal to those in Raft.</summary>
    /// <inheritdoc cref="MoveRemindersToRaft" path="/*[not(self::summary)]"/>
    public static ISiloBuilder MoveRemindersFromRaft(this ISiloBuilder builder) =>
        builder.ConfigureServices(static services => Add(services, isOutward: true));

    private static void Add(IServiceCollection services, bool isOutward)
    {
        var other = services.LastOrDefault(static service =>
            service.ServiceType == typeof(IReminderTable)
            && !service.IsKeyedService
            && service.ImplementationFactory?.Method.Module != typeof(RaftReminderTable).Module
        )
            ?? throw new OrleansConfigurationException(
                "Register the other reminder service before the call that moves reminders."
            );
        services.Remove(other);
        services.AddKeyedSingleton(Other, (provider, _) =>
            (IReminderTable)(
                other.ImplementationInstance
                ?? other.ImplementationFactory?.Invoke(provider)
                ?? ActivatorUtilities.CreateInstance(provider, other.ImplementationType!)
            )
        );
        services.UseRaftReminderService();
        services.AddTransient<IConfigurationValidator, Validator>();
        services.AddSingleton<IReminderTable>(provider =>
        {
            IReminderTable[] tables =
            [
                provider.GetRequiredKeyedService<IReminderTable>(Other),
                provider.GetRequiredService<RaftReminderTable>(),
            ];
            return new MovingReminderTable(
                tables[isOutward ? 1 : 0],
                tables[isOutward ? 0 : 1],
                (RaftReminderCatalog)provider.GetRequiredService<IRaftReminderCatalog>(),
                provider.GetRequiredService<IFeatureHost>(),
                provider.GetRequiredService<ClusterMetadataStore>(),
                provider.GetRequiredService<ILogger<MovingReminderTable>>()
            );
        });
    }

    private sealed class Validator(IReminderTable table) : IConfigurationValidator
    {
        public void ValidateConfiguration()
        {
            if (table is not MovingReminderTable)
            {
                throw new OrleansConfigurationException(
                    $"{table.GetType().Name} was registered after the call that moves reminders. Register it before."
                );
            }
        }
    }
}
