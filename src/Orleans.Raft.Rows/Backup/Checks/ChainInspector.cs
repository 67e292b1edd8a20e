using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Finds out how far a chain can be restored, without reading its records: each link has its manifest and its files in
/// their lengths, follows its predecessor, and has a key that is at hand. Manifests never change, so one is read again
/// only if the listing shows another file in its place. A listing also shows files that cannot be read, so the largest
/// part of the full backup is opened: lifecycle rules may leave small files out of the archive.
/// Of the intact beginning of a chain, only the last manifest and a digest of the listing are remembered.
/// </summary>
/// <param name="sink">Where the chains are.</param>
/// <param name="keys">The keys that a restore would have; null if they are not known.</param>
internal sealed class ChainInspector(IRaftBackupSink sink, BackupKeys? keys)
{
    private const int LinksAtOnce = 16;

    private readonly ConcurrentDictionary<string, (RaftBackupFile File, RaftBackup Manifest)> _read = new();
    private readonly ConcurrentDictionary<string, IntactLinks> _intact = new();

    /// <summary>Inspects a chain; null if there is no sign that its full backup was ever complete.</summary>
    /// <param name="name">The full backup.</param>
    /// <param name="increments">Its increments, in any order.</param>
    /// <param name="known">What is known to have been there.</param>
    /// <param name="failed">The number of a link that has failed a verification, and so is not intact.</param>
    /// <param name="cancellationToken">Ends the inspection.</param>
    /// <exception cref="IOException">The sink does not give a file, which may be intact.</exception>
    public async Task<RetainedBackup?> InspectAsync(
        string name,
        IEnumerable<IncrementName> increments,
        RetainedBackup? known,
        int? failed,
        CancellationToken cancellationToken
    )
    {
        var files = await ChainFiles.ReadAsync(sink, name, cancellationToken);
        IncrementName[] present =
        [
            .. increments.Where(one => files.MayHave(one.Text)).OrderBy(static one => one.Number),
        ];
        var first = await ExamineAsync(files, name, [], cancellationToken);
        if (first.Manifest is not { } full)
        {
            var problem = first.Problem
                ?? (
                    present.Length > 0 || first.Plan is not null
                        ? BackupManifest.Damaged(name, $"{BackupManifest.Complete} is missing").Message
                        : null
                );
            return known is null || problem is null
                ? null
                : known with
                {
                    Intact = null,
                    Fault = new(name, 0, problem),
                };
        }

        if (full.Parts.MaxBy(static part => part.Bytes) is { } largest)
        {
            await sink.HasAsync(name, largest.File, cancellationToken);
        }

        return await InspectLinksAsync(
            files,
            (name, full, first.Problem),
            present,
            (known?.Increments ?? 0, failed),
            cancellationToken
        );
    }

    /// <summary>Examines some increments, several at a time.</summary>
    public static async Task<List<(IncrementName Name, ChainLinkState State)>> ExamineAllAsync(
        IEnumerable<IncrementName> increments,
        Func<IncrementName, Task<ChainLinkState>> examine
    )
    {
        var links = new List<(IncrementName Name, ChainLinkState State)>();
        foreach (var some in increments.Chunk(LinksAtOnce))
        {
            links.AddRange(await Task.WhenAll(some.Select(async one => (one, await examine(one)))));
        }

        return links;
    }

    /// <summary>Frees the manifests of the links that are gone.</summary>
    public void KeepOnly(ChainListing listing)
    {
        var names = listing
            .Increments.SelectMany(static chain => chain)
            .Select(static one => one.Text)
            .Concat(listing.Bases);
        foreach (var name in _read.Keys.Concat(_intact.Keys).Except(names))
        {
            _intact.TryRemove(name, out _);
            _read.TryRemove(name, out _);
        }
    }

    private async Task<RetainedBackup> InspectLinksAsync(
        ChainFiles files,
        (string Name, RaftBackup Manifest, string? Problem) first,
        IncrementName[] present,
        (int Increments, int? Failed) known,
        CancellationToken cancellationToken
    )
    {
        var name = first.Name;
        var full = first.Manifest;
        var failed = known.Failed;
        var start =
            _intact.TryGetValue(name, out var intact)
            && !(failed <= intact.Number)
            && intact.Digest == DigestUpTo(intact.Number)
                ? intact
                : new(full, [full.Encryption?.Key], 0);
        var links = await ExamineAllAsync(present.Where(one => one.Number > start.Number), one =>
            ExamineAsync(files, one.Text, full.Parts, cancellationToken)
        );

        // An increment is begun only when the one before it is complete.
        var completed = links
            .Select(static link => link.Name.Number - (link.State.WasCompleted ? 0 : 1))
            .Append(Math.Max(known.Increments, start.Number))
            .Max();
        var numbered = links.ToLookup(static link => link.Name.Number);
        var (last, fault) = first.Problem is null
            ? Follow(full, start, numbered, completed)
            : (full, new(name, 0, first.Problem));
        if (failed <= last.Increment?.Number)
        {
            last = Follow(full, start, numbered, failed.Value - 1).Last;
        }

        var number = last.Increment?.Number ?? 0;
        var passed = links.FindAll(link => link.Name.Number <= number);
        if (
            numbered[number].Count() == 1
            && passed.TrueForAll(link => link.State.Manifest is not { } manifest || files.ShowsWhole(manifest))
        )
        {
            _intact[name] = new(last, KeysWith(passed), DigestUpTo(number));
            passed.ForEach(link => _read.TryRemove(link.Name.Text, out _));
        }

        var needed = KeysWith(links);
        return RetainedBackup.Of(full) with
        {
            Increments = completed,
            Intact = ChainListing.WithChain(full, last).Chain,
            Keys = needed.Length == 0 ? null : string.Join(',', needed),
            Fault = fault,
        };

        long DigestUpTo(int end) =>
            files.DigestOf(present.Where(one => one.Number <= end).Select(static one => one.Text).Append(name));

        string[] KeysWith(List<(IncrementName Name, ChainLinkState State)> more) =>
            [.. start.Keys.Union(more.Select(static link => link.State.Manifest?.Encryption?.Key)).OfType<string>()];
    }

    // A number may have several complete increments, if the catalog has missed one. Only one of them has successors.
    private static (RaftBackup Last, BackupFault? Fault) Follow(
        RaftBackup full,
        IntactLinks start,
        ILookup<int, (IncrementName Name, ChainLinkState State)> links,
        int completed
    )
    {
        RaftBackup[] reached = [start.Last];
        for (var number = start.Number + 1; number <= completed; number++)
        {
            RaftBackup[] whole =
            [
                .. links[number]
                    .Where(static link => link.State.Problem is null)
                    .Select(static link => link.State.Manifest)
                    .OfType<RaftBackup>(),
            ];
            var next = Array.FindAll(whole, link =>
                Array.Exists(reached, earlier => earlier.Id == link.Increment?.PreviousId)
            );
            if (next.Length == 0)
            {
                var last = reached.MaxBy(static link => link.Time)!;
                var broken = links[number].FirstOrDefault(static link => link.State.Problem is not null);
                if (broken is { State.Problem: { } problem })
                {
                    return (last, new(broken.Name.Text, number, problem));
                }

                if (whole is [var orphan, ..])
                {
                    var damage = BackupManifest.Damaged(orphan.Name, "the link that it builds on is missing");
                    return (last, new(orphan.Name, number, damage.Message));
                }

                var missing = RestorePointTexts.Link(full.Name, number);
                return (last, new(missing, number, $"The {missing} is missing."));
            }

            reached = next;
        }

        return (reached.MaxBy(static link => link.Time)!, null);
    }

    private async Task<ChainLinkState> ExamineAsync(
        ChainFiles files,
        string name,
        IReadOnlyList<RaftBackupPart> parts,
        CancellationToken cancellationToken
    )
    {
        var file = files.Find(name, BackupManifest.Complete);
        var known = _read.TryGetValue(name, out var read) && read.File == file ? read.Manifest : null;
        var state = await files.ExamineAsync(name, parts, known, cancellationToken);
        if (state.IsUnread)
        {
            throw new IOException(state.Problem);
        }

        if (file is not null && state.Manifest is { } manifest)
        {
            _read[name] = (file, manifest);
        }

        try
        {
            // A backup from before encryption was turned on is not damaged, although a restore has to be told to trust
            // it.
            (state.Manifest?.Encryption is null ? null : keys)?.RequireAuthentic(state.Manifest!);
            return state;
        }
        catch (Exception exception) when (exception is RaftException or InvalidDataException)
        {
            return state with { Problem = exception.Message };
        }
    }

    private sealed record IntactLinks(RaftBackup Last, IEnumerable<string?> Keys, long Digest)
    {
        public int Number => Last.Increment?.Number ?? 0;
    }
}
