using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Creates the participant of a transactional state, and connects it to its activation.</summary>
internal sealed class ParticipantFactory(
    IGrainContextAccessor contexts,
    PerProvider<GroupRouter> routers,
    PerProvider<LocalIndexes> localIndexes,
    IGrainFactory grains,
    TransactionalStateOptions options,
    TimeProvider time,
    IClock clock,
    RecentRefusals refusals,
    ILogger logger
)
{
    public Participant<TState> Create<TState>(
        IGrainContext activation,
        TransactionalStateConfiguration config,
        string provider,
        IGrainStorage storage,
        ITransactionDataCopier<TState> copier
    )
        where TState : class, new()
    {
        var indexes = localIndexes.Get(provider).Of(activation.GrainId.Type, config.StateName) ?? [];
        var unique = Array.FindAll(indexes, static index => index.Stored.IsUnique);
        var id = new RaftStateId(activation.GrainId, config.StateName);
        var record = new ParticipantRecord<TState>(id, storage, routers.Get(provider))
        {
            DoWritesShow =
                OutboxAttachments.OutboxOf(storage)?.Options.ChangeFeedProvider is not null
                || Array.Exists(indexes, static index => index.Stored.IsOfWriteTime),
        };
        var roles = config.SupportedRoles | ParticipantRoles.Current;
        var self = new ParticipantId(config.StateName, activation.GrainReference, roles);
        var participant = new Participant<TState>(
            self,
            record,
            new GrainPeers(self, grains, logger),
            options,
            time,
            new(clock),
            copier.DeepCopy
        )
        {
            IsLeaving = () => GrainCallerResolver.IsDeactivating(activation),
            OnCommitRefused = refusal => refusals.Add(activation.GrainId, refusal),
            UniqueValuesOf = unique is [] ? null : value => UniqueValuesOf(unique, value),
        };
        TransactionEndpoint.Add(contexts, refusals, config.StateName, participant);
        return participant;
    }

    private static string[] UniqueValuesOf(LocalIndex[] indexes, object value)
    {
        try
        {
            return
            [
                .. from index in indexes
                from indexKey in index.Declared.Declaration.IndexKeysOf(value)
                select $"{index.Id} {Convert.ToHexString(indexKey)}",
            ];
        }
        catch (Exception)
        {
            // A later update may still complete the value. If none does, its write reports the selector's error.
            return [];
        }
    }
}
