namespace Orleans.Raft.Storage.Engine;

/// <summary>Where a key or a value is in a <see cref="RowArena"/>.</summary>
/// <param name="Start">Offset of its bytes; for a large value, its position in the list of large values.</param>
/// <param name="Length">Its bytes.</param>
internal readonly record struct ArenaSlice(int Start, int Length);

/// <summary>
/// Stores many keys and values in one reusable array. As separate arrays they would survive garbage collections and
/// double the pauses. Also serves as the comparer for the keys that it holds.
/// </summary>
internal sealed class RowArena
    : IEqualityComparer<ArenaSlice>,
        IAlternateEqualityComparer<ReadOnlySpan<byte>, ArenaSlice>
{
    /// <summary>Values from this size on stay in their own arrays: they are few, and copies would cost more.</summary>
    public const int LargeValue = 32 << 10;

    // Bounds on the array kept for reuse, so that an array enlarged by a burst is dropped.
    private const int AlwaysKept = 16 << 10;
    private const int MaxKept = 8 << 20;

    private readonly List<byte[]?> _large = [];
    private byte[] _bytes = [];
    private ArenaSlice[] _keys = [];
    private int _keyCount;
    private ArenaKeySorter? _order;

    /// <summary>Bytes in use, without the large values.</summary>
    public int Length { get; private set; }

    /// <summary>The keys that have been stored so far.</summary>
    public ArenaKeys Keys => new(_bytes, _keys.AsMemory(0, _keyCount), _order ??= new ArenaKeySorter());

    /// <summary>The bytes of a key.</summary>
    public ReadOnlySpan<byte> Key(ArenaSlice key) => _bytes.AsSpan(key.Start, key.Length);

    /// <summary>The bytes of a value; valid until the next change.</summary>
    public ReadOnlyMemory<byte> Value(ArenaSlice value) =>
        value.Length >= LargeValue ? _large[value.Start] : _bytes.AsMemory(value.Start, value.Length);

    /// <summary>A value as an array that stays as it is.</summary>
    /// <param name="value">The value.</param>
    /// <param name="mayShare">The caller does not change the array, so that a large value needs no copy.</param>
    public byte[] ToArray(ArenaSlice value, bool mayShare) =>
        mayShare && value.Length >= LargeValue ? _large[value.Start]! : Value(value).ToArray();

    /// <summary>Stores a value, reusing the replaced value's space if it fits. A large one is a whole array.</summary>
    public ArenaSlice Put(ArraySegment<byte> value, ArenaSlice? replaced)
    {
        Release(replaced);
        if (value.Count >= LargeValue)
        {
            _large.Add(value.Array);
            return new ArenaSlice(_large.Count - 1, value.Count);
        }

        if (replaced is { Length: < LargeValue } place && value.Count <= place.Length)
        {
            value.CopyTo(_bytes, place.Start);
            return place with { Length = value.Count };
        }

        return Append(value);
    }

    /// <summary>A value is not needed any more.</summary>
    public void Release(ArenaSlice? value)
    {
        if (value is { Length: >= LargeValue } large)
        {
            _large[large.Start] = null;
        }
    }

    /// <summary>
    /// Empties the arena. False if the array is much larger than its content was, and should be dropped.
    /// </summary>
    /// <param name="mayBeLarge">Whether as many bytes are expected again, as during a restore.</param>
    public bool TryClear(bool mayBeLarge = false)
    {
        var isWorthKeeping = mayBeLarge || _bytes.Length <= Math.Clamp(16L * Length, AlwaysKept, MaxKept);
        _large.Clear();
        Length = 0;
        _keyCount = 0;
        _order = null;
        return isWorthKeeping;
    }

    /// <summary>Stores a key.</summary>
    public ArenaSlice Create(ReadOnlySpan<byte> alternate)
    {
        if (_keyCount == _keys.Length)
        {
            Array.Resize(ref _keys, Math.Max(4, 2 * _keyCount));
        }

        return _keys[_keyCount++] = Append(alternate);
    }

    /// <inheritdoc/>
    public bool Equals(ArenaSlice x, ArenaSlice y) => Equals(Key(x), y);

    /// <inheritdoc/>
    public bool Equals(ReadOnlySpan<byte> alternate, ArenaSlice other) => alternate.SequenceEqual(Key(other));

    /// <inheritdoc/>
    public int GetHashCode(ArenaSlice obj) => GetHashCode(Key(obj));

    /// <inheritdoc/>
    public int GetHashCode(ReadOnlySpan<byte> alternate) => KeyComparer.Instance.GetHashCode(alternate);

    private ArenaSlice Append(ReadOnlySpan<byte> bytes)
    {
        var slice = new ArenaSlice(Length, bytes.Length);
        if (bytes.Length > _bytes.Length - Length)
        {
            Array.Resize(ref _bytes, Math.Max(Length + bytes.Length, (int)Math.Min(2L * Length, Array.MaxLength)));
        }

        bytes.CopyTo(_bytes.AsSpan(Length));
        Length += bytes.Length;
        return slice;
    }
}
