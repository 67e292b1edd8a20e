using Orleans.Messaging;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The methods that <see cref="IGatewayListProvider"/> has from Orleans 10.4 on. Implementing them makes them virtual, and
/// only then does the runtime take them for Orleans' own.
/// </summary>
internal interface ICancellableGatewayListProvider : IGatewayListProvider
{
    Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken);

    Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken);
}
