using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Reads identity, manifest and segments of a directory, by the same rules as an opening and without changing anything.
/// </summary>
internal sealed class LogInspection : IDisposable
{
    private readonly WalPaths _paths;
    private readonly IdentityFile _identity;
    private readonly Manifest _manifest;
    private readonly List<Segment> _segments = [];
    private WalRecovery? _recovery;

    /// <summary>Reads identity and manifest.</summary>
    public LogInspection(WalPaths paths)
    {
        _paths = paths;
        _identity = IdentityFile.Read(Files, paths.Identity);
        _manifest = Manifest.ReadFor(Files, paths.Manifest, _identity.StoreId);
    }

    private static PhysicalFileSystem Files => PhysicalFileSystem.Instance;

    /// <summary>Reads every byte of every segment.</summary>
    public void Recover()
    {
        var files = new SegmentFiles(Files, _paths);
        files.OpenListed(_manifest, _segments, readOnly: true);
        files.RefuseIfUsed(_manifest);
        var recovery = new WalRecovery(Files, _paths, _manifest, _segments, new WalReplay(this));
        recovery.Run(useIndexes: false);
        _recovery = recovery;
    }

    /// <summary>Describes the log, and adds all findings about it.</summary>
    public EngineReport Describe(InspectionFindings findings)
    {
        findings.Try(Recover);
        var report = new EngineReport
        {
            Directory = _paths.Directory,
            StoreId = _identity.StoreId,
            OpenCounter = _identity.OpenCounter,
            ServiceId = _identity.ServiceId,
            SiloName = _identity.SiloName,
            Segments = [.. _manifest.Segments.Select(listed => Describe(listed, findings))],
        };
        if (_recovery is not { } recovery)
        {
            return report;
        }

        if (recovery.CutTail is { } cut)
        {
            findings.Add(EngineCondition.TornTail, cut);
        }

        var removed = recovery.Replay.Removed.SelectMany(pair => pair.Value.Select(replica => $"{pair.Key} {replica}"));
        return report with
        {
            LastSequence = recovery.LastSequence,
            IsCleanlyClosed = recovery.IsCleanlyClosed,
            Groups =
            [
                .. recovery.Replay.Groups.Select(Describe).OrderBy(static group => group.Group, RaftGroupId.Order),
            ],
            RemovedReplicas = [.. removed.Order(StringComparer.Ordinal)],
        };
    }

    public IReadOnlyList<EntryReport> ReadEntries(RaftGroupId id)
    {
        var group = _recovery!.Replay.Groups.FirstOrDefault(group => group.Id == id)
            ?? throw new ArgumentException($"{_paths.Directory} holds no log of group {id}.", nameof(id));
        List<EntryReport> entries = [];
        for (var index = group.FirstIndex; group.TryGetSlot(index, out var slot); index++)
        {
            var payload = group.ReadRecord(in slot, index).AsSpan(RecordHeader.Size);
            var type = slot.Type.ToString();
            var file = Path.GetFileName(slot.Segment!.File.Path);
            entries.Add(new(slot.Term, index, type, slot.PayloadLength, file, slot.Offset, Crc32C.Of(payload)));
        }

        return entries;
    }

    public void Dispose() => _segments.ForEach(static segment => segment.Dispose());

    private static GroupReport Describe(WalGroup group)
    {
        var (hardState, confState) = group.InitialState;

        return new GroupReport(group.Id, group.Number, group.Generation)
        {
            CompactedTerm = group.Compacted.Term,
            CompactedIndex = group.Compacted.Index,
            LastTerm = group.TryGetTerm(group.LastIndex, out var term) ? term : 0,
            LastIndex = group.LastIndex,
            Term = hardState.Term,
            Vote = hardState.Vote.Value,
            Committed = hardState.Commit,
            Configuration = confState.ToString(),
            Silos = FindSilos(group),
            LiveBytes = group.Bytes,
            MetadataBytes = group.Metadata.Length,
        };
    }

    private static ImmutableDictionary<long, string> FindSilos(WalGroup group)
    {
        try
        {
            if (group.Metadata.Length == 0)
            {
                return [];
            }

            var members =
                group.Id.Name == "$meta"
                    ? MetaCodec.ReadRecord(group.Metadata).Members
                    : MetaCodec.ReadGroupRecord(group.Metadata).Members;
            return members.ToImmutableDictionary(member => member.Replica.Value, member => member.Silo);
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // To the log, metadata is opaque. If it has another form, the report shows the replicas' numbers.
            return ImmutableDictionary<long, string>.Empty;
        }
    }

    /// <summary>Reads one segment on its own, so that the report lists every segment even if recovery fails.</summary>
    private SegmentReport Describe(ManifestEntry listed, InspectionFindings findings)
    {
        var path = _paths.Segment(listed.Segment);
        var report = new SegmentReport(listed.Segment, Path.GetFileName(path), 0);
        string? problem = null;
        try
        {
            using var file = Files.Open(path, readOnly: true);
            var segment = new Segment(file, listed.Segment, file.Length);
            var reader = new SegmentReader(segment, _identity.StoreId);
            var first = reader.FindAtLeast(0);
            var next = first?.Sequence ?? 0;
            while (first is not null && reader.TryRead(next, out _, out _))
            {
                next++;
            }

            report = report with
            {
                FileBytes = segment.Size,
                FirstSequence = reader.Offset > SegmentHeader.Size ? first!.Value.Sequence : 0,
                LastSequence = reader.Offset > SegmentHeader.Size ? next - 1 : 0,
                DataEnd = reader.Offset,
                LiveBytes = _recovery is null ? 0 : _segments.Find(used => used.Id == listed.Segment)?.LiveBytes ?? 0,
            };
            if (reader.FindAtLeast(next) is { } later && first is not null)
            {
                problem =
                    $"offset {reader.Offset}: {reader.Problem}, and batch {later.Sequence} at offset {later.Offset}";
            }
            else if (reader.IsTorn)
            {
                problem = $"offset {reader.Offset}: torn ({reader.Problem})";
            }
            else
            {
                problem = null;
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem = e is CorruptionException corrupt
                ? $"offset {corrupt.Offset}: expected {corrupt.Expected}, found {corrupt.Found}"
                : e.Message;
        }

        return report with
        {
            Index = DescribeIndex(listed, findings),
            Problem = problem,
        };
    }

    private string DescribeIndex(ManifestEntry listed, InspectionFindings findings)
    {
        var path = _paths.Index(listed.Segment);
        if (listed.IndexChecksum == 0)
        {
            return "none";
        }

        if (!Files.FileExists(path))
        {
            findings.Notes.Add($"{path}: missing; the next opening reads the whole segment and rebuilds it.");
            return "missing";
        }

        if (IndexFile.TryRead(Files, _paths, listed, _identity.StoreId) is not { } items)
        {
            findings.Notes.Add($"{path}: damaged; the next opening reads the whole segment and rebuilds it.");
            return "damaged";
        }

        if (
            _recovery is null
            || _segments.Find(segment => segment.Id == listed.Segment) is not { } read
            || items.SequenceEqual(_recovery.Items[read])
        )
        {
            return "good";
        }

        findings.Add(
            EngineCondition.Corrupt,
            $"{path}: does not match the segment. Delete the file: the next opening makes it again."
        );
        return "wrong";
    }
}
