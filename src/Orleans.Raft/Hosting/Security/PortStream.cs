using System.Buffers;
using System.IO.Pipelines;
using System.Security.Authentication;

namespace Orleans.Raft;

/// <summary>
/// The bytes of a connection, below TLS. It tells from the first bytes whether the other end speaks TLS, without consuming
/// them, and limits what an end may send before it has proven anything. Writes are sent by the next flush.
/// </summary>
internal sealed class PortStream(PipeReader input, PipeWriter output) : Stream
{
    /// <summary>The most bytes of a handshake. A long chain of certificates has a tenth of that.</summary>
    public const int MaxHandshakeBytes = 64 * 1024;

    private readonly Stream _reading = input.AsStream(leaveOpen: true);
    private int? _left = MaxHandshakeBytes;

    /// <summary>Whether the other end has begun with TLS; null while it has sent nothing.</summary>
    public bool? IsTls { get; private set; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Wraps a socket's stream, which the caller still has to close.</summary>
    public static PortStream Of(Stream network) =>
        new(PipeReader.Create(network, new(leaveOpen: true)), PipeWriter.Create(network, new(leaveOpen: true)));

    /// <summary>Waits for the first bytes, and returns <see cref="IsTls"/>: null if the other end closes instead.</summary>
    public async ValueTask<bool?> PeekAsync(CancellationToken cancellationToken)
    {
        if (IsTls is null)
        {
            // TLS begins with a handshake or an alert, and its major version. The plain protocols begin with a length.
            var first = (await input.ReadAsync(cancellationToken).ConfigureAwait(false)).Buffer;
            IsTls = first.IsEmpty ? null : first.FirstSpan is [0x16 or 0x15] or [0x16 or 0x15, 3, ..];
            input.AdvanceTo(first.Start);
        }

        return IsTls;
    }

    /// <summary>Lifts the limit on bytes.</summary>
    public void EndHandshake() => _left = null;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _left is null ? _reading.ReadAsync(buffer, cancellationToken) : ReadLimitedAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        output.Write(buffer.Span);
        return default;
    }

    public override async Task FlushAsync(CancellationToken cancellationToken) =>
        await output.FlushAsync(cancellationToken).ConfigureAwait(false);

    // SslStream calls these two only for the alert that ends a failed handshake.
    public override void Write(byte[] buffer, int offset, int count) => output.Write(buffer.AsSpan(offset, count));

    public override void Flush() { }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private async ValueTask<int> ReadLimitedAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (_left <= 0)
        {
            throw new AuthenticationException($"The handshake is longer than {MaxHandshakeBytes} bytes.");
        }

        await PeekAsync(cancellationToken).ConfigureAwait(false);
        var count = await _reading.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        _left -= count;
        return count;
    }
}
