namespace Orleans.Raft.Storage.Engine;

/// <summary>Reads the sync batches of a segment in order, and judges what follows the last good one.</summary>
internal sealed class SegmentReader
{
    private const int PieceBytes = 256 << 10;

    private readonly Guid _storeId;
    private readonly long _length;

    // The piece of the file that was read last. It grows to the largest batch.
    private byte[] _buffer = [];
    private (int Offset, int Length) _piece;

    public SegmentReader(Segment segment, Guid storeId)
    {
        Segment = segment;
        _storeId = storeId;
        _length = segment.File.Length;
        CheckHead(segment, storeId, At(0, SegmentHeader.Size));
    }

    public Segment Segment { get; }

    /// <summary>Where the next batch is looked for.</summary>
    public int Offset { get; private set; } = SegmentHeader.Size;

    /// <summary>Why <see cref="TryRead"/> found no batch at <see cref="Offset"/>.</summary>
    public string? Problem { get; private set; }

    /// <summary>True if something was being written at <see cref="Offset"/> that is not whole.</summary>
    public bool IsTorn { get; private set; }

    /// <summary>Reads only the first batch, with the state of all groups; false if it is not whole.</summary>
    public static bool TryReadFirst(Segment segment, Guid storeId, out BatchHeader header, out ReadOnlySpan<byte> body)
    {
        body = default;
        var head = new byte[SegmentHeader.Size + BatchHeader.Size];
        var read = segment.File.Read(0, head);
        CheckHead(segment, storeId, head.AsSpan(0, read));
        if (
            !BatchHeader.TryRead(head.AsSpan(SegmentHeader.Size), out header)
            || !IsOf(in header, segment, storeId)
            || header.BodyLength < 0
            || header.BodyLength > segment.Size - head.Length
        )
        {
            return false;
        }

        var bytes = new byte[header.BodyLength];
        body = bytes;
        return segment.File.Read(head.Length, bytes) == bytes.Length
            && BatchHeader.TryCheckBody(in header, bytes, out _);
    }

    /// <summary>Reads the batch with the given sequence, if it stands whole at <see cref="Offset"/>.</summary>
    /// <remarks>The body is valid until the next call.</remarks>
    public bool TryRead(long sequence, out BatchHeader header, out ReadOnlySpan<byte> body)
    {
        body = default;
        IsTorn = false;
        if (!TryReadAt(Offset, out header, out var problem))
        {
            IsTorn = Offset < _length && BatchHeader.LooksLikeOneOf(At(Offset, BatchHeader.Size), Segment.Id);
            Problem = problem;
            return false;
        }

        if (header.Sequence != sequence)
        {
            Problem = $"batch {header.Sequence} instead of {sequence}";
            return false;
        }

        Problem = null;
        body = At(Offset + BatchHeader.Size, header.BodyLength);
        Offset += header.PaddedSize;
        return true;
    }

    /// <summary>
    /// Looks beyond <see cref="Offset"/> for a whole batch of at least the given sequence: its presence proves that
    /// what is missing here was durable.
    /// </summary>
    public (int Offset, long Sequence)? FindAtLeast(long sequence)
    {
        for (var offset = Offset; offset <= _length - BatchHeader.Size; offset += BatchHeader.Alignment)
        {
            if (TryReadAt(offset, out var header, out _) && header.Sequence >= sequence)
            {
                return (offset, header.Sequence);
            }
        }

        return null;
    }

    private static void CheckHead(Segment segment, Guid storeId, ReadOnlySpan<byte> bytes)
    {
        var header = SegmentHeader.Read(segment.File.Path, bytes);
        if (header.StoreId != storeId || header.Segment != segment.Id)
        {
            throw new CorruptionException(
                segment.File.Path,
                0,
                $"segment {segment.Id} of store {storeId:N}",
                $"segment {header.Segment} of store {header.StoreId:N}"
            )
            {
                IsForeign = header.StoreId != storeId,
            };
        }

        if (header.FileSize != segment.Size)
        {
            throw new CorruptionException(
                segment.File.Path,
                Math.Min(header.FileSize, segment.Size),
                $"a file of {header.FileSize} bytes, as in its header",
                $"one of {segment.Size} bytes"
            );
        }
    }

    // A recycled segment is full of batches of its earlier use: they have another segment number.
    private static bool IsOf(in BatchHeader header, Segment segment, Guid storeId) =>
        header.Segment == segment.Id && header.Store == WalLog.TagOf(storeId);

    // Fewer bytes at the end of the file.
    private ReadOnlySpan<byte> At(int offset, int count)
    {
        count = (int)Math.Min(count, _length - offset);
        if (offset < _piece.Offset || offset + count > _piece.Offset + _piece.Length)
        {
            var length = (int)Math.Min(Math.Max(count, PieceBytes), _length - offset);
            if (_buffer.Length < length)
            {
                _buffer = new byte[length];
            }

            var read = Segment.File.Read(offset, _buffer.AsSpan(0, length));
            if (read < length)
            {
                throw new IOException($"{Segment.File.Path}: read {offset + read} of {_length} bytes.");
            }

            _piece = (offset, length);
        }

        return _buffer.AsSpan(offset - _piece.Offset, count);
    }

    private bool TryReadAt(int offset, out BatchHeader header, out string? problem)
    {
        header = default;
        if (offset > _length - BatchHeader.Size || !BatchHeader.TryRead(At(offset, BatchHeader.Size), out header))
        {
            problem = "no batch";
            return false;
        }

        if (!IsOf(in header, Segment, _storeId))
        {
            problem = $"a batch of segment {header.Segment}";
            return false;
        }

        if (header.BodyLength < 0 || header.BodyLength > _length - offset - BatchHeader.Size)
        {
            problem = $"batch {header.Sequence} of {header.BodyLength} bytes, which is more than the file holds";
            return false;
        }

        return BatchHeader.TryCheckBody(in header, At(offset + BatchHeader.Size, header.BodyLength), out problem);
    }
}
