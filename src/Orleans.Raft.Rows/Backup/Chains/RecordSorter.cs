using System.Buffers.Binary;
using System.IO.Hashing;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Brings more records than memory holds into a <see cref="RestoreOrder"/>.</summary>
/// <remarks>
/// The records gather in a buffer. Each full buffer is sorted and written to a temporary file, as a <b>run</b> of blocks
/// with checksums, while a second buffer fills. Reading merges the runs, with one block of each in memory. Records
/// without a rank may be large, so they are not merged, but follow run by run.
/// </remarks>
/// <param name="order">The order.</param>
/// <param name="createFile">Makes the temporary file, if one is needed.</param>
/// <param name="runBytes">The size of a buffer.</param>
internal sealed class RecordSorter(RestoreOrder order, Func<FileStream> createFile, int runBytes) : IAsyncDisposable
{
    // Large enough that the garbage collector does not copy the blocks whose records are under way.
    private const int BlockBytes = 96 << 10;

    // A block begins with its length (4) and its checksum (8), whose seed is its position.
    private const int BlockHeader = sizeof(int) + sizeof(ulong);

    // The file is synced and freed in pieces, so that the log's fsyncs don't queue behind all of it.
    private const int DiskStep = 8 << 20;

    private readonly List<(long Start, long Middle, long End)> _runs = [];
    private SortBuffer _filling = new(runBytes);
    private Task<SortBuffer> _spare = Task.FromResult(new SortBuffer(runBytes));
    private FileStream? _file;
    private long _spilled;
    private long _synced;

    public long Count { get; private set; }

    /// <summary>About the size that the temporary file needs.</summary>
    public long Bytes => _spilled + _filling.Length;

    /// <summary>The size at which the merge needs as much memory as the two buffers.</summary>
    public long MaxBytes => (long)runBytes * Math.Max(8, 2 * runBytes / BlockBytes);

    /// <exception cref="IOException">The temporary file can't be written.</exception>
    public async ValueTask AddAsync(RaftStateRecord record)
    {
        while (!_filling.TryAdd(record, order.RankOf(record)))
        {
            var full = _filling;
            _spilled += full.Length;
            _filling = await _spare;
            _spare = Platform.Current.RunOnOwnThread(() => WriteRun(full));
        }

        Count++;
    }

    /// <summary>All records. None may be added afterwards.</summary>
    /// <exception cref="IOException">The temporary file can't be written or read, or has changed.</exception>
    public async Task<IEnumerable<RaftStateRecord>> ReadAsync()
    {
        await _spare;
        _spare = Task.FromResult(new SortBuffer(runBytes));
        return Merge([.. _runs.Select(run => ReadRun(run.Start, run.Middle)), _filling.Sort()])
            .Concat(_runs.SelectMany(run => ReadRun(run.Middle, run.End)))
            .Concat(_filling.Unranked)
            .Select(SortBuffer.Decode);
    }

    public async ValueTask DisposeAsync()
    {
        // A failure has reached the caller already, unless that has given up before.
        await ((Task)_spare).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using var file = _file;
        if (file is not null)
        {
            await Platform.Current.RunOnOwnThread(() => Shrink(file));
        }
    }

    private static IEnumerable<ReadOnlyMemory<byte>> Merge(IEnumerable<ReadOnlyMemory<byte>>[] runs)
    {
        var heads = new PriorityQueue<IEnumerator<ReadOnlyMemory<byte>>, ReadOnlyMemory<byte>>(
            Comparer<ReadOnlyMemory<byte>>.Create(
                static (one, other) =>
                    SortBuffer.SortKeyOf(one.Span).SequenceCompareTo(SortBuffer.SortKeyOf(other.Span))
            )
        );
        Array.ForEach(runs, run => Advance(run.GetEnumerator()));
        while (heads.TryDequeue(out var run, out var record))
        {
            yield return record;
            Advance(run);
        }

        void Advance(IEnumerator<ReadOnlyMemory<byte>> run)
        {
            if (run.MoveNext())
            {
                heads.Enqueue(run, run.Current);
            }
        }
    }

    private static bool Shrink(FileStream file)
    {
        for (var length = file.Length - DiskStep; length > 0; length -= DiskStep)
        {
            file.SetLength(length);
        }

        return true;
    }

    private static IOException Changed() =>
        new("A temporary file of the restore has changed on the disk. Check the disk, and run the restore again.");

    private SortBuffer WriteRun(SortBuffer full)
    {
        _file ??= createFile();
        _runs.Add((_file.Position, Write(_file, full.Sort()), Write(_file, full.Unranked)));
        full.Clear();
        return full;
    }

    // Returns the position after the records.
    private long Write(FileStream file, IEnumerable<ReadOnlyMemory<byte>> records)
    {
        using var block = new MemoryStream();
        using var next = records.GetEnumerator();
        for (var hasMore = next.MoveNext(); hasMore; )
        {
            block.SetLength(block.Position = BlockHeader);
            for (; hasMore && block.Length < BlockBytes; hasMore = next.MoveNext())
            {
                block.Write(next.Current.Span);
            }

            var bytes = block.GetBuffer().AsSpan(0, (int)block.Length);
            var header = new ByteWriter(bytes);
            header.Int32(bytes.Length - BlockHeader);
            header.UInt64(XxHash3.HashToUInt64(bytes[BlockHeader..], file.Position));
            file.Write(bytes);
            if (file.Position - _synced >= DiskStep)
            {
                file.Flush(flushToDisk: true);
                _synced = file.Position;
            }
        }

        return file.Position;
    }

    private IEnumerable<ReadOnlyMemory<byte>> ReadRun(long start, long end)
    {
        var header = new byte[BlockHeader];
        while (start < end)
        {
            _file!.Position = start;
            _file.ReadExactly(header);
            var length = BinaryPrimitives.ReadInt32LittleEndian(header);
            var block =
                length > 0 && length <= Math.Min(end - start - BlockHeader, Array.MaxLength)
                    ? GC.AllocateUninitializedArray<byte>(length)
                    : throw Changed();
            _file.ReadExactly(block);
            if (
                XxHash3.HashToUInt64(block, start)
                != BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(sizeof(int)))
            )
            {
                throw Changed();
            }

            start += BlockHeader + length;
            for (ReadOnlyMemory<byte> rest = block; !rest.IsEmpty; rest = rest[SortBuffer.FirstIn(rest).Length..])
            {
                yield return SortBuffer.FirstIn(rest);
            }
        }
    }
}
