using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Changes how the pulling agents of Raft streams deal with slow and absent subscribers. Other calls only pass.</summary>
/// <remarks>
/// <para>
/// An agent reads nothing of its queue while it asks a stream's subscribers for their tokens, and retries that for a
/// minute. So a subscriber that is slow to answer counts as one without a token. Its cursor then begins with an empty
/// batch, which it answers with its token if it has one.
/// </para>
/// <para>
/// An agent ends a client's subscription as soon as no gateway knows that client, which is also so when the silos have
/// restarted and the client has yet to reconnect. So for a while that counts as a delivery that has to be retried.
/// </para>
/// <para>
/// An agent that stops waits for its deliveries, and Orleans starts no other agent of the silo meanwhile. So that wait ends
/// at once. The agent no longer moves its cursors then, so the batch stays undelivered in the checkpoint.
/// </para>
/// <para>
/// Each attempt to deliver is a <see cref="DeliveryAttempt"/>. An agent registers for a stream only when its earlier
/// registration is removed (<see cref="StaleProducerRemover"/>). No call reaches a stand-in
/// (<see cref="SubscriberBindings.SubscriberOf"/>).
/// </para>
/// </remarks>
internal sealed class AgentCallFilter(TimeProvider time, CallMonitor monitor, IServiceProvider services)
    : IOutgoingGrainCallFilter
{
    /// <summary>An idle client reconnects when it next refreshes its list of gateways, by default within a minute.</summary>
    public static readonly TimeSpan ReconnectLimit = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan HandshakeLimit = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<IGrainContext, PullingAgentContext> _agents = new(
        ReferenceEqualityComparer.Instance
    );

    /// <summary>An agent has started, or started again.</summary>
    public void Add(IGrainContext context, PullingAgentContext agent) => _agents[context] = agent;

    /// <inheritdoc/>
    public Task Invoke(IOutgoingGrainCallContext context) =>
        context.SourceContext is not { } source || !_agents.TryGetValue(source, out var agent)
            ? context.Invoke()
            : context.MethodName switch
            {
                OrleansStreaming.Deliver when IsToStandIn(context) => DeliverUnmappedAsync(context, agent),
                _ when IsToStandIn(context) => AnswerWithoutToken(context),
                OrleansStreaming.Deliver => DeliverAsync(context, agent, () => CallAsync(context, agent.Cache)),
                OrleansStreaming.AskForToken when CallMonitor.IsProbing => context.Invoke(),
                OrleansStreaming.AskForToken
                    when agent.Subscriptions.SkipsHandshake(context.TargetId, SubscriptionOf(context)) =>
                    AnswerWithoutToken(context),
                OrleansStreaming.AskForToken when agent.Cache.IsFiltered => AskPatientlyAsync(context, agent.Cache),
                OrleansStreaming.AskForToken => AskAsync(context, agent.Cache),
                OrleansStreaming.Register => RegisterAsync(context, agent),
                _ => context.Invoke(),
            };

    private static Task RegisterAsync(IOutgoingGrainCallContext call, PullingAgentContext agent)
    {
        var stream = ((QualifiedStreamId)call.Request.GetArgument(0)!).StreamId;
        return agent.Registrations.FollowAsync(stream, async () =>
        {
            await agent.StaleProducers.KeepAsync(agent.Id, stream).WaitAsync(agent.Cache.Stopping.Token);
            await call.Invoke();
        });
    }

    private static Task AnswerWithoutToken(IOutgoingGrainCallContext call)
    {
        call.Result = null;
        return Task.CompletedTask;
    }

    private static bool IsToStandIn(IOutgoingGrainCallContext call) =>
        SubscriberBindings.IsStandIn(call.TargetId)
        && call.Request.GetArgument(0) is GuidId subscription
        && OrleansStreaming.IsImplicit(subscription.Guid);

    // The position of a subscription that has ended would stay for good.
    private static void SetPosition(PullingAgentContext agent, StreamId stream, Guid subscription, long next)
    {
        if (agent.Cache.Has(stream, subscription))
        {
            agent.Positions.Set(stream, subscription, next);
        }
    }

    private static Guid SubscriptionOf(IOutgoingGrainCallContext call) => ((GuidId)call.Request.GetArgument(0)!).Guid;

    private async Task AskAsync(IOutgoingGrainCallContext call, QueueCache cache)
    {
        var subscription = SubscriptionOf(call);
        var asking = call.Invoke();
        await asking.CompletesWithinAsync(HandshakeLimit, time, CancellationToken.None);
        if (!asking.IsCompletedSuccessfully)
        {
            // If the subscriber keeps failing, the agent reports that when it delivers the empty batch.
            asking.Ignore();
            cache.OnUnanswered(subscription);
            call.Result = null;
        }

        cache.Answers.Add(call.Result, subscription, isOfDelivery: false);
    }

    // A stream filter would drop the empty batch, so the agent has to wait for the answer, unless it stops.
    private async Task AskPatientlyAsync(IOutgoingGrainCallContext call, QueueCache cache)
    {
        var subscription = SubscriptionOf(call);
        var asking = CallAsync(call, cache);
        asking.Ignore();
        await asking.WaitAsync(cache.Stopping.Token);
        cache.Answers.Add(call.Result, subscription, isOfDelivery: false);
    }

    // The application's predicate or mapper may have thrown only for a while, so each attempt asks it again.
    private async Task DeliverUnmappedAsync(IOutgoingGrainCallContext call, PullingAgentContext agent)
    {
        var stream = ((StreamBatch)call.Request.GetArgument(2)!).StreamId;
        var (grain, error) = agent
            .Provider.Subscribers.Classes.GetValueOrDefault(call.TargetId.Type)
            ?.Bindings?.Map(stream)
            ?? default;
        if (grain is { } found && found != call.TargetId)
        {
            var subscriber = services.GetRequiredService<IGrainFactory>().GetGrain(found);
            call.Result = await OrleansStreaming.ForwardAsync(call, subscriber);
            return;
        }

        await DeliverAsync(call, agent, () =>
        {
            if (grain is not null)
            {
                return call.Invoke();
            }

            return error is null
                ? AnswerWithoutToken(call)
                : Task.FromException(new RaftException($"{error}", error.Cause));
        });
    }

    private async Task DeliverAsync(IOutgoingGrainCallContext call, PullingAgentContext agent, Func<Task> send)
    {
        try
        {
            var batch = (StreamBatch)call.Request.GetArgument(2)!;
            var subscription = SubscriptionOf(call);
            SetPosition(agent, batch.StreamId, subscription, batch.FirstNumber);
            var turns = await agent.Failures.TakeTurnAsync(
                batch.StreamId,
                subscription,
                batch.FirstNumber,
                agent.Cache.Stopping.Token
            );
            var attempt = new DeliveryAttempt(call, agent, monitor).RunAsync(send);
            turns?.EndAfterAsync(attempt).Ignore();
            call.Result = await attempt;
            agent.Cache.Answers.Add(call.Result, subscription, isOfDelivery: true);
            if (batch.HasEvents && call.Result is null)
            {
                SetPosition(agent, batch.StreamId, subscription, batch.Parts[^1].Number + 1);
            }
        }
        catch (OperationCanceledException) when (agent.Cache.Stopping.IsCancellationRequested)
        {
            // An error would be reported to the subscriber and to the application's failure handler.
            call.Result = null;
        }
    }

    private Task CallAsync(IOutgoingGrainCallContext call, QueueCache cache) =>
        call.TargetId.IsClient() ? CallClientAsync(call, cache) : call.Invoke();

    private async Task CallClientAsync(IOutgoingGrainCallContext call, QueueCache cache)
    {
        var subscription = SubscriptionOf(call);
        try
        {
            await call.Invoke();
            cache.Unreachable.Remove(subscription);
        }
        catch (ClientNotAvailableException exception)
        {
            cache.Unreachable.TryAdd(subscription, time.GetTimestamp());
            if (time.GetElapsedTime(cache.Unreachable[subscription]) >= ReconnectLimit)
            {
                throw;
            }

            throw new StreamEventDeliveryFailureException(
                $"The client {call.TargetId} is not connected. Its subscription ends unless it reconnects within "
                    + $"{ReconnectLimit.TotalMinutes} minutes.",
                exception
            );
        }
        catch (Exception exception) when (exception is not (TimeoutException or OrleansException))
        {
            // The subscriber's own error shows that its client is connected.
            cache.Unreachable.Remove(subscription);
            throw;
        }
    }
}
