namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Writes one file into an object store. Its content can be read only once, and a request may have to be repeated, so
/// the bytes pass through buffers. A file that ends within the first buffer takes one request. A longer one is sent in
/// parts, each while the next is being read, and appears only when the parts are committed.
/// </summary>
/// <remarks>
/// The store is told not to replace an object. If the answer to a successful request is lost, the repeated request is
/// therefore rejected. Each object carries a random id of its upload, which tells that case from a name that is taken.
/// </remarks>
internal sealed class ObjectUpload(StoreRequests requests, string key, Stream content)
{
    private const int SmallestBuffer = 16 * 1024;

    // S3 may take minutes to join the parts of a large object.
    private const int CommitSilences = 10;

    private static readonly TimeSpan AbortLimit = TimeSpan.FromSeconds(5);

    private readonly string _writer = Platform.Current.NewGuid().ToString("N");

    private IObjectStore Store => requests.Store;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var first = await FillAsync([], number: 1, cancellationToken).ConfigureAwait(false);
        if (first.Count == requests.Limits.BytesOfPart(1))
        {
            await WriteInPartsAsync(first, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            await CreateAsync(
                    attempt => Store.TryPutAsync(key, _writer, attempt.ContentOf(first), attempt.Token),
                    requests.Limits.Silence,
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
    }

    private async Task WriteInPartsAsync(ArraySegment<byte> first, CancellationToken cancellationToken)
    {
        // The commit would find that out too, but only after the whole file has been sent.
        using (var existing = await requests.GetAsync(key, cancellationToken).ConfigureAwait(false))
        {
            if (existing is not null)
            {
                throw Taken();
            }
        }

        var id = await requests
            .SendAsync("write", key, attempt => Store.BeginUploadAsync(key, _writer, attempt.Token), cancellationToken)
            .ConfigureAwait(false);
        var upload = new StoreUpload(key, _writer, id);
        try
        {
            var tags = await SendPartsAsync(upload, first, cancellationToken).ConfigureAwait(false);
            await CreateAsync(
                    attempt => Store.TryCommitAsync(upload, tags, attempt.Token),
                    requests.Limits.Silence * CommitSilences,
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The caller needs the first failure. If this fails too, deleting the file removes the parts later.
            using var limit = new CancellationTokenSource(AbortLimit, requests.Time);
            await requests
                .SendAsync("abort the upload of", key, token => Store.AbortAsync(upload, token), limit.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private async Task<List<string>> SendPartsAsync(
        StoreUpload upload,
        ArraySegment<byte> part,
        CancellationToken cancellationToken
    )
    {
        var tags = new List<string>();
        var spare = Array.Empty<byte>();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        for (var number = 1; part.Count > 0; number++)
        {
            var sending = SendPartAsync(upload, number, part, stop.Token);
            try
            {
                var next = await FillAsync(spare, number + 1, cancellationToken).ConfigureAwait(false);
                tags.Add(await sending.ConfigureAwait(false));
                (part, spare) = (next, part.Array!);
            }
            catch (Exception)
            {
                // A part that arrives after the abort would stay in the store.
                await stop.CancelAsync().ConfigureAwait(false);
                await ((Task)sending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw;
            }
        }

        return tags;
    }

    private Task<string> SendPartAsync(
        StoreUpload upload,
        int number,
        ArraySegment<byte> part,
        CancellationToken cancellationToken
    ) =>
        number > StoreLimits.MaxParts
            ? throw Failed(
                $"it has more than {StoreLimits.MaxParts} parts",
                "Spread the states over several providers, or raise PartMiB if it is set."
            )
            : requests.SendAsync(
                "write",
                key,
                attempt => Store.PutPartAsync(upload, number, attempt.ContentOf(part), attempt.Token),
                cancellationToken
            );

    private async Task CreateAsync(
        Func<StoreRequests.Attempt, Task<bool>> tryCreate,
        TimeSpan silence,
        CancellationToken cancellationToken
    )
    {
        if (await requests.SendAsync("write", key, tryCreate, cancellationToken, silence).ConfigureAwait(false))
        {
            return;
        }

        using var found = await requests.GetAsync(key, cancellationToken).ConfigureAwait(false);
        if (found?.Writer != _writer)
        {
            throw found is null ? Failed("it was deleted while it was being written", "Try again.") : Taken();
        }
    }

    // Reads a whole part, or the rest of the content. The buffer grows only as far as it is filled.
    private async Task<ArraySegment<byte>> FillAsync(byte[] buffer, int number, CancellationToken cancellationToken)
    {
        var size = requests.Limits.BytesOfPart(number);
        var count = 0;
        while (count < size)
        {
            if (count == buffer.Length)
            {
                Array.Resize(ref buffer, (int)Math.Clamp(count * 8L, SmallestBuffer, size));
            }

            var read = await content.ReadAsync(buffer.AsMemory(count), cancellationToken).ConfigureAwait(false);
            if (read == 0)
            {
                break;
            }

            count += read;
        }

        return new ArraySegment<byte>(buffer, 0, count);
    }

    private IOException Taken() => Failed("it exists already", "Choose another name for the backup.");

    private IOException Failed(string cause, string remedy) => requests.Failed("write", key, new(cause, remedy));
}
