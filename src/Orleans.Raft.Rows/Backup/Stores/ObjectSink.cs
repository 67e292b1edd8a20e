using System.Text;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Keeps backups in an object store, each file under the key <c>prefix/backup/file</c>. The packages for S3 and Azure
/// supply only the single requests, as an <see cref="IObjectStore"/>. <see cref="StoreRequests"/> limits and repeats
/// those, <see cref="ObjectUpload"/> writes a file with them, and <see cref="ObjectDownload"/> reads one.
/// </summary>
internal sealed class ObjectSink : IRaftBackupSink
{
    // Both stores allow keys of 1024, which leaves room for the two names.
    private const int MaxPrefixBytes = 800;

    private readonly StoreRequests _requests;
    private readonly string _prefix;

    /// <exception cref="ArgumentException">The prefix is invalid.</exception>
    public ObjectSink(IObjectStore store, string? prefix, StoreLimits? limits = null)
    {
        _requests = new StoreRequests(store, limits ?? new StoreLimits(), Platform.Current.Time);
        _prefix = prefix?.Trim('/') is { Length: > 0 } folder ? $"{folder}/" : "";

        // HTTP clients and servers rewrite such paths, so the files would not be where a listing looks.
        if (
            _prefix.Split('/')[..^1].Any(static name => name is "" or "." or "..")
            || _prefix.Any(static letter => letter == '\\' || char.IsControl(letter))
            || Encoding.UTF8.GetByteCount(_prefix) > MaxPrefixBytes
        )
        {
            throw new ArgumentException(
                $"The prefix is not a path such as 'shop/backups'. It has up to {MaxPrefixBytes} bytes, no backslash or "
                    + "control character, and no folder that is empty, '.' or '..'."
            );
        }
    }

    public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(content);
        return new ObjectUpload(_requests, KeyOf(backup, file), content).RunAsync(cancellationToken);
    }

    public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var key = KeyOf(backup, file);
        return await _requests.GetAsync(key, cancellationToken).ConfigureAwait(false) is { } found
            ? new ObjectDownload(_requests, key, found)
            : null;
    }

    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        var folders = await ListAllAsync(_prefix, _requests.Store.ListAsync, cancellationToken).ConfigureAwait(false);
        return [.. folders.Select(folder => folder[_prefix.Length..].TrimEnd('/')).Distinct()];
    }

    public async Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(string prefix, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var objects = await ListAllAsync(_prefix + prefix, _requests.Store.ListObjectsAsync, cancellationToken)
            .ConfigureAwait(false);

        // Some stores also list an object for each folder.
        return
        [
            .. from one in objects
            let names = one.Key[_prefix.Length..].Split('/')
            where names is [_, not ""]
            select new RaftBackupFile
            {
                Backup = names[0],
                Name = names[1],
                Bytes = one.Bytes,
                Written = one.Written,
            },
        ];
    }

    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var key = KeyOf(backup, file);
        return _requests.SendAsync("delete", key, token => _requests.Store.DeleteAsync(key, token), cancellationToken);
    }

    public override string ToString() => $"{_requests.Store}/{_prefix}".TrimEnd('/');

    private async Task<List<T>> ListAllAsync<T>(
        string prefix,
        Func<string, string?, int, CancellationToken, Task<(IReadOnlyList<T>, string?)>> list,
        CancellationToken cancellationToken
    )
    {
        var all = new List<T>();
        var page = (string?)null;
        do
        {
            (var some, page) = await _requests
                .SendAsync(
                    "list",
                    prefix,
                    attempt => list(prefix, page, _requests.Limits.PageSize, attempt.Token),
                    cancellationToken
                )
                .ConfigureAwait(false);
            all.AddRange(some);
        } while (!string.IsNullOrEmpty(page));

        return all;
    }

    private string KeyOf(string backup, string file) =>
        $"{_prefix}{BackupNames.Require(backup)}/{BackupNames.Require(file)}";
}
