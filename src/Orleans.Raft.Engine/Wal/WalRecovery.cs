namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Reads the log and finds its end (docs/safety/disk.md#sync-batches). An incomplete batch ends the log if no
/// complete batch with a later sequence exists, because then it was never acknowledged. Otherwise the log is corrupt,
/// and nothing is cut.
/// </summary>
internal sealed class WalRecovery(
    IFileSystem files,
    WalPaths paths,
    Manifest manifest,
    IReadOnlyList<Segment> segments,
    WalReplay replay
)
{
    private readonly Guid _storeId = manifest.StoreId;

    // An otherwise empty segment after the used ones whose first batch is torn.
    private SegmentReader? _torn;

    public WalReplay Replay { get; } = replay;

    /// <summary>Sequence of the last whole batch.</summary>
    public long LastSequence { get; private set; }

    /// <summary>What was cut off, or null.</summary>
    public string? CutTail { get; private set; }

    /// <summary>Where the last whole batch stands; null in a log without one.</summary>
    public (Segment Segment, int Offset, int Size)? LastBatch { get; private set; }

    /// <summary>True if the last batch marks everything before it as durable.</summary>
    public bool EndsWithMarker { get; private set; }

    /// <summary>True if the last batch is the marker of a clean close.</summary>
    public bool IsCleanlyClosed { get; private set; }

    /// <summary>Segments that are in use: up to the last one that holds a batch.</summary>
    public List<Segment> Used { get; } = [];

    /// <summary>An empty segment that follows the used ones.</summary>
    public Segment? Ready { get; private set; }

    /// <summary>The index items of the segments that were read in full, without an index file.</summary>
    public Dictionary<Segment, List<IndexItem>> Items { get; } = [];

    /// <summary>Reads everything.</summary>
    /// <param name="useIndexes">False to read every byte of every segment, as a check does.</param>
    public void Run(bool useIndexes)
    {
        var last = FindLast();
        var next = manifest.Segments[0].FirstSequence;
        SegmentReader? end = null;
        for (var i = 0; i < segments.Count; i++)
        {
            // An index has entries only; the rest comes from the state that the next segment begins with.
            if (useIndexes && i < last && TryUseIndex(i, ref next))
            {
                Used.Add(segments[i]);
                continue;
            }

            var reader = new SegmentReader(segments[i], _storeId);
            if (i == 0 && next == 0)
            {
                next = FindFirst(reader);
            }

            ReadSegment(reader, ref next);
            if (segments[i].FirstSequence == 0 && end is not null)
            {
                // A prepared segment that was never used, unless it holds a later batch, which proves corruption.
                RefuseIfLater(end, reader, next);
                _torn ??= reader.IsTorn ? reader : null;
                RecordEmpty(i, last);
                continue;
            }

            RefuseIfLater(reader, reader, next);
            RefuseIfShort(reader, manifest.Segments[i], next);
            Used.Add(segments[i]);
            end = reader;
        }

        Judge(end!.IsTorn ? end : _torn, next);
        LastSequence = next - 1;
        CheckGroups();
    }

    /// <summary>The sequence of the oldest remaining batch, which must be at the start of its segment.</summary>
    private static long FindFirst(SegmentReader reader)
    {
        var first = reader.FindAtLeast(0);
        if (first?.Offset != SegmentHeader.Size && (first is not null || reader.Segment.Id > 1))
        {
            // Older segments are released only after this segment's first batch, with the carried state, is durable.
            var proof = first is var (offset, sequence)
                ? $"batch {sequence} at offset {offset} proves"
                : "the segments before were let go, which proves";
            throw new CorruptionException(
                reader.Segment.File.Path,
                SegmentHeader.Size,
                $"the first batch of its segment, because {proof} that it was durable",
                "no such batch"
            );
        }

        return first?.Sequence ?? 1;
    }

    private static void RefuseIfLater(SegmentReader end, SegmentReader where, long missing)
    {
        if (where.FindAtLeast(missing) is { } later)
        {
            throw new CorruptionException(
                end.Segment.File.Path,
                end.Offset,
                $"batch {missing}, because batch {later.Sequence} at offset {later.Offset} of "
                    + $"{where.Segment.File.Path} proves that it was durable",
                end.Problem ?? "something else"
            );
        }
    }

    private static void RefuseIfShort(SegmentReader reader, ManifestEntry listed, long next)
    {
        if (listed.IsSealed && next <= listed.LastSequence)
        {
            throw new CorruptionException(
                reader.Segment.File.Path,
                reader.Offset,
                $"batch {next}, because by the manifest the segment ends with batch {listed.LastSequence}",
                reader.Problem ?? "something else"
            );
        }
    }

    /// <summary>
    /// List position of the last segment that begins with a complete batch; only this segment must be read in full. A
    /// batch that an earlier opening cut does not count, even if a later torn write of the same records happened to
    /// complete it.
    /// </summary>
    private int FindLast()
    {
        for (var i = segments.Count - 1; i > 0; i--)
        {
            if (
                SegmentReader.TryReadFirst(segments[i], _storeId, out var header, out _)
                && header.Sequence > manifest.Segments[i - 1].LastSequence
            )
            {
                return i;
            }
        }

        return 0;
    }

    private bool TryUseIndex(int i, ref long next)
    {
        var segment = segments[i];
        var listed = manifest.Segments[i];
        if (
            !listed.IsSealed
            || (next != 0 && listed.FirstSequence != next)
            || IndexFile.TryRead(files, paths, listed, _storeId) is not { } items
            || !SegmentReader.TryReadFirst(segment, _storeId, out var header, out var body)
            || header.Sequence != listed.FirstSequence
        )
        {
            return false;
        }

        Replay.ApplyCarry(segment, SegmentHeader.Size + BatchHeader.Size, in header, body);
        Replay.Apply(segment, items);
        segment.FirstSequence = listed.FirstSequence;
        segment.LastSequence = listed.LastSequence;
        segment.WriteOffset = listed.DataEnd;
        segment.IndexChecksum = listed.IndexChecksum;
        segment.IndexBytes = (long)items.Length * IndexItem.Size;
        next = listed.LastSequence + 1;
        return true;
    }

    private void ReadSegment(SegmentReader reader, ref long next)
    {
        var segment = reader.Segment;
        var offset = reader.Offset;
        List<IndexItem> items = [];
        while (reader.TryRead(next, out var header, out var body))
        {
            if (segment.FirstSequence == 0)
            {
                RefuseWithoutCarry(segment, in header);
                segment.FirstSequence = header.Sequence;
            }

            Replay.Apply(segment, offset + BatchHeader.Size, in header, body, items);
            EndsWithMarker = header.Flags.HasFlag(BatchFlags.Marker);
            IsCleanlyClosed = header.Flags.HasFlag(BatchFlags.Close);
            LastBatch = (segment, offset, header.PaddedSize);
            segment.LastSequence = header.Sequence;
            offset = reader.Offset;
            segment.WriteOffset = offset;
            next++;
        }

        Items[segment] = items;
    }

    private static void RefuseWithoutCarry(Segment segment, in BatchHeader header)
    {
        if (!header.Flags.HasFlag(BatchFlags.Carry))
        {
            throw new CorruptionException(
                segment.File.Path,
                SegmentHeader.Size,
                $"batch {header.Sequence}, first of its segment, to begin with the state of all groups",
                "a batch without it"
            );
        }
    }

    private void RecordEmpty(int i, int last)
    {
        // Batches can't skip a segment, so an empty one in the middle was left by an opening that found it too small.
        if (i < last)
        {
            Used.Add(segments[i]);
        }
        else if (Ready is null)
        {
            Ready = segments[i];
        }
        else
        {
            // A second empty segment, from a crash before the first was written to. It is recreated when needed.
            segments[i].Dispose();
        }
    }

    private void Judge(SegmentReader? end, long next)
    {
        if (end is not null)
        {
            CutTail =
                $"{end.Segment.File.Path}, offset {end.Offset}: batch {next} was being written when the process or "
                + $"the machine stopped; "
                + $"it was never acknowledged and is cut ({end.Problem}).";
        }
    }

    private void CheckGroups()
    {
        foreach (var group in Replay.Groups)
        {
            var hole = group.FindHole();
            if (hole != 0 || group.Id.IsDefault)
            {
                throw new CorruptionException(
                    segments[0].File.Path,
                    0,
                    $"entry {hole} of {group} in one of the segments {segments[0].Id}..{segments[^1].Id}",
                    "no such record"
                );
            }
        }
    }
}
