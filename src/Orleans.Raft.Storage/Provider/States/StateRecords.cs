using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Reads the records of a provider's groups as they are stored. For what a grain would see, use <see cref="StateAccess"/>.
/// </summary>
internal sealed class StateRecords(GroupRouter router, StateSerializers serializers)
{
    /// <inheritdoc cref="StateSerializers.Gate"/>
    public ReleaseGate Gate => serializers.Gate;

    /// <summary>Reads one record linearizably; null if there is none.</summary>
    public Task<RaftStateRecord?> ReadAsync(RaftStateId id, CancellationToken cancellationToken) =>
        FindAsync(id, RaftReadOptions.Linearizable, cancellationToken);

    /// <summary>Reads one record; null if there is none.</summary>
    public async Task<RaftStateRecord?> FindAsync(
        RaftStateId id,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        return await router.ReadAsync(location, options, cancellationToken) is { Exists: true } found
            ? await ToRecordAsync(location.Group.Id, new(location.Key, found), options, cancellationToken)
            : null;
    }

    /// <summary>Null for a family metadata row, which is not a grain's state.</summary>
    /// <exception cref="RaftException">The record is damaged, or its serializer could not be found out.</exception>
    public async ValueTask<RaftStateRecord?> ToRecordAsync(
        RaftGroupId group,
        KeyedRecord item,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var (key, record) = item;
        if (!RecordKey.TryParse(key.Span, out var grainId, out var stateName))
        {
            throw new RaftException(
                $"Group {group}: key {Convert.ToHexString(key.Span)}, version {record.Version}, is not in a known "
                    + "format."
            );
        }

        if (FamilyMetadata.IsMetadata(grainId))
        {
            return null;
        }

        return await OpenAsync(group, new(grainId, stateName), record, options, cancellationToken);
    }

    /// <summary>Checks and unpacks the record of a grain's state.</summary>
    /// <inheritdoc cref="ToRecordAsync" path="/exception"/>
    public async ValueTask<RaftStateRecord> OpenAsync(
        RaftGroupId group,
        RaftStateId id,
        GrainRecord record,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var grainId = id.GrainId;
        var stateName = id.StateName;
        await serializers.Gate.PassAsync(cancellationToken);
        if (record.Open(out var plain) is { } damage)
        {
            throw new RaftException(
                $"Group {group}: state '{stateName}' of grain {grainId}, version {record.Version}: {damage}."
            );
        }

        var serializerId = plain.Serializer;
        if (serializerId.IsNone)
        {
            var location = await router.LocateAsync(grainId, stateName, cancellationToken);
            serializerId = (
                await serializers.OfUnmarkedAsync(location, plain.Bytes, options, cancellationToken)
            ).SerializerId;
        }

        return new RaftStateRecord(
            grainId,
            stateName,
            serializerId,
            plain.Bytes,
            record.Version.ToString(),
            serializers
        );
    }
}
