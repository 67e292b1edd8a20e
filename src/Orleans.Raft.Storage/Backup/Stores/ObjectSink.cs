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
        var (names, page) = (new HashSet<string>(StringComparer.Ordinal), (string?)null);
        do
        {
            (var folders, page) = await _requests
                .SendAsync(
                    "list",
                    _prefix,
                    attempt => _requests.Store.ListAsync(_prefix, page, _requests.Limits.PageSize, attempt.Token),
                    cancellationToken
                )
                .ConfigureAwait(false);
            names.UnionWith(folders.Select(folder => folder[_prefix.Length..].TrimEnd('/')));
        } while (!string.IsNullOrEmpty(page));

        return [.. names];
    }

    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var key = KeyOf(backup, file);
        return _requests.SendAsync("delete", key, token => _requests.Store.DeleteAsync(key, token), cancellationToken);
    }

    public override string ToString() => $"{_requests.Store}/{_prefix}".TrimEnd('/');

    private string KeyOf(string backup, string file) =>
        $"{_prefix}{BackupNames.Require(backup)}/{BackupNames.Require(file)}";
}
