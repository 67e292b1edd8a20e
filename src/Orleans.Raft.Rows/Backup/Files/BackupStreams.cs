using System.Security.Cryptography;

namespace Orleans.Raft.Storage.Backup;

/// <summary>A stream that can only be read, from front to back.</summary>
internal abstract class ForwardStream : Stream
{
    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public abstract override ValueTask<int> ReadAsync(
        Memory<byte> buffer,
        CancellationToken cancellationToken = default
    );

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    // For sinks whose client library reads synchronously.
    public override int Read(byte[] buffer, int offset, int count) =>
        ReadAsync(buffer, offset, count, CancellationToken.None).GetAwaiter().GetResult();

    public override void Flush()
    {
        // Nothing is ever written.
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}

/// <summary>Counts and hashes the bytes that are read through it. It does not own its source.</summary>
/// <param name="source">The bytes.</param>
/// <param name="onRead">Gets the number of bytes so far.</param>
internal sealed class ChecksumStream(Stream source, Action<long>? onRead = null) : ForwardStream
{
    private const int DrainBytes = 256 * 1024;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    public long Bytes { get; private set; }

    /// <summary>The checksum of all bytes; null until the source has ended.</summary>
    public string? Sha256 { get; private set; }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (Sha256 is not null || buffer.IsEmpty)
        {
            return 0;
        }

        var read = await source.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        _hash.AppendData(buffer.Span[..read]);
        Bytes += read;
        onRead?.Invoke(Bytes);
        if (read == 0)
        {
            Sha256 = Convert.ToHexStringLower(_hash.GetHashAndReset());
        }

        return read;
    }

    /// <summary>Reads the rest, and compares all bytes with the manifest (docs/safety/backups.md#restoring).</summary>
    /// <exception cref="InvalidDataException">They differ.</exception>
    public async Task RequireAsync(string backup, RaftBackupPart part, CancellationToken cancellationToken)
    {
        await CopyToAsync(Null, DrainBytes, cancellationToken);
        if (Bytes != part.Bytes)
        {
            throw BackupManifest.Damaged(backup, $"{part.File} has {Bytes} bytes instead of {part.Bytes}");
        }

        if (Sha256 != part.Sha256)
        {
            throw BackupManifest.Damaged(backup, $"{part.File} does not match its checksum");
        }
    }

    protected override void Dispose(bool disposing)
    {
        _hash.Dispose();
        base.Dispose(disposing);
    }
}
