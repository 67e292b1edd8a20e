using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// An encrypted part is 8 magic bytes, a salt (32), and chunks. A chunk is 64 KiB of AES-256-GCM and its tag (16). The last
/// chunk is shorter, and may be empty. The file's key is derived from the salt, the backup's id and the file's name, so
/// no other file has it. A chunk's nonce is its number (8, big-endian), three zeros, and 1 for the last chunk or else
/// 0. So a chunk that is moved, and a file that is cut, fail like a changed one.
/// </summary>
internal static class CipherFormat
{
    public const int SaltBytes = 32;
    public const int ChunkBytes = 64 * 1024;
    public const int TagBytes = 16;

    /// <summary>Bytes before the salt. The last one is the format's version.</summary>
    public static ReadOnlySpan<byte> Magic => "RAFTENC\u0001"u8;

    public static byte[] NonceOf(long chunk, bool isLast)
    {
        var nonce = new byte[sizeof(long) + sizeof(int)];
        BinaryPrimitives.WriteInt64BigEndian(nonce, chunk);
        nonce[^1] = isLast ? (byte)1 : (byte)0;
        return nonce;
    }
}

/// <summary>Reads a source chunk by chunk, and returns what a cipher makes of each. It does not own the source.</summary>
internal abstract class CipherStream : ForwardStream
{
    private ReadOnlyMemory<byte> _rest;

    protected byte[] Buffer { get; } = new byte[CipherFormat.ChunkBytes + CipherFormat.TagBytes];

    /// <summary>Null until the file's salt is known.</summary>
    protected AesGcm? Cipher { get; set; }

    protected long Chunks { get; set; }

    protected bool HasEnded { get; set; }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_rest.IsEmpty && !HasEnded)
        {
            _rest = await NextAsync(cancellationToken).ConfigureAwait(false);
        }

        var length = Math.Min(buffer.Length, _rest.Length);
        _rest[..length].CopyTo(buffer);
        _rest = _rest[length..];
        return length;
    }

    protected abstract ValueTask<ReadOnlyMemory<byte>> NextAsync(CancellationToken cancellationToken);

    protected override void Dispose(bool disposing)
    {
        Cipher?.Dispose();
        base.Dispose(disposing);
    }
}

/// <summary>Encrypts the bytes of a source.</summary>
internal sealed class EncryptingStream(Stream source, Func<byte[], AesGcm> cipherOf) : CipherStream
{
    protected override async ValueTask<ReadOnlyMemory<byte>> NextAsync(CancellationToken cancellationToken)
    {
        if (Cipher is null)
        {
            // A backup that starts again writes a file of the same id and name, which must not get the same key.
            byte[] salt = [.. Platform.Current.NewGuid().ToByteArray(), .. Platform.Current.NewGuid().ToByteArray()];
            Cipher = cipherOf(salt);
            return (byte[])[.. CipherFormat.Magic, .. salt];
        }

        var chunk = Buffer.AsMemory(0, CipherFormat.ChunkBytes);
        var length = await source.ReadAtLeastAsync(chunk, chunk.Length, false, cancellationToken).ConfigureAwait(false);
        HasEnded = length < chunk.Length;
        Cipher.Encrypt(
            CipherFormat.NonceOf(Chunks++, HasEnded),
            Buffer.AsSpan(0, length),
            Buffer.AsSpan(0, length),
            Buffer.AsSpan(length, CipherFormat.TagBytes)
        );
        return Buffer.AsMemory(0, length + CipherFormat.TagBytes);
    }
}

/// <summary>Decrypts a source. It returns no byte that is not authentic, and ends only where the file has ended.</summary>
internal sealed class DecryptingStream(Stream source, Func<byte[], AesGcm> cipherOf, Func<Exception> damage)
    : CipherStream
{
    protected override async ValueTask<ReadOnlyMemory<byte>> NextAsync(CancellationToken cancellationToken)
    {
        var wanted = Buffer.AsMemory(
            0,
            Cipher is null ? CipherFormat.Magic.Length + CipherFormat.SaltBytes : Buffer.Length
        );
        var read = await source.ReadAtLeastAsync(wanted, wanted.Length, false, cancellationToken).ConfigureAwait(false);
        if (Cipher is null)
        {
            Cipher =
                read == wanted.Length && wanted.Span.StartsWith(CipherFormat.Magic)
                    ? cipherOf(wanted[CipherFormat.Magic.Length..].ToArray())
                    : throw damage();
            return default;
        }

        var length = read - CipherFormat.TagBytes;
        var isLast = read < wanted.Length;
        if (length < 0)
        {
            throw damage();
        }

        try
        {
            Cipher.Decrypt(
                CipherFormat.NonceOf(Chunks, isLast),
                Buffer.AsSpan(0, length),
                Buffer.AsSpan(length, CipherFormat.TagBytes),
                Buffer.AsSpan(0, length)
            );
        }
        catch (AuthenticationTagMismatchException)
        {
            throw damage();
        }

        Chunks = Chunks + 1;
        HasEnded = isLast;
        return Buffer.AsMemory(0, length);
    }
}
