using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Writes a backup, or the rest of one that was cut off.</summary>
/// <param name="destination">Gets the backup.</param>
/// <param name="provider">The family's name.</param>
/// <param name="groups">The number of groups in the header. Only a backup with the same number is resumed.</param>
/// <param name="time">The silo's time.</param>
internal sealed class BackupWriter(Stream destination, string provider, int groups, TimeProvider time)
{
    // A reader allocates each block, and larger ones would go to the heap that only full collections free.
    private const int BlockBytes = 64 << 10;

    /// <summary>
    /// Maximum age of a backup that is resumed: beyond it, the groups' states would be too far apart in time.
    /// </summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromDays(1);

    /// <summary>
    /// Streams with an unfinished backup, and the position where it begins. That position can't be found by reading if
    /// the stream is write-only or has other content before the backup.
    /// </summary>
    private static readonly ConditionalWeakTable<Stream, StrongBox<long>> Unfinished = [];

    private readonly ArrayBufferWriter<byte> _content = new();
    private readonly ArrayBufferWriter<byte> _block = new();
    private ulong _checksum;

    /// <summary>Whether the records are changes, which may include deletions.</summary>
    public bool IsIncrement { get; init; }

    /// <summary>The time that the records are from; null if they are read from now on.</summary>
    public DateTimeOffset? Moment { get; init; }

    /// <summary>Writes what the stream still lacks, and returns the totals of the whole backup.</summary>
    /// <param name="pagesAfter">Exports the groups that follow the completed ones.</param>
    /// <param name="progress">Reported to after each page.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    public async Task<RaftExportProgress> RunAsync(
        Func<ExportPosition, CancellationToken, IAsyncEnumerable<RecordsPage>> pagesAfter,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var position = await BeginAsync(cancellationToken);
        var done = position.Progress;
        await foreach (var page in pagesAfter(position, cancellationToken))
        {
            await AddAsync(page, cancellationToken);
            done = page.Progress;
            progress?.Report(done);
        }

        await WriteAsync(BackupBlockKind.End, content: default, cancellationToken);
        Unfinished.Remove(destination);
        await destination.FlushAsync(cancellationToken);

        // A backup that was reported as finished must survive a power cut.
        (destination as FileStream)?.Flush(flushToDisk: true);
        return done;
    }

    /// <summary>Prepares the stream and returns the progress of the backup that it already holds.</summary>
    /// <exception cref="InvalidDataException">The stream holds data that can't be resumed.</exception>
    private async Task<ExportPosition> BeginAsync(CancellationToken cancellationToken)
    {
        await GoToBeginningAsync(cancellationToken);
        var start = destination.CanSeek ? destination.Position : 0;
        var name = Encoding.UTF8.GetBytes(provider);
        var content = new byte[sizeof(int) + sizeof(long) + name.Length];
        if (destination.CanSeek && destination.Length > destination.Position)
        {
            if (!destination.CanRead)
            {
                throw Refused("is not open for reading, so an interrupted backup can't be resumed");
            }

            if (await EndsWithWholeBackupAsync(cancellationToken))
            {
                throw Refused("already holds a complete backup");
            }

            var headerBytes = BackupFormat.Magic.Length + BackupFormat.PrefixSize + content.Length + sizeof(ulong);
            if (await GoOnAsync(headerBytes, cancellationToken) is { } done)
            {
                Unfinished.AddOrUpdate(destination, new(start));
                return done;
            }
        }

        Unfinished.AddOrUpdate(destination, new(start));
        await destination.WriteAsync(
            (IsIncrement ? BackupFormat.IncrementMagic : BackupFormat.Magic).ToArray(),
            cancellationToken
        );
        var writer = new ByteWriter(content);
        writer.Int32(groups);
        writer.UInt64((ulong)(Moment ?? time.GetUtcNow()).ToUnixTimeMilliseconds());
        writer.Rest(name);
        await WriteAsync(BackupBlockKind.Header, content, cancellationToken);
        return default;
    }

    /// <summary>
    /// If the stream is positioned at the end of an unfinished backup, rewinds to that backup's beginning. A repeated
    /// call finds the stream there, and a new backup appended at that position could not be restored.
    /// </summary>
    private async Task GoToBeginningAsync(CancellationToken cancellationToken)
    {
        if (destination.CanSeek && destination.Position != destination.Length)
        {
            return;
        }

        if (Unfinished.TryGetValue(destination, out var start))
        {
            destination.Position = destination.CanSeek
                ? Math.Min(start.Value, destination.Length)
                : throw Refused("has an interrupted backup, and can't seek to resume it");
        }
        else if (destination is { CanSeek: true, CanRead: true } && !await EndsWithWholeBackupAsync(cancellationToken))
        {
            destination.Position = await FindCutOffAsync(cancellationToken) ?? destination.Length;
        }
    }

    /// <summary>
    /// True if the stream ends with an End block, verified with the preceding checksum. Reading from the front can't
    /// tell: a block with a damaged length looks cut off even if complete backups follow it.
    /// </summary>
    private async Task<bool> EndsWithWholeBackupAsync(CancellationToken cancellationToken)
    {
        var tail = new byte[sizeof(ulong) + BackupFormat.PrefixSize + sizeof(ulong)];
        if (destination.Length < tail.Length)
        {
            return false;
        }

        var position = destination.Position;
        destination.Position = destination.Length - tail.Length;
        try
        {
            await destination.ReadExactlyAsync(tail, cancellationToken);
        }
        finally
        {
            destination.Position = position;
        }

        var reader = new ByteReader(tail);
        var before = reader.UInt64();
        var block = reader.Bytes(BackupFormat.PrefixSize);
        var checksum = reader.UInt64();
        return block.Span[0] == (byte)BackupBlockKind.End && BackupFormat.ChecksumOf(block.Span, before) == checksum;
    }

    /// <summary>
    /// The start of an unfinished backup at the stream's end, after any complete backups; null if there is none.
    /// </summary>
    private async Task<long?> FindCutOffAsync(CancellationToken cancellationToken)
    {
        for (destination.Position = 0; destination.Position < destination.Length; )
        {
            var start = destination.Position;
            var reader = new BackupReader(destination);
            try
            {
                await foreach (var _ in reader.ReadBlocksAsync(cancellationToken)) { }
            }
            catch (InvalidDataException)
            {
                return reader.IsCutOff ? start : null;
            }
        }

        return null;
    }

    /// <summary>Adds a part of an export.</summary>
    private async Task AddAsync(RecordsPage page, CancellationToken cancellationToken)
    {
        if (!page.Metadata.IsEmpty)
        {
            await WriteAsync(BackupBlockKind.Metadata, page.Metadata, cancellationToken);
        }

        foreach (var same in page.Records.GroupBy(static record => record.IsDeleted))
        {
            var kind = same.Key ? BackupBlockKind.Deletions : BackupBlockKind.States;
            _content.ResetWrittenCount();
            foreach (var record in same)
            {
                if (_content.WrittenCount > 0 && _content.WrittenCount + record.Payload.Length > BlockBytes)
                {
                    await WriteAsync(kind, _content.WrittenMemory, cancellationToken);
                    _content.ResetWrittenCount();
                }

                Append(record);
            }

            await WriteAsync(kind, _content.WrittenMemory, cancellationToken);
        }

        if (page.IsGroupEnd)
        {
            var next = page.NextSlot == NextSlotAfter(page.Progress.Group.Index) ? null : page.NextSlot;
            var writer = new ByteWriter();
            writer.Int32(page.Progress.Group.Index);
            writer.UInt64((ulong)page.Progress.Index);
            writer.UInt64((ulong)page.Progress.States);
            writer.UInt64((ulong)page.Progress.Bytes);
            if (next is { } slot)
            {
                writer.UInt16((ushort)slot);
            }

            await WriteAsync(BackupBlockKind.GroupEnd, writer.ToArray(), cancellationToken);
            await destination.FlushAsync(cancellationToken);
        }
    }

    private void Append(RaftStateRecord record)
    {
        var key = RecordKey.Create(record.GrainId, record.StateName);
        var size = sizeof(int) + key.Length + (record.IsDeleted ? 0 : (2 * sizeof(int)) + record.Payload.Length);
        var writer = new ByteWriter(_content.GetSpan(size));
        writer.Bytes(key);
        if (!record.IsDeleted)
        {
            writer.Int32((int)record.SerializerId.Value);
            writer.Bytes(record.Payload.Span);
        }

        _content.Advance(size);
    }

    /// <summary>
    /// Truncates an unfinished backup to its last complete group and returns the progress up to there; null if the
    /// stream ends within the header.
    /// </summary>
    private async Task<ExportPosition?> GoOnAsync(int headerBytes, CancellationToken cancellationToken)
    {
        var start = destination.Position;
        var reader = new BackupReader(destination);
        var done = default(ExportPosition);
        var end = 0L;
        var checksum = 0UL;
        try
        {
            await foreach (var block in reader.ReadBlocksAsync(cancellationToken))
            {
                if (block.Kind is BackupBlockKind.Header)
                {
                    RequireSame(new ByteReader(block.Content));
                    end = reader.Position;
                    checksum = reader.Checksum;
                }
                else if (block.Kind is BackupBlockKind.GroupEnd)
                {
                    done = PositionOf(new ByteReader(block.Content), done.Progress.GroupsDone + 1);
                    end = reader.Position;
                    checksum = reader.Checksum;
                }
            }
        }
        catch (InvalidDataException) when (reader.IsCutOff && (end > 0 || destination.Length - start < headerBytes))
        {
            // Everything after the last complete group is written again. A stream that is long enough for a header but
            // has no valid one is left alone: it may be a backup whose header has a damaged length.
            destination.SetLength(start + end);
            destination.Position = start + end;
            _checksum = checksum;
            return end > 0 ? done : null;
        }

        throw Refused("already holds a complete backup");
    }

    private ExportPosition PositionOf(ByteReader content, int groupsDone)
    {
        var group = content.Int32();
        var index = (long)content.UInt64();
        var progress = new RaftExportProgress(
            new RaftGroupId(provider, group),
            index,
            groupsDone,
            Math.Max(groups, groupsDone),
            (long)content.UInt64(),
            (long)content.UInt64()
        );
        return new(progress, content.IsAtEnd ? NextSlotAfter(group) : content.UInt16());
    }

    // For a group that has not been split; else -1, which no slot equals.
    private int NextSlotAfter(int group) => group < groups ? SlotMap.SlotsOf(group, groups).Last + 1 : -1;

    private void RequireSame(ByteReader header)
    {
        var count = header.Int32();
        var begun = DateTimeOffset.FromUnixTimeMilliseconds((long)header.UInt64());
        var name = Encoding.UTF8.GetString(header.Rest().Span);
        if (name != provider || count != groups)
        {
            throw Refused($"has the beginning of a backup of provider '{name}' with {count} groups");
        }

        if (time.GetUtcNow() - begun > LongestPause)
        {
            throw Refused($"has the beginning of a backup of {begun:u}, which is too old to resume");
        }
    }

    private static InvalidDataException Refused(string what) =>
        new($"The stream for the backup {what}. Nothing was written; pass an empty one.");

    private async Task WriteAsync(
        BackupBlockKind kind,
        ReadOnlyMemory<byte> content,
        CancellationToken cancellationToken
    )
    {
        var size = BackupFormat.PrefixSize + content.Length + sizeof(ulong);
        var block = _block.GetMemory(size)[..size];
        var writer = new ByteWriter(block.Span);
        writer.Byte((byte)kind);
        writer.Bytes(content.Span);
        writer.UInt64(_checksum = BackupFormat.ChecksumOf(block.Span[..^sizeof(ulong)], _checksum));
        await destination.WriteAsync(block, cancellationToken);
    }
}
