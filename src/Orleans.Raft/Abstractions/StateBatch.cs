namespace Orleans.Raft;

/// <summary>
/// Rows and applied record of one generation that become visible together. Reads through the batch see what it already
/// changed, so that the second of two commands on one key meets the first one's result (docs/safety/commands.md#overlay).
/// </summary>
internal sealed class StateBatch
{
    private readonly IStateStore _store;
    private readonly Dictionary<byte[], byte[]?> _rows = new(KeyComparer.Instance);
    private readonly Dictionary<byte[], byte[]?>.AlternateLookup<ReadOnlySpan<byte>> _lookup;

    /// <summary>Creates an empty batch for a generation of a store.</summary>
    public StateBatch(IStateStore store, long generation)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentOutOfRangeException.ThrowIfLessThan(generation, 1);
        _store = store;
        _lookup = _rows.GetAlternateLookup<ReadOnlySpan<byte>>();
        Generation = generation;
    }

    /// <summary>The generation that the rows belong to.</summary>
    public long Generation { get; }

    /// <summary>Changed rows, each key once; null is a deletion.</summary>
    public IReadOnlyDictionary<byte[], byte[]?> Rows => _rows;

    /// <summary><see cref="Rows"/>, to go through without an allocation.</summary>
    internal Dictionary<byte[], byte[]?> Changes => _rows;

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
    public byte[]? Get(ReadOnlySpan<byte> key) =>
        _lookup.TryGetValue(key, out var value) ? value?.AsSpan().ToArray() : _store.Get(Generation, key);

    /// <summary>As <see cref="Get"/>, without a copy: for a caller that does not change the value.</summary>
    internal byte[]? Peek(ReadOnlySpan<byte> key)
    {
        if (_lookup.TryGetValue(key, out var value))
        {
            return value;
        }

        return _store is ISharedRows shared ? shared.Peek(Generation, key) : _store.Get(Generation, key);
    }

    /// <summary>Stores a row. The value is kept, not copied.</summary>
    public void Put(ReadOnlySpan<byte> key, byte[] value)
    {
        ArgumentNullException.ThrowIfNull(value);
        _lookup[key] = value;
    }

    /// <summary>Deletes a row, if there is one.</summary>
    public void Delete(ReadOnlySpan<byte> key) => _lookup[key] = null;

    /// <summary>Whether the key is of a row that is stored once.</summary>
    internal bool IsWrittenOnce(byte[] key) => key.Length > 0 && key[0] == WrittenOnce;

    /// <summary>Empties the batch for its next use.</summary>
    public void Clear()
    {
        _rows.Clear();
        Applied = null;
        FreedBytes = 0;
        IsBulk = false;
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
