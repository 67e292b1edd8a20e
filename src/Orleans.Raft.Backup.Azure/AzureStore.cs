using System.Text;
using Azure;
using Azure.Identity;
using Azure.Storage.Blobs;
using Azure.Storage.Blobs.Models;
using Azure.Storage.Blobs.Specialized;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Backup.Azure;

/// <summary>
/// The requests to one container of Azure Blob Storage. The parts of an upload are blocks of a block blob.
/// </summary>
internal sealed class AzureStore : IObjectStore
{
    private const string BlobNotFound = "BlobNotFound";

    private readonly BlobContainerClient _container;

    /// <exception cref="ArgumentException">The container's name is invalid.</exception>
    public AzureStore(BlobContainerClient container)
    {
        ArgumentNullException.ThrowIfNull(container);
        RequireContainer(container.Name);
        _container = container;
    }

    private static BlobRequestConditions IfNew => new() { IfNoneMatch = ETag.All };

    /// <summary>A container's name. The error does not quote it: it may be a URL with a signature.</summary>
    public static string RequireContainer(string? name) =>
        name is { Length: >= 3 and <= 63 }
        && name.All(static letter => char.IsAsciiLetterLower(letter) || char.IsAsciiDigit(letter) || letter == '-')
            ? name
            : throw new ArgumentException(
                "The container needs a name such as 'backups', which has 3 to 63 lowercase letters, digits and hyphens."
            );

    /// <summary>A URL without the parts that can hold a secret.</summary>
    public static string Describe(Uri url) =>
        url.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped).TrimEnd('/');

    public Task<bool> TryPutAsync(string key, string writer, Stream content, CancellationToken cancellationToken) =>
        TryCreateAsync(
            BlobOf(key)
                .UploadAsync(
                    content,
                    new BlobUploadOptions { Conditions = IfNew, Metadata = MetadataOf(writer) },
                    cancellationToken
                )
        );

    // Blocks belong to their blob, and need no upload.
    public Task<string> BeginUploadAsync(string key, string writer, CancellationToken cancellationToken) =>
        Task.FromResult(writer);

    public async Task<string> PutPartAsync(
        StoreUpload upload,
        int number,
        Stream content,
        CancellationToken cancellationToken
    )
    {
        // All ids of a blob must have the same length. The upload's id keeps the blocks of two writers apart.
        var id = Convert.ToBase64String(Encoding.ASCII.GetBytes($"{upload.Id}{number:x4}"));
        await BlobOf(upload.Key).StageBlockAsync(id, content, options: null, cancellationToken).ConfigureAwait(false);
        return id;
    }

    public Task<bool> TryCommitAsync(
        StoreUpload upload,
        IReadOnlyList<string> tags,
        CancellationToken cancellationToken
    ) =>
        TryCreateAsync(
            BlobOf(upload.Key)
                .CommitBlockListAsync(
                    tags,
                    new CommitBlockListOptions { Conditions = IfNew, Metadata = MetadataOf(upload.Writer) },
                    cancellationToken
                )
        );

    // Blocks can be deleted only with their blob. Azure discards those beside a committed blob after a week.
    public async Task AbortAsync(StoreUpload upload, CancellationToken cancellationToken)
    {
        if (!await BlobOf(upload.Key).ExistsAsync(cancellationToken).ConfigureAwait(false))
        {
            await DeleteAsync(upload.Key, cancellationToken).ConfigureAwait(false);
        }
    }

    public async Task<StoredObject?> GetAsync(
        string key,
        long offset,
        string? etag,
        CancellationToken cancellationToken
    )
    {
        var options = new BlobDownloadOptions
        {
            Range = offset == 0 ? default : new HttpRange(offset),
            Conditions = etag is null ? null : new BlobRequestConditions { IfMatch = new ETag(etag) },
        };
        try
        {
            var found = (
                await BlobOf(key).DownloadStreamingAsync(options, cancellationToken).ConfigureAwait(false)
            ).Value;
            var details = found.Details;
            details.Metadata.TryGetValue(StoredObject.WriterName, out var writer);
            return new StoredObject(found.Content, details.ContentLength, details.ETag.ToString("H"), writer, found);
        }
        catch (RequestFailedException exception) when (IsGone(exception))
        {
            return null;
        }
    }

    public async Task<(IReadOnlyList<string> Folders, string? Next)> ListAsync(
        string prefix,
        string? page,
        int pageSize,
        CancellationToken cancellationToken
    )
    {
        var found = await _container
            .GetBlobsByHierarchyAsync(BlobTraits.None, BlobStates.None, "/", prefix, cancellationToken)
            .AsPages(page, pageSize)
            .FirstAsync(cancellationToken)
            .ConfigureAwait(false);
        return ([.. found.Values.Where(item => item.IsPrefix).Select(item => item.Prefix)], found.ContinuationToken);
    }

    public async Task<(IReadOnlyList<ListedObject> Objects, string? Next)> ListObjectsAsync(
        string prefix,
        string? page,
        int pageSize,
        CancellationToken cancellationToken
    )
    {
        var found = await _container
            .GetBlobsAsync(BlobTraits.None, BlobStates.None, prefix, cancellationToken)
            .AsPages(page, pageSize)
            .FirstAsync(cancellationToken)
            .ConfigureAwait(false);
        var objects = found.Values.Select(static blob => new ListedObject(
            blob.Name,
            blob.Properties.ContentLength ?? 0,
            blob.Properties.LastModified
        ));
        return ([.. objects], found.ContinuationToken);
    }

    // This also deletes a blob that has only uncommitted blocks. DeleteIfExistsAsync would hide a missing container.
    public async Task DeleteAsync(string key, CancellationToken cancellationToken)
    {
        try
        {
            await BlobOf(key).DeleteAsync(cancellationToken: cancellationToken).ConfigureAwait(false);
        }
        catch (RequestFailedException exception) when (exception.ErrorCode == BlobNotFound)
        {
            // There is nothing to delete.
        }
    }

    public StoreFailure? Explain(Exception exception) =>
        exception switch
        {
            // The SDK has made several attempts.
            AggregateException { InnerExceptions: [.., var last] } => Explain(last)
                ?? StoreFailure.Unreachable(last.GetBaseException().Message),
            RequestFailedException { Status: 0 } => StoreFailure.Unreachable(exception.GetBaseException().Message),

            // The SDK has tried to resume a download. The next attempt finds out the same, and reports it.
            RequestFailedException answer when IsGone(answer) => StoreFailure.Unreachable("the download broke off"),

            // Not the message, which can quote the signature.
            RequestFailedException answer => Explain(
                answer.Status,
                answer.ErrorCode,
                $"the store answered {answer.Status} {answer.ErrorCode}"
            ),
            AuthenticationFailedException => new(
                exception.Message,
                "Give this machine a managed identity, sign in with 'az login', or set AZURE_STORAGE_CONNECTION_STRING."
            ),
            _ => null,
        };

    public override string ToString() => Describe(_container.Uri);

    private static StoreFailure Explain(int status, string? code, string cause) =>
        (status, code) switch
        {
            (_, "ContainerNotFound" or "ContainerBeingDeleted") => new(
                cause,
                "Create the container, or correct its name or the account."
            ),
            (_, "BlobArchived") => new(cause, "Bring the backup's blobs back from the archive tier first."),

            // A request without credentials is not told whether a private container exists.
            (401 or 403, _) or (_, "ResourceNotFound" or "PublicAccessNotPermitted") => new(
                cause,
                "Access is denied. Check the credentials, and the account's firewall. An identity needs the role Storage "
                    + "Blob Data Contributor, and a shared access signature the permissions to read, write, delete and list."
            ),
            (408 or 429 or (>= 500 and not 501), _) => StoreFailure.Busy(cause),
            _ => new(cause, "Check that the URL is that of a container, and the container's settings."),
        };

    private static bool IsGone(RequestFailedException exception) =>
        exception is { ErrorCode: BlobNotFound or "ConditionNotMet" };

    private static Dictionary<string, string> MetadataOf(string writer) => new() { [StoredObject.WriterName] = writer };

    private static async Task<bool> TryCreateAsync(Task creating)
    {
        try
        {
            await creating.ConfigureAwait(false);
            return true;
        }
        catch (RequestFailedException exception)
            when (exception.ErrorCode is "BlobAlreadyExists" or "ConditionNotMet" or "InvalidBlockList")
        {
            return false;
        }
    }

    private BlockBlobClient BlobOf(string key) => _container.GetBlockBlobClient(key);
}
