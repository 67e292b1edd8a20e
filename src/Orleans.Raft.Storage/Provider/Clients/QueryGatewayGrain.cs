using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Storage.Provider;

/// <inheritdoc cref="IQueryGatewayGrain"/>
[StatelessWorker(1), Reentrant, GrainType("raft-query-gateway")]
internal sealed class QueryGatewayGrain(IServiceProvider services) : Grain, IQueryGatewayGrain
{
    private ClientReads Reads => field ??= FindReads();

    /// <inheritdoc/>
    public Task<GatewayPage> ReadPageAsync(
        string index,
        GatewayQuery query,
        PageRequest page,
        CancellationToken cancellationToken
    ) => Reads.ReadPageAsync(index, query, page, cancellationToken);

    /// <inheritdoc/>
    public Task<long> CountAsync(string index, GatewayQuery query, CancellationToken cancellationToken) =>
        Reads.CountAsync(index, query, cancellationToken);

    /// <inheritdoc/>
    public Task<byte[]> TotalAsync(
        string index,
        GatewayQuery query,
        int? groupedBy,
        int? value,
        CancellationToken cancellationToken
    ) => Reads.TotalAsync(index, query, new(groupedBy, value), cancellationToken);

    /// <inheritdoc/>
    public Task<GatewayChanges> ReadChangesAsync(
        string stateName,
        string signature,
        string? cursor,
        CancellationToken cancellationToken
    ) => Reads.ReadChangesAsync(stateName, signature, cursor, cancellationToken);

    private ClientReads FindReads()
    {
        this.GetPrimaryKeyLong(out var provider);
        return services.GetKeyedService<ClientReads>(provider ?? "")
            ?? throw new RaftException(
                $"The silo has no Raft grain storage '{provider}'. Pass the provider's name to GetRaftStateReader, and "
                    + "add that provider to every silo."
            );
    }
}
