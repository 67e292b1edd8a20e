using System.Buffers;
using Google.Protobuf;
using Orleans.Journaling;
using Orleans.Raft.Storage.Rows;
using Orleans.Storage;

namespace Orleans.Raft.Journaling;

/// <summary>
/// One user's handle of a journal. It remembers the version of the content that it has last read or written, and its
/// writes apply only to that version, so of two writers one fails (docs/safety/commands.md#journals).
/// </summary>
internal sealed class RaftJournal(RaftJournalStorage storage, string id) : IJournalStorage
{
    private const int MaxReads = 10;
    private const int MaxUnreadWrites = 100;
    private const int BlanksAtOnce = 64;

    // Compaction is due after this many appends, or bytes, if it would also halve what has to be read.
    private const ulong ManyAppends = 1000;
    private const ulong ManyBytes = 1 << 20;
    private const ulong BytesPerAppend = 256;

    // A staged run whose writer has sent nothing for this long is deleted.
    private static readonly TimeSpan StagingLimit = TimeSpan.FromHours(1);

    private readonly byte[] _key = JournalKeys.HeadOf(id);

    // Null until the content has been read or written. Has no version if there was no journal.
    private volatile JournalExtent? _seen;

    /// <summary>Waits until a write may be acknowledged to the journal's grain; null if it has none.</summary>
    public Func<Task>? ConfirmWrite { get; init; }

    /// <inheritdoc/>
    public bool IsCompactionRequested =>
        _seen is { } seen
        && (seen.Appends >= ManyAppends || seen.Bytes > ManyBytes)
        && seen.Bytes + (seen.Appends * BytesPerAppend) > 2 * seen.SnapshotBytes;

    private RowFamily Rows => storage.Rows;

    /// <inheritdoc/>
    public async ValueTask ReadAsync(IJournalStorageConsumer consumer, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(consumer);
        if (!JobShards.Contains(id) && storage.Classes is { } classes)
        {
            await classes.PassAsync(cancellationToken);
        }

        await BeginAsync(cancellationToken);
        if (storage.Doubts.TryFind(id, out var doubted))
        {
            var settle = new JournalWrite { Expected = doubted };
            await Rows.ProposeAsync(new(JournalMachine.Settle, _key, settle.ToByteArray()), cancellationToken);
            storage.Doubts.Remove(id, doubted);
        }

        // What the consumer was given can't be taken back, so it gets nothing before all parts of one head are here.
        for (var reads = 0; reads < MaxReads; reads++)
        {
            var gathered = await TryGatherAsync(cancellationToken);

            // A restore may have begun meanwhile.
            await BeginAsync(cancellationToken);
            if (gathered is var (head, parts))
            {
                consumer.Read(parts, head is null ? null : JournalProperties.ToMetadata(head), complete: true);
                _seen = head?.Extent ?? new JournalExtent();
                storage.Jobs.OnRead(id);
                return;
            }
        }

        throw KeepsChanging();
    }

    /// <summary>The content, for an observer. Unlike a read, this settles no write of the journal's owner.</summary>
    public async Task<byte[]> PeekAsync(CancellationToken cancellationToken) =>
        Join((await GatherAsync(cancellationToken)).Parts);

    /// <summary>
    /// Overwrites pieces of the content with spaces, each at once. The journal's owner can keep writing.
    /// </summary>
    /// <param name="find">Finds the pieces in the content.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task BlankAsync(Func<byte[], List<(int From, int To)>> find, CancellationToken cancellationToken)
    {
        var (head, parts) = await GatherAsync(cancellationToken);
        var places = new List<(ulong Run, int Part, int From, int To)>();
        foreach (
            var (run, number) in (head?.Runs ?? []).SelectMany(
                static run => Enumerable.Range(0, run.Parts),
                static (run, number) => (run.Id, number)
            )
        )
        {
            var start = places is [.., var last] ? last.To : 0;
            places.Add((run, number, start, start + parts[places.Count].Length));
        }

        foreach (var pieces in find(Join(parts)).Chunk(BlanksAtOnce))
        {
            var blanks =
                from piece in pieces
                from place in places
                let start = Math.Max(piece.From, place.From)
                let end = Math.Min(piece.To, place.To)
                where start < end
                select new JournalBlank
                {
                    Run = place.Run,
                    Part = place.Part,
                    Offset = start - place.From,
                    Length = end - start,
                };
            var content = new JournalBlanks { Blanks = { blanks } }.ToByteArray();
            await Rows.ProposeAsync(new(JournalMachine.Blank, _key, content), cancellationToken);
        }
    }

    /// <inheritdoc/>
    public ValueTask AppendAsync(ReadOnlySequence<byte> value, CancellationToken cancellationToken) =>
        WriteAsync(JournalMachine.Append, value, cancellationToken);

    /// <inheritdoc/>
    public ValueTask ReplaceAsync(ReadOnlySequence<byte> value, CancellationToken cancellationToken) =>
        WriteAsync(JournalMachine.Replace, value, cancellationToken);

    /// <inheritdoc/>
    public ValueTask DeleteAsync(CancellationToken cancellationToken) =>
        WriteAsync(JournalMachine.Delete, ReadOnlySequence<byte>.Empty, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<bool> CreateIfNotExistsAsync(
        IReadOnlyDictionary<string, string>? metadata = null,
        CancellationToken cancellationToken = default
    )
    {
        var content = JournalProperties.ToUpdate(metadata, null).ToByteArray();
        await BeginAsync(cancellationToken);
        if (JobShards.SetsOwner(id, metadata))
        {
            storage.Jobs.OnCreating(id);
        }

        var answer = await Rows.ProposeAsync(new(JournalMachine.Create, _key, content), cancellationToken);
        if (answer.Result is RowResult.Done)
        {
            _seen = JournalHead.Parser.ParseFrom(answer.Value.Span).Extent;
        }

        return answer.Result is RowResult.Done;
    }

    /// <inheritdoc/>
    public async ValueTask<IJournalMetadata?> GetMetadataAsync(CancellationToken cancellationToken = default)
    {
        await BeginAsync(cancellationToken);
        var found = await Rows.ReadAsync(RowKey.HashOf(_key), [KeyRange.OfKey(_key)], cancellationToken);
        await BeginAsync(cancellationToken);
        return found is [var head]
            ? await storage.DescribeAsync(id, JournalHead.Parser.ParseFrom(head.Value.Span), cancellationToken)
            : null;
    }

    /// <inheritdoc/>
    public async ValueTask<IJournalMetadata?> UpdateMetadataAsync(
        IReadOnlyDictionary<string, string>? set = null,
        IEnumerable<string>? remove = null,
        string? expectedETag = null,
        CancellationToken cancellationToken = default
    )
    {
        var update = JournalProperties.ToUpdate(set, remove);
        if (expectedETag is not null)
        {
            update.Etag = JournalProperties.Parse(expectedETag);
        }

        await BeginAsync(cancellationToken);
        var answer = await UpdateAsync(update, cancellationToken);
        if (answer.Result is RowResult.Done && JobShards.SetsOwner(id, set))
        {
            // The former owner may still be repeating a write, which would give the new one a conflict.
            var fence = new RowCommand(JournalMachine.Settle, _key, new JournalWrite().ToByteArray());
            await storage.Jobs.RepeatAsync(
                async () => await Rows.ProposeAsync(fence, cancellationToken),
                cancellationToken
            );
        }

        if (answer.Result is RowResult.Done)
        {
            return JournalProperties.ToMetadata(JobShards.AfterUpdate(JournalHead.Parser.ParseFrom(answer.Value.Span)));
        }

        if (answer.Value.IsEmpty)
        {
            return null;
        }

        throw JournalProperties.TooLarge();
    }

    private static PartRun NewRun() => new() { Id = (ulong)Platform.Current.Random.NextInt64(1, long.MaxValue) };

    private static byte[] Join(List<ReadOnlyMemory<byte>> parts)
    {
        using var content = new MemoryStream();
        parts.ForEach(part => content.Write(part.Span));
        return content.ToArray();
    }

    private async Task<(JournalHead? Head, List<ReadOnlyMemory<byte>> Parts)> GatherAsync(
        CancellationToken cancellationToken
    )
    {
        for (var reads = 0; reads < MaxReads; reads++)
        {
            if (await TryGatherAsync(cancellationToken) is { } gathered)
            {
                return gathered;
            }
        }

        throw KeepsChanging();
    }

    private RaftBusyException KeepsChanging() =>
        new($"The journal '{id}' was replaced during each of {MaxReads} reads, or lacks a part. Try again.");

    private ValueTask BeginAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        return Rows.RequireOpenAsync(cancellationToken);
    }

    // Orleans opens a shard that names its silo without claiming it again, and so without the fence. A claim must
    // therefore end with a result, and so must a release. The ETag lets only one copy apply.
    private async Task<RowAnswer> UpdateAsync(JournalUpdate update, CancellationToken cancellationToken)
    {
        var command = new RowCommand(JournalMachine.Update, _key, update.ToByteArray());
        var isInDoubt = false;
        return JobShards.Contains(id) && update.HasEtag
            ? await storage.Jobs.RepeatAsync(AttemptAsync, cancellationToken)
            : await Rows.ProposeAsync(command, cancellationToken);

        async Task<RowAnswer> AttemptAsync()
        {
            try
            {
                var answer = await Rows.ProposeAsync(command, cancellationToken);
                if (answer.Result is RowResult.Done || !isInDoubt)
                {
                    return answer;
                }

                var found = await Rows.ReadAsync(RowKey.HashOf(_key), [KeyRange.OfKey(_key)], cancellationToken);
                return found is [var row] && JournalProperties.Has(JournalHead.Parser.ParseFrom(row.Value.Span), update)
                    ? RowAnswer.Of(RowResult.Done, row.Value.ToArray())
                    : answer;
            }
            catch (OutcomeUnknownException)
            {
                isInDoubt = true;
                throw;
            }
        }
    }

    // The head is the first row, and a part keeps its place. So a part that is missing was replaced after the head was
    // read.
    private async Task<(JournalHead? Head, List<ReadOnlyMemory<byte>> Parts)?> TryGatherAsync(
        CancellationToken cancellationToken
    )
    {
        KeyRange[] ranges = [KeyRange.OfKey(_key), JournalKeys.PartsOf(_key)];
        await using var rows = Rows.ReadLiveAsync(RowKey.HashOf(_key), ranges, cancellationToken)
            .GetAsyncEnumerator(cancellationToken);
        if (!await rows.MoveNextAsync() || !rows.Current.Key.Span.SequenceEqual(_key))
        {
            return (null, []);
        }

        var head = JournalHead.Parser.ParseFrom(rows.Current.Value.Span);
        var runs = head.Runs.ToDictionary(static run => run.Id, static run => new ReadOnlyMemory<byte>[run.Parts]);
        for (var missing = head.Runs.Sum(static run => (long)run.Parts); missing > 0; )
        {
            if (!await rows.MoveNextAsync())
            {
                return null;
            }

            var (run, number) = JournalKeys.PlaceOf(rows.Current.Key.Span);
            if (runs.TryGetValue(run, out var parts) && number < parts.Length)
            {
                missing -= JournalParts.TryOpen(rows.Current.Value, out parts[number])
                    ? 1
                    : throw new RaftException(
                        $"A part of the journal '{id}' does not match its checksum. Run 'orleans-raft group verify' on "
                            + $"the groups {Rows.Name}."
                    );
            }
        }

        return (head, [.. head.Runs.SelectMany(run => runs[run.Id])]);
    }

    private async ValueTask WriteAsync(byte kind, ReadOnlySequence<byte> value, CancellationToken cancellationToken)
    {
        // The caller may reuse its buffer as soon as this method awaits.
        var parts = JournalParts.Split(value);
        var bytes = (ulong)value.Length;
        var seen = _seen;
        await BeginAsync(cancellationToken);
        if (seen is not null)
        {
            await WriteAsync(kind, parts, bytes, seen.Version, cancellationToken);
            return;
        }

        // This writer accepts any content. It still names a version, or a late copy could replace later writes.
        for (var attempt = 1; ; attempt++)
        {
            var found = await Rows.ReadAsync(RowKey.HashOf(_key), [KeyRange.OfKey(_key)], cancellationToken);
            try
            {
                var version = found is [var head]
                    ? JournalHead.Parser.ParseFrom(head.Value.Span).Extent.Version
                    : ByteString.Empty;
                await WriteAsync(kind, parts, bytes, version, cancellationToken);
                return;
            }
            catch (InconsistentStateException) when (attempt < MaxUnreadWrites)
            {
                // Another writer has come between.
            }
        }
    }

    private async Task WriteAsync(
        byte kind,
        List<ByteString> parts,
        ulong bytes,
        ByteString expected,
        CancellationToken cancellationToken
    )
    {
        var write = new JournalWrite
        {
            Run = NewRun(),
            LastPart = parts.Count > 0 ? parts[^1] : ByteString.Empty,
            Bytes = bytes,
            FormatKey = storage.FormatKey,
            Expected = expected,
        };

        // Only a write that expects a version can be sent twice: the version that it leaves behind stops the other
        // copy.
        var isRepeated = JobShards.Contains(id) && !write.Expected.IsEmpty;
        if (parts.Count > 1)
        {
            write.Run = await (
                isRepeated
                    ? storage.Jobs.RepeatAsync(() => StageAsync(parts, cancellationToken), cancellationToken)
                    : StageAsync(parts, cancellationToken)
            );
        }

        var command = new RowCommand(kind, _key, write.ToByteArray()) { SourceBytes = (long)write.Bytes };
        RowAnswer answer;
        try
        {
            answer = isRepeated
                ? await storage.Jobs.RepeatAsync(
                    async () => await Rows.ProposeAsync(command, cancellationToken),
                    cancellationToken
                )
                : await Rows.ProposeAsync(command, cancellationToken);
            if (ConfirmWrite is not null)
            {
                await ConfirmWrite();
            }
        }
        catch (Exception exception) when ((isRepeated || exception is not RaftException) && !write.Expected.IsEmpty)
        {
            storage.Doubts.Add(id, write.Expected);
            throw;
        }

        var extent = JournalExtent.Parser.ParseFrom(answer.Value.Span);
        var isDeleted = isRepeated && kind == JournalMachine.Delete && extent.Version.IsEmpty;
        if (answer.Result is not RowResult.Done && !isDeleted)
        {
            throw answer.Rows.Count == 0 ? Expired() : Conflict(write.Expected, extent.Version);
        }

        _seen = extent;
    }

    // Stages all parts but the last, in a new run.
    private async Task<PartRun> StageAsync(List<ByteString> parts, CancellationToken cancellationToken)
    {
        var run = NewRun();
        var bytes = parts.Sum(static part => (long)part.Length);
        for (; run.Parts < parts.Count - 1; run.Parts++)
        {
            await StageAsync(run, parts[run.Parts], bytes, cancellationToken);
        }

        return run;
    }

    private async Task StageAsync(PartRun run, ByteString part, long bytes, CancellationToken cancellationToken)
    {
        var stage = new JournalStage
        {
            Run = run,
            Part = part,
            Due = (storage.Time.GetUtcNow() + StagingLimit).UtcTicks,
        };
        try
        {
            var answer = await Rows.ProposeAsync(
                new(JournalMachine.Stage, _key, stage.ToByteArray()) { SourceBytes = bytes },
                cancellationToken
            );
            if (answer.Result is not RowResult.Done)
            {
                throw Expired();
            }
        }
        catch (OutcomeUnknownException exception)
        {
            // Whatever became of the part, the run will never be entered in the head.
            throw new RaftUnavailableException(
                $"A large write of the journal '{id}' was interrupted. The journal is unchanged.",
                exception
            );
        }
    }

    private RaftUnavailableException Expired() =>
        new(
            $"A large write of the journal '{id}' was given up, because it seemed to have paused for "
                + $"{StagingLimit}. The "
                + "journal is unchanged. Check the silos' clocks."
        );

    private InconsistentStateException Conflict(ByteString expected, ByteString found)
    {
        var own = JournalProperties.TextOf(expected);
        var stored = JournalProperties.TextOf(found);
        return new(
            $"The journal '{id}': expected {own ?? "no journal"}, found {stored ?? "no journal"}. Another writer has "
                + "changed it; read it again.",
            stored,
            own
        );
    }
}
