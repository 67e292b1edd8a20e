using System.IO.Hashing;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Admin;

/// <summary>
/// Lists the versions that one state has in the kept backups of this cluster, and of those that it was restored from.
/// The files have no index, so it reads each full backup and increment of the providers in question once.
/// </summary>
internal sealed class StateHistory(IServiceProvider services, StateIdArguments choice)
{
    private const int MaxVersions = 1000;

    private readonly BackupService _service = services.GetRequiredService<BackupService>();
    private readonly HashSet<string> _providers =
    [
        .. StateStore.Select(services, choice.Provider).Select(store => store.Provider),
    ];

    // What the links say about each matching state. A full backup that is silent about a state says that it did not
    // exist.
    private readonly List<(StateId Id, Version Version)> _found = [];
    private readonly List<(string Provider, Version Version)> _fulls = [];

    // By the name of an erasure's entry, the time of the first link that has it.
    private readonly Dictionary<string, DateTimeOffset> _erasures = [];

    /// <summary>Whether it tells the versions apart that an erasure has deleted since.</summary>
    public bool IncludesErased { get; init; }

    /// <summary>
    /// The versions, newest first, or an object with the <c>Problem</c> that there is no such state, or several.
    /// </summary>
    /// <param name="since">Chains that end before this are not read.</param>
    /// <param name="progress">Counts full backups.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    public async Task<object> FindAsync(
        DateTimeOffset since,
        IProgress<RaftBackupProgress> progress,
        CancellationToken cancellationToken
    )
    {
        var places = await _service.Peers.ListAsync();
        var metadata = _service.Silo.MetadataStore.Known;
        var listed = OfOwnLineage([.. places.SelectMany(place => place.Backups)], metadata).ToArray();
        var own = listed
            .Where(one => one.Problem is null)
            .OrderByDescending(one => one.Chain?.Increments)
            .DistinctBy(one => one.Id)
            .Where(one => (one.Chain?.Until ?? one.Time) >= since)
            .ToArray();
        List<string> unread =
        [
            .. places
                .Where(place => place.Failure is not null)
                .Select(place => $"{place.Silo} could not list its backups: {place.Failure}"),
            .. FindUnusable(listed, metadata, since),
        ];
        foreach (var (place, backup) in own.Index())
        {
            progress.Report(new(place, own.Length, $"Searching {backup.Name}."));
            try
            {
                await SearchAsync(backup, cancellationToken);
            }
            catch (Exception exception)
                when (exception is InvalidDataException or RaftException || ChainFiles.IsRefusal(exception))
            {
                unread.Add(exception.Message);
            }
        }

        try
        {
            var ids = _found
                .Where(one => one.Version.Bytes is not null)
                .Select(one => one.Id)
                .DistinctBy(id => $"{id}");
            var id = choice.Single(
                [.. ids.Select(one => (one, one))],
                $" in the {MessageText.Count(own.Length, "backup")} of this cluster"
            );
            var versions = VersionsOf(id, await FindErasuresAsync(id, cancellationToken));
            return new
            {
                State = StateView.Of(id, choice.Forms),
                choice.Ambiguity,
                Versions = versions.Take(MaxVersions),
                HasMore = versions.Count > MaxVersions,
                Unread = unread,
            };
        }
        catch (AdminException exception)
        {
            var doubt = unread.Count == 0 ? "" : $" Not all backups could be read. {unread[0]}";
            return new { Problem = new AdminProblem(exception.Status, exception.Message + doubt) };
        }
    }

    // A backup that is being written, or was interrupted, never had a version.
    private static IEnumerable<string> FindUnusable(
        RaftBackup[] listed,
        BackupMetadata metadata,
        DateTimeOffset since
    ) =>
        listed
            .Where(one => one.Id == Guid.Empty || ChainListing.IsRefused(one))
            .Where(one => one.Cluster == Guid.Empty || (one.Chain?.Until ?? one.Time) >= since)
            .Where(one => !Array.Exists(listed, copy => copy.Name == one.Name && copy.Problem is null))
            .Select(one => one.Problem)
            .Union(metadata.Faults.Where(fault => fault.GoneSince >= since).Select(fault => fault.Problem))
            .OfType<string>();

    // A backup whose manifest cannot be read may be of any cluster.
    private IEnumerable<RaftBackup> OfOwnLineage(RaftBackup[] all, BackupMetadata metadata)
    {
        var clusters = new HashSet<Guid>();
        var own = _service.Silo.Cluster;
        var lineages = Lineage.AllOf(all.Select(RestorePointSearchResult.Of), DateTimeOffset.MaxValue);
        for (Guid? next = own; next is { } cluster && clusters.Add(cluster); )
        {
            next = (metadata.OriginOf(cluster) ?? Array.Find(lineages, one => one.Cluster == cluster)?.Origin)?.Cluster;
        }

        return all.Where(one => one.Cluster == Guid.Empty || clusters.Contains(one.Cluster));
    }

    // Up to the first link that cannot be read, since no later one could be restored.
    private async Task SearchAsync(RaftBackup backup, CancellationToken cancellationToken)
    {
        var sink = await _service.Peers.FindAsync(backup.Name, backup.Id, cancellationToken);
        var keys = _service.Silo.Keys;
        var listing = await ChainListing.ReadAsync(sink, backup.Name, cancellationToken);
        var kept = await new ChainInspector(sink, keys).InspectAsync(
            backup.Name,
            listing.Increments[backup.Name],
            RetainedBackup.Of(backup),
            failed: null,
            cancellationToken
        );
        var chain = await BackupChain.ReadAsync(
            sink,
            kept?.Intact?.Newest ?? backup.Name,
            keys,
            progress: null,
            cancellationToken
        );
        var reader = new PartReader(sink, "Searching", 0, progress: null);
        foreach (var link in chain.Links.Reverse())
        {
            foreach (var part in link.Parts.Where(part => _providers.Contains(part.Name) && !part.IsElsewhere))
            {
                var absent = new Version(link.Name, link.Time, link.Cluster, Bytes: null, Checksum: null);

                // The records are known to be the manifest's only at the end of the file.
                if (part.Records != 0)
                {
                    var records = await reader
                        .ReadRecordsAsync(link, part, keys, cancellationToken)
                        .Where(record => !IsErasure(record, link.Time) && choice.Matches(record))
                        .Select(record =>
                            (
                                new StateId(part.Name, RecordKey.Create(record.GrainId, record.StateName)),
                                absent.With(record)
                            )
                        )
                        .ToListAsync(cancellationToken);
                    _found.AddRange(records);
                }

                if (link.Increment is null)
                {
                    _fulls.Add((part.Name, absent));
                }
            }
        }

        if (kept?.Fault is { } fault)
        {
            throw new InvalidDataException(fault.Problem);
        }
    }

    private bool IsErasure(RaftStateRecord record, DateTimeOffset time)
    {
        if (record.IsDeleted || ErasedKeys.EntryIn(record) is not { } entry)
        {
            return false;
        }

        if (!_erasures.TryGetValue(entry.Name, out var first) || time < first)
        {
            _erasures[entry.Name] = time;
        }

        return true;
    }

    // The cluster also has the erasures of those that it was restored from.
    private async Task<ErasureEntry[]> FindErasuresAsync(StateId id, CancellationToken cancellationToken)
    {
        var router = services.GetRequiredKeyedService<GroupRouter>(id.Provider);
        var entries = await ErasedKeys.ListAsync(router, cancellationToken).ToListAsync(cancellationToken);
        return [.. new ErasedKeys(entries).Find(StateStore.IdOf(id.Key).GrainId)];
    }

    private Version Mark(Version version, ErasureEntry[] erasures)
    {
        var isErased = Array.Exists(erasures, one => one.Follows(version.Time, IsInBackup(one)));
        if (version.Bytes is null || !isErased)
        {
            return version;
        }

        return IncludesErased
            ? version with
            {
                IsErased = true,
            }
            : version with
            {
                IsErased = true,
                Bytes = null,
                Checksum = null,
            };

        bool IsInBackup(ErasureEntry entry) =>
            _erasures.TryGetValue(entry.Name, out var first) && first <= version.Time;
    }

    // Each version with the first restore point that has it.
    private List<Version> VersionsOf(StateId id, ErasureEntry[] erasures)
    {
        var restorePoints = _found
            .Where(one => one.Id.Provider == id.Provider && one.Id.Key.AsSpan().SequenceEqual(id.Key))
            .Select(one => one.Version)
            .UnionBy(_fulls.Where(one => one.Provider == id.Provider).Select(one => one.Version), one =>
                (one.Mark, one.Time)
            );
        var versions = new List<Version>();
        foreach (var restorePoint in restorePoints.OrderBy(one => one.Time).Select(one => Mark(one, erasures)))
        {
            var last = versions.LastOrDefault();
            if (restorePoint.Checksum != last?.Checksum || restorePoint.IsErased != (last?.IsErased ?? false))
            {
                versions.Add(restorePoint);
            }
        }

        versions.Reverse();
        return versions;
    }

    /// <summary>The state at a restore point. Without a length and a checksum, it did not exist, or is erased.</summary>
    private sealed record Version(string Mark, DateTimeOffset Time, Guid Cluster, int? Bytes, string? Checksum)
    {
        public bool IsErased { get; init; }

        public Version With(RaftStateRecord record) =>
            record.IsDeleted
                ? this
                : this with
                {
                    Bytes = record.Payload.Length,
                    Checksum = Convert.ToHexStringLower(XxHash64.Hash(record.Payload.Span)),
                };
    }
}
