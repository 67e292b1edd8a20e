using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Gateways for clients, from any voter that answers. The table as that voter has it is enough, so that clients find
/// gateways also without a majority of voters.
/// </summary>
internal sealed class RaftGatewayListProvider(ClusteringNode node, IOptions<GatewayOptions> options)
    : IGatewayListProvider,
        IAsyncDisposable
{
    private static readonly TimeSpan LongestAvoidance = TimeSpan.FromMilliseconds(500);

    private readonly GatewayOptions _options = options.Value;

    /// <summary>
    /// How long a client avoids a gateway that announced its stop or could not be reached, although the table shows the
    /// gateway as active. Short because of rolling restarts: the client would otherwise still avoid all restarted silos
    /// and keep calling through the last silo to stop. Calls that are under way when that silo closes get no answer
    /// before the response timeout.
    /// </summary>
    public TimeSpan MaxStaleness =>
        _options.GatewayListRefreshPeriod < LongestAvoidance ? _options.GatewayListRefreshPeriod : LongestAvoidance;

    /// <inheritdoc/>
    public bool IsUpdatable => true;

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
        var view = await node.RunAsync(
                token => node.Client.ReadAsync(isLinearizable: false, token),
                whenStopping: null,
                cancellationToken
            )
            .ConfigureAwait(false);
        node.Learn(view);
        return
        [
            .. view
                .Rows.Values.Where(static row => row.Status == (int)SiloStatus.Active && row.ProxyPort > 0)
                .Select(static row => Gateway(row)),
        ];
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => node.DisposeAsync();

    private static Uri Gateway(SiloRow row)
    {
        var silo = SiloAddress.FromParsableString(row.Silo);
        return SiloAddress.New(silo.Endpoint.Address, row.ProxyPort, silo.Generation).ToGatewayUri();
    }
}
