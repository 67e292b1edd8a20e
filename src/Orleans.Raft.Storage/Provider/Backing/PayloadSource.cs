using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Fetches a group's records from its other replicas.</summary>
internal interface IPayloadSource
{
    /// <summary>A record, or null where there is none.</summary>
    Task<GrainRecord?> FetchAsync(ReadOnlyMemory<byte> recordKey, CancellationToken cancellationToken);
}

/// <summary>Reads payloads from the other replicas of the group, linearizably.</summary>
internal sealed class GroupPayloadSource(string serviceId, string provider, GroupOrigin origin, RaftGroupFactory groups)
    : IPayloadSource
{
    /// <inheritdoc/>
    public async Task<GrainRecord?> FetchAsync(ReadOnlyMemory<byte> recordKey, CancellationToken cancellationToken)
    {
        if (!RecordKey.TryParse(recordKey.Span, out var grain, out var state))
        {
            throw new RaftException(
                $"{origin.Id}: key {Convert.ToHexString(recordKey.Span)} is not in a known format."
            );
        }

        var query = GrainQuery
            .Get(GrainSlot.Of(origin.SlotRule, serviceId, provider, grain, state), (ushort)origin.Groups, recordKey)
            .Encode();
        var group = groups.Get(origin.Id);
        return GrainAnswer
            .Decode(origin.Id, await group.ReadElsewhereAsync(query, cancellationToken).ConfigureAwait(false))
            .Record;
    }
}
