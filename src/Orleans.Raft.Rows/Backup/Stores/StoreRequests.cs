using System.Net.Sockets;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The sizes and times of an <see cref="ObjectSink"/>.</summary>
internal sealed record StoreLimits
{
    /// <summary>The most parts that S3 joins into one object. Azure allows more.</summary>
    public const int MaxParts = 10_000;

    public const int Attempts = 5;

    /// <summary>An attempt ends if no byte has moved for this long.</summary>
    public TimeSpan Silence { get; init; } = TimeSpan.FromSeconds(30);

    public Backoff Pauses { get; init; } = Backoff.Doubling(TimeSpan.FromMilliseconds(500), Attempts);

    public int PageSize { get; init; } = 1000;

    /// <summary>The size of all parts but the last, for a store that rejects parts of different sizes.</summary>
    public int? PartBytes { get; init; }

    /// <summary>
    /// The size of the part with a number from 1 on. A file's length is not known beforehand, so by default the parts
    /// double after every thousand, from 8 MiB to 512 MiB. All of them hold about 2.4 TiB.
    /// </summary>
    public int BytesOfPart(int number) => PartBytes ?? 8 << 20 << Math.Min((number - 1) / 1000, 6);
}

/// <summary>
/// Sends requests to an object store. The vendors' SDKs repeat a request a few times, but S3's waits for a silent
/// server without end, and a backup of hours should outlast more than a few failures. So each attempt is watched here,
/// and is repeated if its failure may pass. What fails in the end is an <see cref="IOException"/> with cause and
/// remedy. It has no inner exception, because those of the SDKs can quote a request's signature.
/// </summary>
internal sealed class StoreRequests(IObjectStore store, StoreLimits limits, TimeProvider time)
{
    public IObjectStore Store => store;

    public StoreLimits Limits => limits;

    public TimeProvider Time => time;

    /// <summary>Sends a request until it succeeds, or fails for good.</summary>
    /// <param name="verb">Completes "Could not …".</param>
    /// <param name="key">What the request is about.</param>
    /// <param name="send">Makes one attempt.</param>
    /// <param name="cancellationToken">Ends all attempts.</param>
    /// <param name="silence">Replaces <see cref="StoreLimits.Silence"/>.</param>
    public async Task<T> SendAsync<T>(
        string verb,
        string key,
        Func<Attempt, Task<T>> send,
        CancellationToken cancellationToken,
        TimeSpan? silence = null
    )
    {
        for (var number = 1; ; number++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            StoreFailure failure;
            using (var attempt = new Attempt(silence ?? limits.Silence, time, cancellationToken))
            {
                try
                {
                    return await send(attempt).ConfigureAwait(false);
                }
                catch (Exception exception) when (Explain(exception, attempt) is { } known)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    failure = known;
                }
            }

            if (!failure.IsTransient || number == StoreLimits.Attempts)
            {
                throw Failed(number == 1 ? verb : $"{verb}, in {number} attempts,", key, failure);
            }

            // The random part keeps silos that are throttled together from returning together.
            var pause = limits.Pauses.After(number - 1) * (0.5 + Platform.Current.Random.NextDouble());
            await Task.Delay(pause, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Sends a request that has no result.</summary>
    public Task SendAsync(
        string verb,
        string key,
        Func<CancellationToken, Task> send,
        CancellationToken cancellationToken
    ) =>
        SendAsync(
            verb,
            key,
            async attempt =>
            {
                await send(attempt.Token).ConfigureAwait(false);
                return true;
            },
            cancellationToken
        );

    /// <summary>Begins to read an object; null if there is none.</summary>
    public Task<StoredObject?> GetAsync(string key, CancellationToken cancellationToken) =>
        SendAsync("read", key, attempt => store.GetAsync(key, 0, etag: null, attempt.Token), cancellationToken);

    public IOException Failed(string verb, string key, StoreFailure failure) =>
        new($"Could not {verb} {store}/{key}: {failure.Cause.TrimEnd('.')}. {failure.Remedy}");

    private StoreFailure? Explain(Exception exception, Attempt attempt) =>
        attempt.Token.IsCancellationRequested
            ? StoreFailure.Unreachable($"the store has not answered for {attempt.Silence.TotalSeconds} s")
            : store.Explain(exception)
                ?? (
                    // A cancellation that is neither the caller's nor the attempt's is a timeout of the SDK.
                    exception
                        is IOException
                            or HttpRequestException
                            or SocketException
                            or TimeoutException
                            or OperationCanceledException
                        ? StoreFailure.Unreachable(exception.GetBaseException().Message)
                        : null
                );

    /// <summary>One attempt, which is cancelled once it has made no progress for some time.</summary>
    internal sealed class Attempt : IDisposable
    {
        // Never disposed of, because the timer may still fire. It holds nothing that needs it.
        private readonly CancellationTokenSource _stop = new();
        private readonly CancellationTokenRegistration _link;
        private readonly ITimer _timer;

        public Attempt(TimeSpan silence, TimeProvider time, CancellationToken cancellationToken)
        {
            Silence = silence;
            _link = cancellationToken.Register(_stop.Cancel);
            _timer = time.CreateTimer(_ => _stop.Cancel(), state: null, silence, Timeout.InfiniteTimeSpan);
        }

        public TimeSpan Silence { get; }

        public CancellationToken Token => _stop.Token;

        /// <summary>
        /// A request's content. Each read of it counts as progress, so that a slow upload is not ended.
        /// </summary>
        public Stream ContentOf(ArraySegment<byte> bytes) => new Content(bytes, this);

        public void Dispose()
        {
            _link.Dispose();
            _timer.Dispose();
        }

        // In a derived class, MemoryStream's other ways to read and copy all lead to this method.
        private sealed class Content(ArraySegment<byte> bytes, Attempt attempt)
            : MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false)
        {
            public override int Read(byte[] buffer, int offset, int count)
            {
                attempt._timer.Change(attempt.Silence, Timeout.InfiniteTimeSpan);
                return base.Read(buffer, offset, count);
            }
        }
    }
}
