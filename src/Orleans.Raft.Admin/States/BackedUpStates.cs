using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Erasure;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>
/// Finds one state in a backup. The files have no index, so it reads those of the providers in question to their ends,
/// and reports a state only if they match their checksums.
/// </summary>
internal sealed class BackedUpStates(IServiceProvider services, StateIdArguments choice)
{
    private readonly Dictionary<string, StateStore> _stores = StateStore
        .Select(services, choice.Provider)
        .ToDictionary(store => store.Provider);

    // The names of the erasures' entries in the searched parts.
    private readonly HashSet<string> _erasures = [];

    /// <summary>Whether it shows a state whose grain was erased since the backup.</summary>
    public bool IncludesErased { get; init; }

    /// <summary>A <see cref="StateValueView"/>, or an object with the <c>Problem</c> that there is none, or several.</summary>
    public async Task<object> FindAsync(
        IRaftBackupSink sink,
        RaftBackup backup,
        IProgress<RaftBackupProgress> progress,
        CancellationToken cancellationToken
    )
    {
        var found = new List<(StateId Id, RaftStateRecord Record)>();
        var silo = services.GetRequiredService<BackupContext>();
        var source = new ReadAheadSink(sink);
        var chain = await BackupChain.ReadAsync(source, backup.Name, silo.Keys, progress, cancellationToken);
        RaftBackupPart[] parts = [.. chain.Whole.Parts.Where(part => _stores.ContainsKey(part.Name))];
        var place =
            $" in the backup '{backup.Name}'"
            + (RestorePointTexts.Elsewhere(parts) is { } lacking ? $" (it lacks {lacking})" : "");
        var reader = new PartReader(source, "Searching", parts.Sum(static part => part.Bytes), progress);
        foreach (var part in parts)
        {
            await SearchAsync(part, chain.ReadAsync(part, reader, silo.Keys, silo.DataDirectory, cancellationToken));
        }

        var committed = new HashSet<Guid>();
        if (found.Exists(one => _stores[one.Id.Provider].Access.HasPrepared(one.Record)))
        {
            await FindCommitsAsync(chain, source, committed, progress, cancellationToken);
        }

        var resolved =
            from one in found
            let record = _stores[one.Id.Provider].Access.Resolve(one.Record, committed)
            where record is not null
            select (one.Id, (one.Id, record));
        try
        {
            var (id, record) = choice.Single([.. resolved], place);
            return StateValueView.Of(StateView.Of(id, choice.Forms), record, choice.Forms) with
            {
                Ambiguity = choice.Ambiguity,
                ErasureWarning = IncludesErased
                    ? null
                    : await RequireUnerasedAsync(record.GrainId, sink, backup, cancellationToken),
                Backup = new { backup.Name, backup.Time },
            };
        }
        catch (AdminException exception)
        {
            return new { Problem = new AdminProblem(exception.Status, exception.Message) };
        }

        async Task SearchAsync(RaftBackupPart part, IAsyncEnumerable<RaftStateRecord> records)
        {
            await foreach (var record in records)
            {
                if (ErasedKeys.EntryIn(record) is { } erasure)
                {
                    _erasures.Add(erasure.Name);
                }

                if (!choice.Matches(record))
                {
                    continue;
                }

                var id = RecordKey.Create(record.GrainId, record.StateName);
                var own = new StateId(part.Name, id);
                found.Add((own, _stores[part.Name].ToRecord(id, record.SerializerId, record.Payload)));
            }
        }
    }

    // Returns a warning if that could not be checked.
    private async Task<string?> RequireUnerasedAsync(
        GrainId grain,
        IRaftBackupSink sink,
        RaftBackup backup,
        CancellationToken cancellationToken
    )
    {
        var finder = services.GetRequiredService<ErasureFinder>();
        var known = await finder.ReadListsAsync(sink, backup.ServiceId, backup.Time, cancellationToken);
        await finder.AddOwnAsync(known, _stores.ContainsKey, cancellationToken);
        known.HasList |= backup.Cluster == services.GetRequiredService<BackupContext>().Cluster;
        if (known.After(backup.Time, _erasures.Contains).Find(grain).FirstOrDefault() is not { } erasure)
        {
            return known.Warning;
        }

        var when = erasure.Deleted is { } deleted ? $" at {RestorePointTime.Show(deleted)}," : "";
        throw new AdminException(
            409,
            $"The grain {choice.Forms.Describe(grain)} was erased{when} after the backup '{backup.Name}'. To read or "
                + "restore its state all the same, add --include-erased."
        );
    }

    // The manager of a transaction may be in any provider.
    private async Task FindCommitsAsync(
        BackupChain chain,
        IRaftBackupSink source,
        HashSet<Guid> committed,
        IProgress<RaftBackupProgress> progress,
        CancellationToken cancellationToken
    )
    {
        var silo = services.GetRequiredService<BackupContext>();
        var stores = StateStore.Select(services, name: null).ToDictionary(static store => store.Provider);
        RaftBackupPart[] parts = [.. chain.Whole.Parts.Where(part => stores.ContainsKey(part.Name))];
        var reader = new PartReader(source, "Searching", parts.Sum(static part => part.Bytes), progress);
        foreach (var part in parts)
        {
            await foreach (
                var record in chain.ReadAsync(part, reader, silo.Keys, silo.DataDirectory, cancellationToken)
            )
            {
                committed.UnionWith(stores[part.Name].Access.CommitsOf(record));
            }
        }
    }
}
