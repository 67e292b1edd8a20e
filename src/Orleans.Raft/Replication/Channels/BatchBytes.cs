using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// The bytes of a batch, which never change. A batch with payloads is not encoded until the transport writes it, so
/// that commands and entries need no new array for each silo that gets them.
/// </summary>
internal sealed class BatchBytes
{
    // What it takes to keep an item or the header, roughly. A batch that encodes to less is kept as an array.
    private const int KeptBytes = 256;

    private readonly Unencoded? _unencoded;

    /// <summary>Wraps a batch that is encoded already.</summary>
    public BatchBytes(byte[] encoded)
    {
        Encoded = encoded;
        Length = encoded.Length;
    }

    private BatchBytes(Unencoded unencoded, int length)
    {
        _unencoded = unencoded;
        Length = length;
    }

    /// <summary>The number of bytes.</summary>
    public int Length { get; }

    /// <summary>The bytes, if they are in an array already.</summary>
    public byte[]? Encoded { get; }

    /// <summary>Throws for whatever cannot be encoded, so that writing cannot fail later.</summary>
    public static BatchBytes Of(in ChannelHeader header, ReadOnlySpan<ChannelItem> items)
    {
        var length = ChannelCodec.Size(header, items);
        if (length >= KeptBytes * (items.Length + 1L))
        {
            return new BatchBytes(new Unencoded(header, items.ToArray()), length);
        }

        var bytes = new byte[length];
        ChannelCodec.Write(header, items, bytes);
        return new BatchBytes(bytes);
    }

    /// <summary>Writes the bytes into a span of at least <see cref="Length"/>.</summary>
    public void CopyTo(Span<byte> output)
    {
        if (_unencoded is { } batch)
        {
            ChannelCodec.Write(batch.Header, batch.Items, output);
        }
        else
        {
            Encoded.CopyTo(output);
        }
    }

    /// <summary>The bytes as an array, which must not be changed.</summary>
    public byte[] ToArray() => Encoded ?? ChannelCodec.Encode(_unencoded!.Header, _unencoded.Items);

    private sealed record Unencoded(ChannelHeader Header, ChannelItem[] Items);
}
