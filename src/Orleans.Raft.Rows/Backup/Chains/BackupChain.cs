using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// What a restore of one restore point needs: a full backup, or an increment with all its predecessors down to a full backup
/// (docs/safety/backups.md#increments). Each increment names its predecessor's id, so a chain can't mix the backups
/// of two histories, whatever their names and times are.
/// </summary>
internal sealed class BackupChain
{
    private BackupChain(List<RaftBackup> links) => Links = links;

    /// <summary>The manifests, the newest first. The last one is the full backup's.</summary>
    public IReadOnlyList<RaftBackup> Links { get; }

    /// <summary>The backup or increment that was asked for.</summary>
    public RaftBackup Newest => Links[0];

    public RaftBackup Base => Links[^1];

    /// <summary>
    /// <see cref="Newest"/> with parts that describe the whole chain. Their records include those that later ones replace.
    /// </summary>
    public RaftBackup Whole => field ??= Newest with { Parts = [.. Newest.Parts.Select(Sum)] };

    /// <summary>Reads and checks the manifests of a backup or increment and of its predecessors.</summary>
    /// <param name="sink">Where they are.</param>
    /// <param name="name">The newest one.</param>
    /// <param name="keys">Authenticate the manifests; null leaves that out.</param>
    /// <param name="progress">Counts manifests.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="InvalidDataException">One of them is missing, incomplete or damaged.</exception>
    /// <exception cref="RaftException">There is none of that name, or a key is missing or wrong.</exception>
    public static async Task<BackupChain> ReadAsync(
        IRaftBackupSink sink,
        string name,
        BackupKeys? keys,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        List<RaftBackup> links = [await sink.GetCompleteAsync(name, cancellationToken)];
        keys?.RequireAuthentic(links[0]);
        if (
            IncrementName.Parse(name) is { } named
            && (named.Base, named.Number) != (links[0].Increment?.Base, links[0].Increment?.Number)
        )
        {
            throw BackupManifest.Damaged(name, "another one has taken its place");
        }

        while (links[^1] is { Increment: { } place } later)
        {
            progress?.Report(new(links.Count, 0, "Reading the manifests of the chain."));
            var earlier = await sink.FindAsync(place.Previous, cancellationToken);
            if (WhyNotBefore(earlier, later) is { } reason)
            {
                throw BackupManifest.Damaged(place.Previous, $"'{later.Name}' builds on it, but {reason}");
            }

            keys?.RequireAuthentic(earlier!);
            links.Add(earlier!);
        }

        return new(links);
    }

    /// <summary>The parts of one family in all links, the newest first.</summary>
    public IEnumerable<(RaftBackup Link, RaftBackupPart Part)> PartsOf(RaftBackupPart part) =>
        Links.Select(link => (link, link.Parts.First(one => one.File == part.File)));

    /// <summary>
    /// A family's records as of the newest restore point, each once. The links are read from the newest to the oldest,
    /// and the first record of each key decides. A restore therefore writes only final values, and may be repeated.
    /// </summary>
    /// <param name="part">Names the family.</param>
    /// <param name="reader">Reads the files.</param>
    /// <param name="keys">Decrypt them.</param>
    /// <param name="scratch">A directory for a temporary file, if there are many changes.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    public async IAsyncEnumerable<RaftStateRecord> ReadAsync(
        RaftBackupPart part,
        PartReader reader,
        BackupKeys keys,
        string? scratch,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var seen = Links.Count == 1 ? null : new SeenRecordKeys(scratch);
        foreach (
            var (link, own) in PartsOf(part).Where(static one => one.Link.Increment is null || one.Part.Records > 0)
        )
        {
            await foreach (var record in reader.ReadRecordsAsync(link, own, keys, cancellationToken))
            {
                var isFinal = seen is null || (link.Increment is null ? !seen.Contains(record) : seen.Add(record));
                if (isFinal && !record.IsDeleted)
                {
                    // A payload is a slice of its block, most of which later links may have replaced.
                    yield return seen is null
                        ? record
                        : new(record.GrainId, record.StateName, record.SerializerId, record.Payload.ToArray());
                }
            }
        }
    }

    private static string? WhyNotBefore(RaftBackup? earlier, RaftBackup later) =>
        earlier switch
        {
            null => "it is missing",
            { Problem: not null } => "it is incomplete",
            _ when earlier.Id != later.Increment!.PreviousId
                    || (earlier.Increment?.Number ?? 0) != later.Increment.Number - 1 =>
                "another one has taken its place",
            _ when !earlier
                    .Parts.Select(static one => one.File)
                    .SequenceEqual(later.Parts.Select(static one => one.File)) => "it has other parts",
            _ when (earlier.Encryption is null) != (later.Encryption is null) => "only one of the two is encrypted",
            _ => null,
        };

    private RaftBackupPart Sum(RaftBackupPart newest) =>
        newest with
        {
            Records = PartsOf(newest).Sum(static one => one.Part.Records),
            Bytes = PartsOf(newest).Sum(static one => one.Part.Bytes),
            LargestRecord = PartsOf(newest).Max(static one => one.Part.LargestRecord),
            FeatureLevel = PartsOf(newest).Max(static one => one.Part.FeatureLevel),
        };
}
