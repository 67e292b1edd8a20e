using System.Collections.Concurrent;
using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Testing;

/// <summary>Records the explicit subscriptions of streams, which Orleans can list only for a stream that is known.</summary>
internal sealed class SubscriptionLog : IIncomingGrainCallFilter
{
    private const string Rendezvous = "Orleans.Streams.IPubSubRendezvousGrain";
    private const string Register = "RegisterConsumer";

    private readonly ConcurrentDictionary<GuidId, QualifiedStreamId> _made = new();

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences() =>
        (OrleansStreaming.Find(Rendezvous)?.GetMethods() ?? []).Any(static method =>
            method.Name == Register
            && method.GetParameters() is [var first, var second, ..]
            && first.ParameterType == typeof(GuidId)
            && second.ParameterType == typeof(QualifiedStreamId)
        )
            ? []
            : [$"{Rendezvous} lacks {Register}(GuidId, QualifiedStreamId, ...)"];

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (
            context.MethodName == Register
            && context.Request.GetArgumentCount() > 1
            && context.Request.GetArgument(0) is GuidId subscription
            && context.Request.GetArgument(1) is QualifiedStreamId stream
        )
        {
            _made[subscription] = stream;
        }

        return context.Invoke();
    }

    /// <summary>Ends them all through Orleans, which also tells the pulling agents.</summary>
    public Task EndAllAsync(IServiceProvider services, CancellationToken cancellationToken) =>
        Task.WhenAll(
            _made.Select(async one =>
            {
                var subscriptions = OrleansStreaming.PubSubOf(services, one.Value.ProviderName);
                await subscriptions.UnregisterConsumer(one.Key, one.Value, cancellationToken);
                _made.TryRemove(one);
            })
        );
}
