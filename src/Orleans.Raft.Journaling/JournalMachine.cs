using Google.Protobuf;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>Applies the commands of journals (docs/safety/commands.md#journals).</summary>
/// <remarks>
/// <para>
/// A journal is a sequence of bytes that is appended to or replaced as a whole. It is stored as a <b>head</b> and
/// <b>parts</b>. Parts are numbered within a <b>run</b>, and the head lists the runs that make up the content. A small
/// append adds one part to the last run and rewrites the head, so its cost does not depend on the journal's length.
/// </para>
/// <para>
/// A write that is too large for one command first <b>stages</b> its parts in a new run, which no reader looks at. One
/// last command enters the run in the head, and so the write is atomic. A run that is in no head is <b>loose</b>, and
/// has a loose row that says when it may be deleted. The leader sweeps such runs in bounded steps.
/// </para>
/// </remarks>
internal sealed class JournalMachine : IRowMachine
{
    /// <summary>Adds to the content (<see cref="JournalWrite"/>).</summary>
    public const byte Append = StoredTags.JournalCommands.Append;

    /// <summary>Replaces the content, and keeps the properties.</summary>
    public const byte Replace = StoredTags.JournalCommands.Replace;

    /// <summary>Deletes the journal.</summary>
    public const byte Delete = StoredTags.JournalCommands.Delete;

    /// <summary>
    /// Gives the content a new version, so that a write that was sent for the old one can no longer apply.
    /// </summary>
    public const byte Settle = StoredTags.JournalCommands.Settle;

    /// <summary>Adds a part to a loose run (<see cref="JournalStage"/>).</summary>
    public const byte Stage = StoredTags.JournalCommands.Stage;

    /// <summary>Creates an empty journal, unless it exists (<see cref="JournalUpdate"/>).</summary>
    public const byte Create = StoredTags.JournalCommands.Create;

    /// <summary>Changes properties, and answers the head.</summary>
    public const byte Update = StoredTags.JournalCommands.Update;

    /// <summary>
    /// Deletes parts of a loose run. The key is that of its loose row, and the content is the loose row as it was
    /// found.
    /// </summary>
    public const byte Sweep = StoredTags.JournalCommands.Sweep;

    /// <summary>
    /// Overwrites bytes of parts with spaces (<see cref="JournalBlanks"/>). The content keeps its version, so the
    /// journal's writer does not notice.
    /// </summary>
    public const byte Blank = StoredTags.JournalCommands.Blank;

    /// <summary>The most bytes that a journal's properties take, encoded.</summary>
    public const int MaxPropertyBytes = 64 * 1024;

    // What one command deletes at most. A journal that is compacted in time has fewer parts.
    private const int SweptRows = 2048;
    private const long SweptBytes = 4 << 20;

    /// <inheritdoc/>
    public RowAnswer Apply(in SlotRows rows, in RowCommand command)
    {
        var key = command.Key.Span;
        var content = command.Content.Span;
        return command.Kind switch
        {
            Append or Replace or Delete or Settle => Write(
                rows,
                command.Kind,
                key,
                JournalWrite.Parser.ParseFrom(content)
            ),
            Stage => RowAnswer.Of(AddStaged(rows, key, JournalStage.Parser.ParseFrom(content))),
            Create or Update => Describe(rows, command.Kind, key, JournalUpdate.Parser.ParseFrom(content)),
            Sweep => RowAnswer.Of(SweepIfUnchanged(rows, key, content)),
            Blank => RowAnswer.Of(Overwrite(rows, key, JournalBlanks.Parser.ParseFrom(content))),
            _ => throw new NotSupportedException(
                $"A journal's command has the kind {command.Kind}, which only a later release knows. Upgrade this silo."
            ),
        };
    }

    /// <inheritdoc/>
    public bool ReadsRow(byte kind) => kind != Stage;

    /// <inheritdoc/>
    public IEnumerable<RowCommand> FindWork(IStateReader rows, DateTimeOffset now) =>
        rows.Scan(JournalKeys.AllLoose.From, JournalKeys.AllLoose.To)
            .Where(looseRow => LooseRun.Parser.ParseFrom(looseRow.Value).Due <= now.UtcTicks)
            .Select(static looseRow => new RowCommand(Sweep, looseRow.Key, looseRow.Value));

    private static RowAnswer Write(in SlotRows rows, byte kind, ReadOnlySpan<byte> key, JournalWrite write)
    {
        var head = Find(rows, key);
        var found = head?.Extent.Version ?? ByteString.Empty;
        if (write.HasExpected && write.Expected != found)
        {
            // A write that is sent again after an unknown outcome finds that it was the last one.
            if (head is not null && head.Extent.LastWrite == write.Run?.Id)
            {
                return RowAnswer.Of(RowResult.Done, head.Extent.ToByteArray());
            }

            // Without a loose row, an earlier copy of this write has entered the run in the head.
            if (write.Run is { Parts: > 0 } staged && StagedParts(rows, JournalKeys.LooseOf(key, staged.Id)) > 0)
            {
                Drop(rows, key, [staged]);
            }

            return RowAnswer.Of(RowResult.NoMatch, new JournalExtent { Version = found }.ToByteArray());
        }

        if (kind == Delete || (kind == Settle && head is null))
        {
            Drop(rows, key, head?.Runs ?? []);
            rows.Delete(key);
            return RowAnswer.Of(RowResult.Done);
        }

        head ??= NewHead(rows);
        if (kind != Settle && !TryAddContent(rows, kind, key, head, write))
        {
            return RowAnswer.Of(RowResult.NoMatch);
        }

        head.Extent.Version = VersionOf(rows);
        rows.Put(key, head.ToByteArray());
        return RowAnswer.Of(RowResult.Done, head.Extent.ToByteArray());
    }

    // False if the staged parts are no longer complete.
    private static bool TryAddContent(
        in SlotRows rows,
        byte kind,
        ReadOnlySpan<byte> key,
        JournalHead head,
        JournalWrite write
    )
    {
        var run = write.Run;
        if (run.Parts > 0)
        {
            var looseRow = JournalKeys.LooseOf(key, run.Id);
            if (StagedParts(rows, looseRow) != run.Parts)
            {
                return false;
            }

            rows.Delete(looseRow);
        }

        if (kind == Replace)
        {
            Drop(rows, key, head.Runs);
            head.Runs.Clear();
            head.Extent = new JournalExtent { SnapshotBytes = write.Bytes };
        }

        if (!write.LastPart.IsEmpty)
        {
            if (run.Parts > 0 || head.Runs.Count == 0)
            {
                head.Runs.Add(run);
            }

            var last = head.Runs[^1];
            rows.Put(JournalKeys.PartOf(key, last.Id, last.Parts++), write.LastPart.ToByteArray());
        }

        // Only a replacement may change the format: Orleans could not read a mixture.
        if (head.Extent.Bytes == 0)
        {
            head.FormatKey = write.FormatKey;
        }

        head.Extent.Bytes += write.Bytes;
        head.Extent.LastWrite = run.Id;
        head.Extent.Appends += kind == Append ? 1u : 0;
        return true;
    }

    private static RowResult AddStaged(in SlotRows rows, ReadOnlySpan<byte> key, JournalStage stage)
    {
        var run = stage.Run;
        var looseRow = JournalKeys.LooseOf(key, stage.Run.Id);
        if (run.Parts == 0 ? rows.Get(looseRow) is not null : StagedParts(rows, looseRow) != run.Parts)
        {
            return RowResult.NoMatch;
        }

        rows.Put(JournalKeys.PartOf(key, run.Id, run.Parts), stage.Part.ToByteArray());
        rows.Put(looseRow, new LooseRun { Parts = run.Parts + 1, Due = stage.Due }.ToByteArray());
        return RowResult.Done;
    }

    private static RowAnswer Describe(in SlotRows rows, byte kind, ReadOnlySpan<byte> key, JournalUpdate update)
    {
        var head = Find(rows, key);
        if (kind == Create ? head is not null : head is null || (update.HasEtag && update.Etag != head.Etag))
        {
            return RowAnswer.Of(RowResult.NoMatch);
        }

        head ??= NewHead(rows);
        var properties = head
            .Properties.ExceptBy(update.Remove.Concat(update.Set.Select(static one => one.Name)), static one =>
                one.Name
            )
            .Concat(update.Set)
            .OrderBy(static one => one.Name, StringComparer.Ordinal)
            .ToArray();
        if (properties.Sum(static one => one.CalculateSize()) > MaxPropertyBytes)
        {
            return RowAnswer.Of(RowResult.NoMatch, head.Etag.ToByteArray());
        }

        if (kind == Create || !properties.SequenceEqual(head.Properties))
        {
            head.Properties.Clear();
            head.Properties.AddRange(properties);
            head.Etag = VersionOf(rows);
            rows.Put(key, head.ToByteArray());
        }

        head.Runs.Clear();
        return RowAnswer.Of(RowResult.Done, head.ToByteArray());
    }

    // A part that is gone was replaced meanwhile. A damaged one must not get a checksum that matches.
    private static RowResult Overwrite(in SlotRows rows, ReadOnlySpan<byte> key, JournalBlanks all)
    {
        foreach (var blanks in all.Blanks.GroupBy(static one => (one.Run, one.Part)))
        {
            var partKey = JournalKeys.PartOf(key, blanks.Key.Run, blanks.Key.Part);
            if (rows.Get(partKey) is { } part && JournalParts.TryOpen(part, out var stored))
            {
                var bytes = stored.ToArray();
                foreach (var blank in blanks)
                {
                    bytes.AsSpan(blank.Offset, blank.Length).Fill((byte)' ');
                }

                rows.Put(partKey, JournalParts.Split(new(bytes))[0].ToByteArray());
            }
        }

        return RowResult.Done;
    }

    // A loose row that has changed since it was found due belongs to a writer that is still staging.
    private static RowResult SweepIfUnchanged(in SlotRows rows, ReadOnlySpan<byte> looseRow, ReadOnlySpan<byte> found)
    {
        if (rows.Get(looseRow) is not { } present || !found.SequenceEqual(present))
        {
            return RowResult.NoMatch;
        }

        DeleteSome(rows, looseRow);
        return RowResult.Done;
    }

    // Deletes from the first run at once, and leaves the rest to the leader.
    private static void Drop(in SlotRows rows, ReadOnlySpan<byte> key, IReadOnlyList<PartRun> runs)
    {
        for (var i = 0; i < runs.Count; i++)
        {
            var looseRow = JournalKeys.LooseOf(key, runs[i].Id);
            if (i == 0)
            {
                DeleteSome(rows, looseRow);
            }
            else
            {
                MarkForDeletion(rows, looseRow);
            }
        }
    }

    private static void DeleteSome(in SlotRows rows, ReadOnlySpan<byte> looseRow)
    {
        var parts = rows.Scan(JournalKeys.PartsOfLoose(looseRow), SweptRows, SweptBytes);
        foreach (var part in parts)
        {
            rows.Delete(part);
        }

        if (parts.Count < SweptRows && parts.Sum(static part => (long)part.Value.Length) < SweptBytes)
        {
            rows.Delete(looseRow);
        }
        else
        {
            MarkForDeletion(rows, looseRow);
        }
    }

    private static void MarkForDeletion(in SlotRows rows, ReadOnlySpan<byte> looseRow) =>
        rows.Put(looseRow, new LooseRun { Parts = 0, Due = 1 }.ToByteArray());

    private static int StagedParts(in SlotRows rows, byte[] looseRow) =>
        rows.Get(looseRow) is { } found ? LooseRun.Parser.ParseFrom(found).Parts : 0;

    private static JournalHead? Find(in SlotRows rows, ReadOnlySpan<byte> key) =>
        rows.Get(key) is { } found ? JournalHead.Parser.ParseFrom(found) : null;

    private static JournalHead NewHead(in SlotRows rows) =>
        new()
        {
            Extent = new JournalExtent { Version = VersionOf(rows) },
            Etag = VersionOf(rows),
        };

    private static ByteString VersionOf(in SlotRows rows)
    {
        Span<byte> bytes = stackalloc byte[RecordVersion.Size];
        var writer = new ByteWriter(bytes);
        writer.Version(rows.Version);
        return ByteString.CopyFrom(bytes);
    }
}
