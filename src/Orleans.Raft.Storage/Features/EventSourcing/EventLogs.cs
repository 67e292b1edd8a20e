using System.Diagnostics.CodeAnalysis;
using Orleans.EventSourcing;
using Orleans.EventSourcing.Common;
using Orleans.Metadata;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>
/// Gives an <see cref="EventLog{TView, TEvent}"/> to each event-sourced grain whose storage is a Raft provider.
/// </summary>
internal sealed class EventLogs(
    Deferred<GrainClassMap> classes,
    PerProvider<GroupRouter> routers,
    IServiceProvider services
) : IConfigureGrainContextProvider
{
    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        classes.Value.TryGetGrainClass(grainType, out var grain);
        configurator = null;
        if (
            grain is not { ContainsGenericParameters: false }
            || DeclaredStates.JournaledBaseOf(grain) is not { } journaled
            || DeclaredStates.EventSourcedClassOf(grain, services) is null
        )
        {
            return false;
        }

        var provider = DeclaredStates.ProviderOfView(grain);
        if (routers.Find(provider) is null || EventLogInternals.FindDifferences(services).Any())
        {
            return false;
        }

        var installer = typeof(Installer<,>).MakeGenericType(journaled.GenericTypeArguments);
        configurator = (IConfigureGrainContext)
            Activator.CreateInstance(installer, provider, DeclaredStates.ViewNameOf(grain))!;
        return true;
    }

    private sealed class Installer<TView, TEvent>(string provider, string stateName) : IConfigureGrainContext
        where TView : class, new()
        where TEvent : class
    {
        // Orleans creates its adaptor in the stage before.
        public void Configure(IGrainContext context) =>
            context.ObservableLifecycle.Subscribe(nameof(EventLogs), GrainLifecycleStage.SetupState + 1, _ =>
            {
                var adaptor = EventLogInternals<TView, TEvent>.Adaptor!;
                if (
                    context.GrainInstance is JournaledGrain<TView, TEvent> grain
                    && adaptor.GetValue(grain)
                        is PrimaryBasedLogViewAdaptor<TView, TEvent, SubmissionEntry<TEvent>> inner
                )
                {
                    var log = new EventLog<TView, TEvent>(inner, context);
                    adaptor.SetValue(grain, log);
                    context.SetComponent<IEventLog>(log);
                    HeldOutbox.Offer(context, provider, stateName, log);
                }

                return Task.CompletedTask;
            });
    }
}
