namespace Orleans.Raft;

/// <summary>
/// Rows and applied record of one generation that become visible together. Reads through the batch see what it already
/// changed, so that the second of two commands on one key meets the first one's result (docs/safety/commands.md#overlay).
/// </summary>
/// <remarks>
/// A replica fills one batch again and again, and the engine's store copies what it is given. So keys and short values
/// get no arrays of their own: they are slices of a buffer, which is overwritten after <see cref="Clear"/>.
/// </remarks>
internal sealed class StateBatch
    : IEqualityComparer<ArraySegment<byte>>,
        IAlternateEqualityComparer<ReadOnlySpan<byte>, ArraySegment<byte>>
{
    /// <summary>The longest key or value that goes into the buffer.</summary>
    public const int ShortBytes = 1024;

    // The buffer begins small, since most groups write little, and stays off the heap of large objects.
    private const int MinBufferBytes = 128;
    private const int MaxBufferBytes = 64 << 10;

    private readonly IStateStore _store;
    private readonly Dictionary<ArraySegment<byte>, ArraySegment<byte>> _rows;
    private readonly Dictionary<ArraySegment<byte>, ArraySegment<byte>>.AlternateLookup<ReadOnlySpan<byte>> _lookup;
    private byte[] _buffer = [];
    private int _used;
    private Dictionary<byte[], byte[]?>? _arrays;

    /// <summary>Creates an empty batch for a generation of a store.</summary>
    public StateBatch(IStateStore store, long generation)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentOutOfRangeException.ThrowIfLessThan(generation, 1);
        _store = store;
        _rows = new(this);
        _lookup = _rows.GetAlternateLookup<ReadOnlySpan<byte>>();
        Generation = generation;
    }

    /// <summary>The generation that the rows belong to.</summary>
    public long Generation { get; }

    /// <summary>Changed rows, each key once; null is a deletion. The arrays may be kept.</summary>
    public IReadOnlyDictionary<byte[], byte[]?> Rows =>
        _arrays ??= _rows.ToDictionary(
            static row => ArrayOf(row.Key)!,
            static row => ArrayOf(row.Value),
            KeyComparer.Instance
        );

    /// <summary>
    /// <see cref="Rows"/> without copies. A deletion has no array. What has at most <see cref="ShortBytes"/> is valid
    /// only until <see cref="Clear"/>, and anything longer is a whole array that may be kept.
    /// </summary>
    internal Dictionary<ArraySegment<byte>, ArraySegment<byte>> Changes => _rows;

    /// <summary>Applied record to store with the rows, or null to leave it as it is.</summary>
    public AppliedState? Applied { get; set; }

    /// <summary>
    /// First byte of the keys that are written only once per generation and later deleted. A store may skip such a row
    /// entirely if it is deleted before it reaches the disk.
    /// </summary>
    internal byte? WrittenOnce { get; init; }

    /// <summary>Bytes of rows that the batch deletes or shortens, as far as is known: a hint for compaction.</summary>
    internal long FreedBytes { get; set; }

    /// <summary>Whether it has rows of a restore, which come in long ascending runs: a hint for the store.</summary>
    internal bool IsBulk { get; set; }

    /// <summary>True when there is nothing to write.</summary>
    public bool IsEmpty => _rows.Count == 0 && Applied is null;

    /// <summary>
    /// The row's value as of the operations so far, or null if there is none. Returns a copy: a command that modifies
    /// the value and is then refused must leave no trace, or replicas with different batch boundaries would diverge.
    /// </summary>
    public byte[]? Get(ReadOnlySpan<byte> key)
    {
        if (_lookup.TryGetValue(key, out var value))
        {
            return value.Array is null ? null : value.ToArray();
        }

        return _store.Get(Generation, key);
    }

    /// <summary>As <see cref="Get"/>, with fewer copies: for a caller that does not change the value.</summary>
    internal byte[]? Peek(ReadOnlySpan<byte> key)
    {
        if (_lookup.TryGetValue(key, out var value))
        {
            return ArrayOf(value);
        }

        return _store is ISharedRows shared ? shared.Peek(Generation, key) : _store.Get(Generation, key);
    }

    /// <summary>Stores a row. The value is kept, not copied.</summary>
    public void Put(ReadOnlySpan<byte> key, byte[] value)
    {
        ArgumentNullException.ThrowIfNull(value);
        Set(key, value);
    }

    /// <summary>Stores a copy of a value, and returns that copy. It is valid until <see cref="Clear"/>.</summary>
    public ArraySegment<byte> PutCopy(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var copy = Create(value);
        Set(key, copy);
        return copy;
    }

    /// <summary>Deletes a row, if there is one.</summary>
    public void Delete(ReadOnlySpan<byte> key) => Set(key, default);

    /// <summary>Whether the key is of a row that is stored once.</summary>
    internal bool IsWrittenOnce(ReadOnlySpan<byte> key) => key.Length > 0 && key[0] == WrittenOnce;

    /// <summary>Empties the batch for its next use.</summary>
    public void Clear()
    {
        _rows.Clear();
        _arrays = null;
        _used = 0;
        Applied = null;
        FreedBytes = 0;
        IsBulk = false;
    }

    /// <summary>Copies a key or a value, into the buffer if it is short.</summary>
    public ArraySegment<byte> Create(ReadOnlySpan<byte> alternate)
    {
        if (alternate.Length > ShortBytes)
        {
            return alternate.ToArray();
        }

        if (alternate.Length >= _buffer.Length - _used)
        {
            // The slices so far stay in the former buffer.
            var wanted = 2 * Math.Max(_buffer.Length, alternate.Length);
            _buffer = new byte[Math.Clamp(wanted, MinBufferBytes, MaxBufferBytes)];
            _used = 0;
        }

        var copy = new ArraySegment<byte>(_buffer, _used, alternate.Length);
        alternate.CopyTo(copy);
        _used += alternate.Length;
        return copy;
    }

    /// <inheritdoc/>
    public bool Equals(ArraySegment<byte> x, ArraySegment<byte> y) => Equals(x.AsSpan(), y);

    /// <inheritdoc/>
    public bool Equals(ReadOnlySpan<byte> alternate, ArraySegment<byte> other) =>
        alternate.SequenceEqual(other.AsSpan());

    /// <inheritdoc/>
    public int GetHashCode(ArraySegment<byte> obj) => GetHashCode(obj.AsSpan());

    /// <inheritdoc/>
    public int GetHashCode(ReadOnlySpan<byte> alternate) => KeyComparer.Instance.GetHashCode(alternate);

    // The last byte of the buffer is never used, so a slice of it is never a whole array.
    private static byte[]? ArrayOf(ArraySegment<byte> bytes) =>
        bytes.Array is null || bytes.Array.Length == bytes.Count ? bytes.Array : bytes.ToArray();

    private void Set(ReadOnlySpan<byte> key, ArraySegment<byte> value)
    {
        _lookup[key] = value;
        _arrays = null;
    }
}

/// <summary>A state store that has rows in memory, and can show them without a copy.</summary>
internal interface ISharedRows
{
    /// <summary>The row's value, which the caller must not change; null where there is none.</summary>
    byte[]? Peek(long generation, ReadOnlySpan<byte> key);

    /// <summary>A view for one query or command, which reads its applied record only if it is asked for it.</summary>
    IStateView OpenBriefView(long generation);

    /// <summary>Such a view of any store.</summary>
    static IStateView OpenBriefView(IStateStore store, long generation) =>
        store is ISharedRows shared ? shared.OpenBriefView(generation) : store.OpenView(generation);
}
