using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Writes a backup, or the rest of one that was cut off.</summary>
internal sealed class BackupWriter(Stream destination, string provider, int groups, TimeProvider time)
{
    /// <summary>
    /// So old may be what a backup goes on with: its groups would be of times too far apart to be one backup.
    /// </summary>
    private static readonly TimeSpan LongestPause = TimeSpan.FromDays(1);

    /// <summary>
    /// Streams with a backup that was begun and not finished, and where it begins. Reading does not show that of a
    /// stream that can't be read back, or has other content in front.
    /// </summary>
    private static readonly ConditionalWeakTable<Stream, StrongBox<long>> Unfinished = [];

    private ulong _checksum;

    /// <summary>Writes all that the stream lacks, and returns what the whole backup has.</summary>
    /// <param name="pagesAfter">Exports the groups behind those that are done.</param>
    /// <param name="progress">Reported to after each page.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    public async Task<RaftExportProgress> RunAsync(
        Func<RaftExportProgress, CancellationToken, IAsyncEnumerable<RecordsPage>> pagesAfter,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var done = await BeginAsync(cancellationToken);
        await foreach (var page in pagesAfter(done, cancellationToken))
        {
            await AddAsync(page, cancellationToken);
            done = page.Progress;
            progress?.Report(done);
        }

        await WriteAsync(BackupBlockKind.End, [], cancellationToken);
        Unfinished.Remove(destination);
        await destination.FlushAsync(cancellationToken);

        // A backup that was reported as finished must survive a power cut.
        (destination as FileStream)?.Flush(flushToDisk: true);
        return done;
    }

    /// <summary>Prepares the stream and returns what it has already.</summary>
    /// <exception cref="InvalidDataException">It has something else.</exception>
    private async Task<RaftExportProgress> BeginAsync(CancellationToken cancellationToken)
    {
        await GoToBeginningAsync(cancellationToken);
        var start = destination.CanSeek ? destination.Position : 0;
        var name = Encoding.UTF8.GetBytes(provider);
        var content = new byte[sizeof(int) + sizeof(long) + name.Length];
        if (destination.CanSeek && destination.Length > destination.Position)
        {
            if (!destination.CanRead)
            {
                throw Refused("is not open for reading, so that a backup can't go on with it");
            }

            if (await EndsWithWholeBackupAsync(cancellationToken))
            {
                throw Refused("holds a whole backup");
            }

            var headerBytes = BackupFormat.Magic.Length + BackupFormat.PrefixSize + content.Length + sizeof(ulong);
            if (await GoOnAsync(headerBytes, cancellationToken) is { } done)
            {
                Unfinished.AddOrUpdate(destination, new(start));
                return done;
            }
        }

        Unfinished.AddOrUpdate(destination, new(start));
        await destination.WriteAsync(BackupFormat.Magic.ToArray(), cancellationToken);
        var writer = new ByteWriter(content);
        writer.Int32(groups);
        writer.UInt64((ulong)time.GetUtcNow().ToUnixTimeMilliseconds());
        writer.Rest(name);
        await WriteAsync(BackupBlockKind.Header, content, cancellationToken);
        return default;
    }

    /// <summary>
    /// Goes back to the beginning of a backup that the stream's end cuts off. A call that is repeated with the same
    /// stream finds it at that end, and a backup that began there could not be restored.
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
                : throw Refused("has a backup that was cut off, and can't go back to go on with it");
        }
        else if (destination is { CanSeek: true, CanRead: true } && !await EndsWithWholeBackupAsync(cancellationToken))
        {
            destination.Position = await FindCutOffAsync(cancellationToken) ?? destination.Length;
        }
    }

    /// <summary>
    /// True when the stream ends with a backup's last block, which the checksum before it confirms. To a reader from
    /// the front, a block whose length is damaged looks cut off, whatever whole backups follow it.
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
        var (before, block, checksum) = (reader.UInt64(), reader.Bytes(BackupFormat.PrefixSize), reader.UInt64());
        return block.Span[0] == (byte)BackupBlockKind.End && BackupFormat.ChecksumOf(block.Span, before) == checksum;
    }

    /// <summary>Where a backup begins that the stream's end cuts off, behind whole ones or none.</summary>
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
        if (page.Records.Count > 0)
        {
            await WriteAsync(BackupBlockKind.States, ContentOf(page.Records), cancellationToken);
        }

        if (page.IsGroupEnd)
        {
            var content = new byte[sizeof(int) + (3 * sizeof(long))];
            var writer = new ByteWriter(content);
            writer.Int32(page.Progress.Group.Index);
            writer.UInt64((ulong)page.Progress.Index);
            writer.UInt64((ulong)page.Progress.States);
            writer.UInt64((ulong)page.Progress.Bytes);
            await WriteAsync(BackupBlockKind.GroupEnd, content, cancellationToken);
            await destination.FlushAsync(cancellationToken);
        }
    }

    private static byte[] ContentOf(IReadOnlyList<RaftStateRecord> records)
    {
        var keys = records.Select(record => RecordKey.Create(record.GrainId, record.StateName)).ToArray();
        var content = new byte[
            records.Zip(keys).Sum(item => (3 * sizeof(int)) + item.Second.Length + item.First.Payload.Length)
        ];
        var writer = new ByteWriter(content);
        foreach (var (record, key) in records.Zip(keys))
        {
            writer.Bytes(key);
            writer.Int32((int)record.Mark.Value);
            writer.Bytes(record.Payload.Span);
        }

        return content;
    }

    /// <summary>What the stream has of the backup; null where it ends within the header.</summary>
    private async Task<RaftExportProgress?> GoOnAsync(int headerBytes, CancellationToken cancellationToken)
    {
        var start = destination.Position;
        var reader = new BackupReader(destination);
        var (done, end, checksum) = (default(RaftExportProgress), 0L, 0UL);
        try
        {
            await foreach (var block in reader.ReadBlocksAsync(cancellationToken))
            {
                if (block.Kind is BackupBlockKind.Header)
                {
                    RequireSame(new ByteReader(block.Content));
                    (end, checksum) = (reader.Position, reader.Checksum);
                }
                else if (block.Kind is BackupBlockKind.GroupEnd)
                {
                    done = ProgressOf(new ByteReader(block.Content));
                    (end, checksum) = (reader.Position, reader.Checksum);
                }
            }
        }
        catch (InvalidDataException) when (reader.IsCutOff && (end > 0 || destination.Length - start < headerBytes))
        {
            // What follows the last whole group is written anew. A longer stream without a whole header is kept: it may
            // be a backup whose header has a damaged length.
            destination.SetLength(start + end);
            destination.Position = start + end;
            _checksum = checksum;
            return end > 0 ? done : null;
        }

        throw Refused("holds a whole backup");
    }

    private RaftExportProgress ProgressOf(ByteReader content)
    {
        var (group, index) = (content.Int32(), (long)content.UInt64());
        return new RaftExportProgress(
            new RaftGroupId(provider, group),
            index,
            group + 1,
            groups,
            (long)content.UInt64(),
            (long)content.UInt64()
        );
    }

    private void RequireSame(ByteReader header)
    {
        var (count, begun) = (header.Int32(), DateTimeOffset.FromUnixTimeMilliseconds((long)header.UInt64()));
        var name = Encoding.UTF8.GetString(header.Rest().Span);
        if (name != provider || count != groups)
        {
            throw Refused($"has the beginning of a backup of provider '{name}' with {count} groups");
        }

        if (time.GetUtcNow() - begun > LongestPause)
        {
            throw Refused($"has the beginning of a backup of {begun:u}, which is too old to go on with");
        }
    }

    private static InvalidDataException Refused(string what) =>
        new($"The stream for the backup {what}. Nothing was written; pass an empty one.");

    private async Task WriteAsync(BackupBlockKind kind, byte[] content, CancellationToken cancellationToken)
    {
        var block = new byte[BackupFormat.PrefixSize + content.Length + sizeof(ulong)];
        block[0] = (byte)kind;
        BinaryPrimitives.WriteInt32LittleEndian(block.AsSpan(1), content.Length);
        content.CopyTo(block, BackupFormat.PrefixSize);
        _checksum = BackupFormat.ChecksumOf(block.AsSpan(..^sizeof(ulong)), _checksum);
        BinaryPrimitives.WriteUInt64LittleEndian(block.AsSpan(^sizeof(ulong)..), _checksum);
        await destination.WriteAsync(block, cancellationToken);
    }
}
