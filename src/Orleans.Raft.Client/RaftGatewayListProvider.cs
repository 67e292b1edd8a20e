using Orleans.Configuration;
using Orleans.Messaging;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Gateways for clients, from any voter that answers. The table as that voter has it is enough, so that clients find
/// gateways also without a majority of voters.
/// </summary>
internal sealed class RaftGatewayListProvider(ClusteringNode node, OrleansConnections? connections = null)
    : ICancellableGatewayListProvider,
        IAsyncDisposable
{
    private readonly GatewayHistory _history = new(node.Time);

    /// <inheritdoc cref="GatewayHistory.Avoidance"/>
    public TimeSpan MaxStaleness => _history.Avoidance;

    /// <inheritdoc/>
    public bool IsUpdatable => true;

    /// <summary>A client leaves a silent gateway only at a refresh, which costs one voter a read from its memory.</summary>
    public static void RefreshOften(GatewayOptions options)
    {
        if (options.GatewayListRefreshPeriod == new GatewayOptions().GatewayListRefreshPeriod)
        {
            options.GatewayListRefreshPeriod = TimeSpan.FromSeconds(1);
        }
    }

    /// <inheritdoc/>
    public Task InitializeGatewayListProvider() => node.StartAsync(CancellationToken.None);

    /// <inheritdoc/>
    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken) =>
        node.StartAsync(cancellationToken);

    /// <inheritdoc/>
    public Task<IList<Uri>> GetGateways() => GetGatewaysAsync(CancellationToken.None);

    /// <inheritdoc/>
    public async Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken)
    {
        var view = _history.Newest(await ReadAsync(cancellationToken).ConfigureAwait(false));
        node.Learn(view);
        var known = connections is { AreKnown: true } ? connections : null;

        // Orleans closes the connection to a gateway that has left the list, unless it has announced its stop. The
        // table can be faster than that announcement.
        GatewayHistory.Stopping(view).ForEach(gateway => known?.Drain(gateway));

        // It lets the calls on a closed connection wait for the response timeout.
        _history.Follow(view).ForEach(gateway => known?.FailCalls(gateway));
        return [.. GatewayHistory.Listed(view).Select(static row => GatewayHistory.GatewayOf(row).ToGatewayUri())];
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => node.DisposeAsync();

    // The voters run in the silos, so they are away whenever the cluster is. A starting client must then get the exception
    // that Orleans throws for a cluster without gateways, which its retry filters know. If all voters reject this client,
    // waiting does not help.
    private async Task<TableView> ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await node.RunAsync(
                    token => node.Client.ReadAsync(isLinearizable: false, token),
                    whenStopping: null,
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
        catch (TableUnavailableException failure)
            when (node.Links.All.Any(static link => link.Refusal is null && link.Rejection is null))
        {
            throw new SiloUnavailableException(
                $"No gateway is known, because no voter of the cluster has answered. {node.DescribeWaiting()}",
                failure
            );
        }
    }
}
