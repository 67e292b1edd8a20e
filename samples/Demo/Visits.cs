using Orleans.Streams;
using Orleans.Streams.Core;
using WebSilo;

namespace Demo;

/// <summary>One number that the page has got.</summary>
[GenerateSerializer]
public sealed record Visit(long Number, DateTimeOffset Time);

/// <summary>Stores a visit, whose number is its key.</summary>
public interface IVisitGrain : IGrainWithIntegerKey
{
    Task Record();
}

/// <inheritdoc cref="IVisitGrain"/>
public sealed class VisitGrain([PersistentState("visit", "raft")] IPersistentState<Visit> visit) : Grain, IVisitGrain
{
    public async Task Record()
    {
        visit.State = new Visit(this.GetPrimaryKeyLong(), DateTimeOffset.UtcNow);
        await visit.WriteStateAsync();
        await this.GetStreamProvider("events").GetStream<Visit>("visits", "all").OnNextAsync(visit.State);
        DeactivateOnIdle();
    }
}

/// <summary>Follows the stream of visits, and keeps the latest one. Its reminder counts the minutes.</summary>
[ImplicitStreamSubscription("visits")]
public sealed class LatestVisitGrain([PersistentState("latest", "raft")] IPersistentState<Visit> latest)
    : Grain,
        IGrainWithStringKey,
        IStreamSubscriptionObserver,
        IRemindable
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        GrainFactory.GetGrain<ICounterGrain>("minutes").Add();

    public async Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory)
    {
        await this.RegisterOrUpdateReminder("count-minutes", Minute, Minute);
        await handleFactory
            .Create<Visit>()
            .ResumeAsync(
                (visit, _) =>
                {
                    latest.State = visit;
                    return latest.WriteStateAsync();
                }
            );
    }
}
