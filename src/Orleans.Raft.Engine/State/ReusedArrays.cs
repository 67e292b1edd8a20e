namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Copies the keys or values of one scan into arrays that it uses again. A row's arrays have its exact lengths, so there
/// are some for each length. Two sets take turns, because a scan still needs the key before the current one.
/// </summary>
internal sealed class ReusedArrays
{
    private const int MaxLength = 1024;

    private byte[]?[] _arrays = [];
    private int _turn;

    /// <summary>The copy stays valid during the next call, and no longer.</summary>
    public byte[] Copy(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > MaxLength)
        {
            return bytes.ToArray();
        }

        _turn = 1 - _turn;
        var place = (2 * bytes.Length) + _turn;
        if (place >= _arrays.Length)
        {
            Array.Resize(ref _arrays, 2 * (place + 1));
        }

        var copy = _arrays[place] ??= new byte[bytes.Length];
        bytes.CopyTo(copy);
        return copy;
    }
}
