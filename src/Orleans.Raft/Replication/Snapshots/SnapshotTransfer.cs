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
    /// <summary>Bytes of rows in the first part, and on a slow link. A row that exceeds a part goes in pieces.</summary>
    public const int PartBytes = 256 * 1024;

    // Two of them fit a channel's window for parts.
    private const int MostPartBytes = 2000 * 1024;

    // Each part costs a round trip through the queues of two busy silos, so parts grow until one takes this much
    // longer than an empty one. Larger ones would hold up the heartbeats that share their connection.
    private static readonly TimeSpan PartTime = TimeSpan.FromMilliseconds(250);

    private readonly IStateView _view;
    private readonly IEnumerator<StateRow> _rows;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly byte[] _message;
    private readonly TimeSpan _roundTrip;
    private bool _hasRow;

    // What is left to send of a row that goes in pieces, encoded.
    private ReadOnlyMemory<byte> _rest;

    // The next part, while it is read ahead. Only that task uses the rows and the hash meanwhile.
    private Task<(ArraySegment<byte> Part, bool IsLast)>? _ahead;
    private int _partBytes = PartBytes;

    // The array of an earlier part. A new one would consist of new pages, which cost a third of a transfer's time.
    private byte[]? _spare;

    /// <summary>Cuts the first part.</summary>
    /// <param name="view">The rows; disposed with the transfer.</param>
    /// <param name="message">The protocol message that the snapshot belongs to.</param>
    /// <param name="retryPolicy">When parts are sent again.</param>
    /// <param name="turn">Null unless its part 0 was a request for a turn.</param>
    public SnapshotTransfer(IStateView view, Message message, PartRetryPolicy retryPolicy, SnapshotPermit? turn = null)
    {
        Id = turn?.Id ?? Platform.Current.NewGuid();
        Ticket = turn?.Ticket;
        _roundTrip = turn?.RoundTrip ?? TimeSpan.Zero;
        _view = view;
        RetryPolicy = retryPolicy;
        Position = view.Applied.Position;
        To = message.To;
        _message = new byte[RaftCodec.Size(message)];
        RaftCodec.Write(message, _message);
        _rows = view.Scan(ReadOnlyMemory<byte>.Empty, ReadOnlyMemory<byte>.Empty).GetEnumerator();
        Number = turn is null ? -1 : 0;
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
    public Guid Id { get; }

    /// <summary>The receiving replica.</summary>
    public ReplicaId To { get; }

    /// <summary>Last position it covers.</summary>
    public EntryId Position { get; }

    /// <summary>Number of the part that waits for its answer.</summary>
    public long Number { get; private set; }

    /// <summary>That part.</summary>
    public ArraySegment<byte> Part { get; private set; } = [];

    /// <summary>How often that part was given to a channel.</summary>
    public int Copies { get; set; }

    /// <summary>True when it is the last one.</summary>
    public bool IsLast { get; private set; }

    /// <summary>When it is sent again.</summary>
    public PartRetryPolicy RetryPolicy { get; }

    /// <summary>Its turn on this silo; null for a snapshot of one part.</summary>
    public SnapshotQueue.Ticket? Ticket { get; }

    /// <summary>The index after which the node goes on once the snapshot has arrived.</summary>
    public long OfferedIndex { get; init; }

    /// <summary>When the part was sent first.</summary>
    public TimeSpan SentAt { get; set; }

    /// <summary>Set once the part is answered: when the next one may follow.</summary>
    public TimeSpan? NextAt { get; set; }

    /// <summary>False while the next part is being read ahead.</summary>
    public bool IsNextReady => _ahead is not { IsCompleted: false };

    /// <summary>Bytes up to which parts may grow on a channel.</summary>
    public static int LargestPart(int maxFrameBytes) => Math.Clamp(maxFrameBytes / 2, PartBytes, MostPartBytes);

    /// <summary>The size of later parts, after one of so many bytes was answered in that time.</summary>
    public static int FitPart(int bytes, TimeSpan took, int most) =>
        (int)Math.Clamp(bytes * (took > PartTime / 2 ? PartTime / took : 2), PartBytes, most);

    /// <summary>The part is answered.</summary>
    public void OnStored(TimeSpan now, int maxPartBytes) =>
        _partBytes = FitPart(Part.Count, now - SentAt - (_roundTrip < PartTime ? _roundTrip : PartTime), maxPartBytes);

    /// <summary>Cuts the next part on a thread of its own: cold rows must not hold up the leader.</summary>
    public Task ReadAhead()
    {
        var number = Number + 1;
        var bytes = _partBytes;
        var spare = _spare;
        _spare = null;
        return _ahead = Platform.Current.RunOnOwnThread(() => Cut(number, bytes, spare));
    }

    /// <summary>Goes to the next part, which must be ready.</summary>
    public void Next()
    {
        // The answer shows that one copy has left this silo. A further one may still wait in a channel.
        _spare = Copies == 1 ? Part.Array : null;
        Copies = 0;
        Number++;
        (Part, IsLast) = _ahead is null ? Cut(Number, _partBytes, spare: null) : _ahead.GetAwaiter().GetResult();
        _ahead = null;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Ticket?.Dispose();
        _ = CloseAsync();
    }

    private async Task CloseAsync()
    {
        // Closing an iterator during a read would kill the process.
        await (_ahead ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _rows.Dispose();
        _view.Dispose();
        _hash.Dispose();
    }

    private (ArraySegment<byte> Part, bool IsLast) Cut(long number, int partBytes, byte[]? spare)
    {
        var rows = _rest.IsEmpty ? Gather(partBytes) : [];
        var piece = _rest[..Math.Min(partBytes, _rest.Length)];
        _rest = _rest[piece.Length..];
        var isLast = !_hasRow && _rest.IsEmpty;
        var part = new SnapshotPart(
            Id,
            number,
            rows,
            isLast ? _message : default,
            isLast ? _hash.GetHashAndReset() : default
        )
        {
            Piece = piece,
            Rest = _rest.Length,
        };
        return (SnapshotCodec.Encode(part, spare), isLast);
    }

    private ImmutableArray<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Gather(int partBytes)
    {
        var rows = ImmutableArray.CreateBuilder<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)>();
        for (var bytes = 0L; _hasRow; _hasRow = _rows.MoveNext())
        {
            var row = _rows.Current;
            var size = SnapshotCodec.RowSize(row.Key.Length, row.Value.Length);
            if (bytes > 0 && bytes + size > partBytes)
            {
                // A row may be as large as a message between silos, and would fit none together with others.
                break;
            }

            bytes += size;
            SnapshotInstall.Hash(_hash, row.Key, row.Value);
            if (size > partBytes)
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
/// (docs/safety/disk.md#snapshots).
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

    /// <summary>Completes when no part is being written.</summary>
    public Task Storing { get; set; } = Task.CompletedTask;

    /// <summary>Takes the rows; null before the first part is stored.</summary>
    public SnapshotRowWriter? Rows { get; set; }

    /// <summary>Its place in the silo's queue; null for a snapshot of one part.</summary>
    public SnapshotQueue.Ticket? Ticket { get; init; }

    /// <summary>What is done next, and from when on, once the transfer has its turn.</summary>
    public (Action Step, TimeSpan At)? Deferred { get; set; }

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
    public void Dispose()
    {
        Ticket?.Dispose();
        Rows?.Dispose();
        _hash.Dispose();
    }
}
