using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>Gives a client or a silo access to stored states.</summary>
public static class RaftClusterClientExtensions
{
    /// <summary>
    /// The reader of a Raft grain storage, for queries and state feeds. It needs no setup in a client, and works with any
    /// clustering. In a silo that has the provider, it reads directly, also what is closed to clients. It is cheap to
    /// get, and can be shared among threads.
    /// </summary>
    /// <param name="client">An external client, or that of a silo.</param>
    /// <param name="provider">The name of the grain storage; that of the default storage if it is left out.</param>
    /// <exception cref="ArgumentException">The name is empty.</exception>
    public static IRaftStateReader GetRaftStateReader(
        this IClusterClient client,
        string provider = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME
    )
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrWhiteSpace(provider);
        return client.ServiceProvider.GetKeyedService<IRaftStateReader>(provider)
            ?? new ClientStateReader(client, provider);
    }
}
