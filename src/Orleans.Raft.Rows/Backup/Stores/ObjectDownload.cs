namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Reads one file from an object store. After a broken connection or a seek, it requests the rest from its position on.
/// That request names the version that was opened, so that the bytes of two files are never joined.
/// </summary>
internal sealed class ObjectDownload : ForwardStream
{
    private readonly StoreRequests _requests;
    private readonly string _key;
    private readonly string _etag;

    // The answer whose next byte is that at the position; null if a request is needed.
    private StoredObject? _open;
    private long _position;
    private bool _isDisposed;

    public ObjectDownload(StoreRequests requests, string key, StoredObject opened)
    {
        _requests = requests;
        _key = key;
        _etag = opened.ETag;
        _open = opened;
        Length = opened.Bytes;
    }

    public override bool CanSeek => true;

    public override long Length { get; }

    public override long Position
    {
        get => _position;
        set
        {
            ArgumentOutOfRangeException.ThrowIfNegative(value);
            if (value != _position)
            {
                Disconnect();
                _position = value;
            }
        }
    }

    public override long Seek(long offset, SeekOrigin origin) =>
        Position =
            offset
            + origin switch
            {
                SeekOrigin.Begin => 0,
                SeekOrigin.Current => _position,
                SeekOrigin.End => Length,
            };

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (buffer.IsEmpty || _position >= Length)
        {
            return 0;
        }

        var read = await _requests
            .SendAsync("read", _key, attempt => TryReadAsync(buffer, attempt.Token), cancellationToken)
            .ConfigureAwait(false)
            ?? throw _requests.Failed(
                "read",
                _key,
                new("it was deleted or replaced while it was being read", "Try again, or use another backup.")
            );
        _position += read;
        return read;
    }

    protected override void Dispose(bool disposing)
    {
        _isDisposed = true;
        Disconnect();
        base.Dispose(disposing);
    }

    // Null if the version that was opened is gone.
    private async Task<int?> TryReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        try
        {
            var open = _open ??= await _requests
                .Store.GetAsync(_key, _position, _etag, cancellationToken)
                .ConfigureAwait(false) switch
            {
                { } rest when rest.Bytes != Length - _position => throw NotTheRest(rest),
                var rest => rest,
            };
            if (open is null)
            {
                return null;
            }

            if (await open.Body.ReadAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var read)
            {
                return read;
            }

            throw new IOException($"the answer ended after {_position} of {Length} bytes");
        }
        catch (Exception)
        {
            Disconnect();
            throw;
        }
    }

    private IOException NotTheRest(StoredObject answer)
    {
        answer.Dispose();
        return new IOException($"the store sent {answer.Bytes} bytes for a range of {Length - _position}");
    }

    private void Disconnect() => Interlocked.Exchange(ref _open, null)?.Dispose();
}
