using System.Buffers;
using System.Collections.Immutable;
using System.Security.Cryptography;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// A snapshot on its way to one follower: a view of the rows, cut into parts, one of them unanswered at a time.
/// </summary>
internal sealed class SnapshotTransfer : IDisposable
{
    /// <summary>Bytes of rows in a part. A larger row is cut into pieces of as many.</summary>
    public const int PartBytes = 256 * 1024;

    private readonly IStateView _view;
    private readonly IEnumerator<StateRow> _rows;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _message;
    private readonly bool _cutsRows;
    private bool _hasRow;

    // What is left to send of a row that goes in pieces, encoded.
    private ReadOnlyMemory<byte> _rest;

    /// <summary>Cuts the first part.</summary>
    /// <param name="view">The rows; disposed with the transfer.</param>
    /// <param name="message">The protocol message that the snapshot belongs to.</param>
    /// <param name="retryPolicy">When parts are sent again.</param>
    /// <param name="cutsRows">False where the receiver reads no pieces: a large row is a part of its own then.</param>
    public SnapshotTransfer(IStateView view, Message message, PartRetryPolicy retryPolicy, bool cutsRows)
    {
        _view = view;
        _cutsRows = cutsRows;
        RetryPolicy = retryPolicy;
        Position = view.Applied.Position;
        To = message.To;
        _message = new byte[RaftCodec.Size(message)];
        RaftCodec.Write(message, _message);
        _rows = view.Scan(ReadOnlyMemory<byte>.Empty, ReadOnlyMemory<byte>.Empty).GetEnumerator();
        Number = -1;
        try
        {
            _hasRow = _rows.MoveNext();
            Next();
        }
        catch
        {
            // Rows that can't be read fault the replica before a caller has this transfer: its view would keep the
            // state store open, and all that is overwritten from now on.
            Dispose();
            throw;
        }
    }

    /// <summary>Names the transfer.</summary>
    public Guid Id { get; } = Guid.NewGuid();

    /// <summary>The receiving replica.</summary>
    public ReplicaId To { get; }

    /// <summary>Last position it covers.</summary>
    public EntryId Position { get; }

    /// <summary>Number of the part that waits for its answer.</summary>
    public long Number { get; private set; }

    /// <summary>That part.</summary>
    public byte[] Part { get; private set; } = [];

    /// <summary>True when it is the last one.</summary>
    public bool IsLast { get; private set; }

    /// <summary>When it is sent again.</summary>
    public PartRetryPolicy RetryPolicy { get; }

    /// <summary>Goes to the next part.</summary>
    public void Next()
    {
        var rows = _rest.IsEmpty ? Gather() : [];
        var piece = _rest[..Math.Min(PartBytes, _rest.Length)];
        _rest = _rest[piece.Length..];
        IsLast = !_hasRow && _rest.IsEmpty;
        Number++;
        Part = SnapshotCodec.Encode(
            new SnapshotPart(Id, Number, rows, IsLast ? _message : default, IsLast ? _hash.GetHashAndReset() : default)
            {
                Piece = piece,
                Rest = _rest.Length,
            }
        );
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _rows.Dispose();
        _view.Dispose();
        _hash.Dispose();
    }

    private ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Gather()
    {
        var rows = ImmutableArray.CreateBuilder<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)>();
        for (var bytes = 0L; _hasRow; _hasRow = _rows.MoveNext())
        {
            var row = _rows.Current;
            var size = SnapshotCodec.RowSize(row.Key.Length, row.Value.Length);
            if (bytes > 0 && bytes + size > PartBytes)
            {
                // A row may be as large as a message between silos, and would fit none together with others.
                break;
            }

            bytes += size;
            SnapshotInstall.Hash(_hash, row.Key, row.Value);
            if (_cutsRows && size > PartBytes)
            {
                _rest = SnapshotCodec.EncodeRow(row.Key, row.Value);
            }
            else
            {
                rows.Add((row.Key, row.Value));
            }
        }

        return rows.ToImmutable();
    }
}

/// <summary>
/// A snapshot that comes in: its rows go under a generation of their own, which is not read before it is whole
/// (docs/safety.md#snapshots).
/// </summary>
internal sealed class SnapshotInstall(Guid id, long generation, long term) : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    // Received pieces of a row. Grows with them: the size that a part claims for the rest allocates nothing.
    private ArrayBufferWriter<byte> _row = new();
    private int _rest;

    /// <summary>The transfer.</summary>
    public Guid Id { get; } = id;

    /// <summary>Where the rows go.</summary>
    public long Generation { get; } = generation;

    /// <summary>Term in which it began. Its sender does not go on in another one.</summary>
    public long Term { get; } = term;

    /// <summary>Part that comes next.</summary>
    public long Next { get; set; }

    /// <summary>True while a part is being written.</summary>
    public bool IsBusy { get; set; }

    /// <summary>Set once it is whole, verified and flushed.</summary>
    public Snapshot? Snapshot { get; set; }

    /// <summary>Feeds a row to a hash: lengths too, so that no two different rows look alike.</summary>
    public static void Hash(IncrementalHash hash, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Span<byte> lengths = stackalloc byte[8];
        System.Buffers.Binary.BinaryPrimitives.WriteInt32LittleEndian(lengths, key.Length);
        System.Buffers.Binary.BinaryPrimitives.WriteInt32LittleEndian(lengths[4..], value.Length);
        hash.AppendData(lengths);
        hash.AppendData(key);
        hash.AppendData(value);
    }

    /// <summary>The rows that are whole with a part; it must be the one that comes next.</summary>
    /// <exception cref="WireFormatException">It does not go on with the row that has begun.</exception>
    public ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Take(in SnapshotPart part)
    {
        var left = part.Piece.Length + part.Rest;
        if (_rest > 0 && left != _rest)
        {
            throw new WireFormatException(
                $"Part {part.Number} of snapshot {Id}: expected the {_rest} bytes left of a row, found {left}."
            );
        }

        if (left == 0)
        {
            return part.Rows;
        }

        _row.Write(part.Piece.Span);
        _rest = part.Rest;
        if (_rest > 0)
        {
            return [];
        }

        var row = SnapshotCodec.ReadRow(_row.WrittenMemory);
        _row = new ArrayBufferWriter<byte>();
        return [row];
    }

    /// <summary>Feeds a row.</summary>
    public void Hash(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Hash(_hash, key, value);

    /// <summary>The hash over all rows.</summary>
    public byte[] Finish() => _hash.GetHashAndReset();

    /// <inheritdoc/>
    public void Dispose() => _hash.Dispose();
}
