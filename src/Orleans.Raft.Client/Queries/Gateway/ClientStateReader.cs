using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>A client's reader of one provider. It calls the silos' <see cref="IQueryGatewayGrain"/>.</summary>
internal sealed class ClientStateReader(IClusterClient client, string provider) : IRaftStateReader
{
    // Orleans sends all of a client's calls of one grain through the same silo, where one activation runs them on one
    // thread at a time.
    private const uint Gateways = 16;

    private static uint _calls;

    private readonly Serializer _serializer = client.ServiceProvider.GetRequiredService<Serializer>();

    /// <inheritdoc/>
    public RaftQuery<TState> Query<TState>(RaftIndex<TState> index)
    {
        ArgumentNullException.ThrowIfNull(index);
        return new(new ClientIndexReader<TState>(this, index), index);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<RaftChangePage<TState>> FollowAsync<TState>(
        RaftIndexBuilder<TState> states,
        string? cursor,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(states);
        var stateName = states.Target.StateName;
        var signature = states.Target.Signature;
        return FeedFollower.FollowAsync(ReadPageAsync, cursor, SiloTime.Of(client.ServiceProvider), cancellationToken);

        async Task<RaftChangePage<TState>> ReadPageAsync(string? after, CancellationToken stopping)
        {
            var page = await NextGateway().ReadChangesAsync(stateName, signature, after, stopping);
            return new()
            {
                IsReset = page.IsReset,
                Changes = Array.ConvertAll(page.Changes, Typed),
                Cursor = page.Cursor,
                HasMore = page.HasMore,
            };
        }

        RaftChangedState<TState> Typed(GatewayState change) =>
            new(change.GrainId, change.ETag, StateOf<TState>(change, stateName));
    }

    /// <summary>The grain for the next call.</summary>
    /// <exception cref="RaftException">No silo has its class.</exception>
    public IQueryGatewayGrain NextGateway()
    {
        try
        {
            return client.GetGrain<IQueryGatewayGrain>(Interlocked.Increment(ref _calls) % Gateways, provider);
        }
        catch (ArgumentException unknown)
        {
            throw new RaftException(
                "No silo answers the queries of clients. Start the client first, and upgrade all silos to "
                    + "Orleans.Raft.Storage 0.8.0 or later.",
                unknown
            );
        }
    }

    /// <summary>Deserializes a state; the default value if there is none.</summary>
    /// <exception cref="RaftException">It cannot be read as that type.</exception>
    public TState? StateOf<TState>(GatewayState sent, string stateName)
    {
        if (sent.ETag is null)
        {
            return default;
        }

        try
        {
            var state = _serializer.Deserialize<TState>(sent.State);
            MemberDigests.Require(sent.Digests.Span, [state], () => [_serializer.Deserialize<TState>(sent.State)]);
            return state;
        }
        catch (Exception exception)
        {
            // The state's own constructors and properties may throw anything.
            throw StateReading.Failed<TState>(new(sent.GrainId, stateName), exception);
        }
    }
}
