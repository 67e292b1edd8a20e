using System.Net;
using System.Security.Cryptography;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Backup.S3;

/// <summary>The requests to one bucket of S3.</summary>
internal sealed class S3Store : IObjectStore
{
    private const string NoSuchUpload = "NoSuchUpload";

    private readonly IAmazonS3 _client;
    private readonly string _bucket;

    // Null once the server has said that it does not implement conditional writes.
    private volatile string? _ifNoneMatch = "*";

    /// <exception cref="ArgumentException">The bucket's name is invalid.</exception>
    public S3Store(IAmazonS3 client, string bucket)
    {
        ArgumentNullException.ThrowIfNull(client);
        _client = client;
        _bucket = RequireBucket(bucket);
    }

    /// <summary>
    /// A bucket's name or an access point's ARN. The error does not quote it: it may be a URL with a password.
    /// </summary>
    public static string RequireBucket(string? bucket) =>
        bucket is { Length: >= 3 and <= 255 }
        && (
            bucket.StartsWith("arn:", StringComparison.Ordinal)
            || bucket.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_')
        )
            ? bucket
            : throw new ArgumentException(
                "The bucket needs a name such as 'shop-backups', which has 3 or more letters, digits, dots and hyphens, "
                    + "and no scheme, password or path."
            );

    public Task<bool> TryPutAsync(string key, string writer, Stream content, CancellationToken cancellationToken) =>
        TryCreateAsync(condition =>
        {
            content.Position = 0;
            var request = new PutObjectRequest
            {
                BucketName = _bucket,
                Key = key,
                InputStream = content,
                AutoCloseStream = false,
                IfNoneMatch = condition,
                MD5Digest = DigestOf(content),

                // The content is in memory, so it can be signed as a whole. Not every server reads signed chunks.
                UseChunkEncoding = false,
            };
            request.Metadata.Add(StoredObject.WriterName, writer);
            return _client.PutObjectAsync(request, cancellationToken);
        });

    public async Task<string> BeginUploadAsync(string key, string writer, CancellationToken cancellationToken)
    {
        var request = new InitiateMultipartUploadRequest { BucketName = _bucket, Key = key };
        request.Metadata.Add(StoredObject.WriterName, writer);
        return (await _client.InitiateMultipartUploadAsync(request, cancellationToken).ConfigureAwait(false)).UploadId;
    }

    public async Task<string> PutPartAsync(
        StoreUpload upload,
        int number,
        Stream content,
        CancellationToken cancellationToken
    )
    {
        var request = new UploadPartRequest
        {
            BucketName = _bucket,
            Key = upload.Key,
            UploadId = upload.Id,
            PartNumber = number,
            InputStream = content,
            MD5Digest = DigestOf(content),
            UseChunkEncoding = false,
        };
        return (await _client.UploadPartAsync(request, cancellationToken).ConfigureAwait(false)).ETag;
    }

    public Task<bool> TryCommitAsync(
        StoreUpload upload,
        IReadOnlyList<string> tags,
        CancellationToken cancellationToken
    ) =>
        TryCreateAsync(condition =>
            _client.CompleteMultipartUploadAsync(
                new CompleteMultipartUploadRequest
                {
                    BucketName = _bucket,
                    Key = upload.Key,
                    UploadId = upload.Id,
                    PartETags = [.. tags.Select(static (tag, place) => new PartETag(place + 1, tag))],
                    IfNoneMatch = condition,
                },
                cancellationToken
            )
        );

    public Task AbortAsync(StoreUpload upload, CancellationToken cancellationToken) =>
        AbortAsync(upload.Key, upload.Id, cancellationToken);

    // Not HEAD, whose answer has no error code, and is the same for a missing key and a missing bucket.
    public async Task<StoredObject?> GetAsync(
        string key,
        long offset,
        string? etag,
        CancellationToken cancellationToken
    )
    {
        var request = new GetObjectRequest
        {
            BucketName = _bucket,
            Key = key,
            EtagToMatch = etag,
            ByteRange = offset == 0 ? null : new ByteRange($"bytes={offset}-"),
        };
        try
        {
            var found = await _client.GetObjectAsync(request, cancellationToken).ConfigureAwait(false);
            var writer = found.Metadata[StoredObject.WriterName];
            return new StoredObject(found.ResponseStream, found.ContentLength, found.ETag, writer, found);
        }
        catch (AmazonS3Exception exception)
            when (exception is { ErrorCode: "NoSuchKey" } or { StatusCode: HttpStatusCode.PreconditionFailed })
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
        var request = new ListObjectsV2Request
        {
            BucketName = _bucket,
            Prefix = prefix,
            Delimiter = "/",
            MaxKeys = pageSize,
            ContinuationToken = page,
        };
        var found = await _client.ListObjectsV2Async(request, cancellationToken).ConfigureAwait(false);
        return (found.CommonPrefixes ?? [], found.IsTruncated is true ? found.NextContinuationToken : null);
    }

    public async Task<(IReadOnlyList<ListedObject> Objects, string? Next)> ListObjectsAsync(
        string prefix,
        string? page,
        int pageSize,
        CancellationToken cancellationToken
    )
    {
        var request = new ListObjectsV2Request
        {
            BucketName = _bucket,
            Prefix = prefix,
            MaxKeys = pageSize,
            ContinuationToken = page,
        };
        var found = await _client.ListObjectsV2Async(request, cancellationToken).ConfigureAwait(false);
        return (
            [
                .. (found.S3Objects ?? []).Select(static one => new ListedObject(
                    one.Key,
                    one.Size ?? 0,
                    one.LastModified
                )),
            ],
            found.IsTruncated is true ? found.NextContinuationToken : null
        );
    }

    public async Task DeleteAsync(string key, CancellationToken cancellationToken)
    {
        // The uploads first, so that none of them can create the object after its deletion.
        try
        {
            await AbortAllAsync(key, cancellationToken).ConfigureAwait(false);
        }
        catch (AmazonS3Exception exception) when (Explain(exception) is { IsTransient: false })
        {
            // Listing uploads needs a right of its own, and not every server can do it. The object can still be
            // deleted.
        }

        try
        {
            await _client.DeleteObjectAsync(_bucket, key, cancellationToken).ConfigureAwait(false);
        }
        catch (AmazonS3Exception exception) when (exception.ErrorCode == "NoSuchKey")
        {
            // S3 itself reports success for a missing key. Some other servers do not.
        }
    }

    public StoreFailure? Explain(Exception exception) =>
        exception switch
        {
            AmazonServiceException { StatusCode: > 0 } answer => Explain(
                (int)answer.StatusCode,
                answer.ErrorCode,
                $"the store answered {(int)answer.StatusCode} {answer.ErrorCode}: {answer.Message}"
            ),
            AmazonServiceException or AmazonClientException when exception.InnerException is { } inner =>
                StoreFailure.Unreachable(inner.GetBaseException().Message),
            AmazonServiceException or AmazonClientException => new(
                exception.Message,
                "Check the credentials, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the region."
            ),
            _ => null,
        };

    public override string ToString() => $"s3://{_bucket}";

    private static StoreFailure Explain(int status, string? code, string cause) =>
        (status, code) switch
        {
            (_, "NoSuchBucket") => new(cause, "Create the bucket, or correct its name or the endpoint."),
            (_, NoSuchUpload) => new(cause, "The file was deleted while it was being written. Try again."),
            (_, "RequestTimeTooSkewed") => new(cause, "Correct this machine's clock."),
            (_, "InvalidObjectState") => new(cause, "Bring the backup's objects back from the archive first."),
            (301 or 307, _) or (_, "AuthorizationHeaderMalformed") => new(
                cause,
                "Set the region that the bucket is in."
            ),
            (_, "InvalidAccessKeyId" or "SignatureDoesNotMatch" or "ExpiredToken" or "InvalidToken") => new(
                cause,
                "Access is denied. Correct or renew the credentials."
            ),
            (401 or 403, _) => new(
                cause,
                "Access is denied. Check the credentials. Reading needs s3:ListBucket and s3:GetObject, and writing also "
                    + "s3:PutObject, s3:DeleteObject, s3:ListBucketMultipartUploads and s3:AbortMultipartUpload. "
                    + "A bucket with a KMS key also needs kms:Decrypt and kms:GenerateDataKey."
            ),
            (507, _) => new(cause, "The store is full. Make room in it."),


            // A commit that fails after its answer has begun has the status 200.
            (408 or 429 or (>= 500 and not 501), _)
            or
            (_, "InternalError" or "SlowDown" or "RequestTimeout" or "IncompleteBody")
            or (_, "ConditionalRequestConflict" or "OperationAborted") => StoreFailure.Busy(cause),
            _ => new(cause, "Check that the endpoint is that of an S3 server, and the bucket's settings."),
        };

    // A bucket with Object Lock takes no upload without a checksum. It only detects damage in transit.
    private string? DigestOf(Stream content)
    {
        if (_client.Config?.RequestChecksumCalculation is not RequestChecksumCalculation.WHEN_REQUIRED)
        {
            return null;
        }

        var digest = Convert.ToBase64String(CryptographicOperations.HashData(HashAlgorithmName.MD5, content));
        content.Position = 0;
        return digest;
    }

    // Servers differ in how they say that they have no conditional writes. If the request was wrong in another way, it
    // fails without the condition too.
    private bool MayRejectCondition(AmazonS3Exception answer) =>
        answer
            is {
                StatusCode: HttpStatusCode.NotImplemented or HttpStatusCode.BadRequest,
                ErrorCode: not ("BadDigest" or "ExpiredToken")
            }
        && Explain(answer) is { IsTransient: false };

    private async Task<bool> TryCreateAsync(Func<string?, Task> create)
    {
        var condition = _ifNoneMatch;
        try
        {
            await create(condition).ConfigureAwait(false);
            return true;
        }
        catch (AmazonS3Exception exception)
            when (exception is { ErrorCode: NoSuchUpload } or { StatusCode: HttpStatusCode.PreconditionFailed })
        {
            return false;
        }
        catch (AmazonS3Exception exception) when (condition is not null && MayRejectCondition(exception))
        {
            await create(null).ConfigureAwait(false);
            _ifNoneMatch = null;
            return true;
        }
    }

    private async Task AbortAllAsync(string key, CancellationToken cancellationToken)
    {
        var request = new ListMultipartUploadsRequest { BucketName = _bucket, Prefix = key };
        ListMultipartUploadsResponse found;
        do
        {
            found = await _client.ListMultipartUploadsAsync(request, cancellationToken).ConfigureAwait(false);
            foreach (var upload in (found.MultipartUploads ?? []).Where(upload => upload.Key == key))
            {
                await AbortAsync(key, upload.UploadId, cancellationToken).ConfigureAwait(false);
            }

            request.KeyMarker = found.NextKeyMarker;
            request.UploadIdMarker = found.NextUploadIdMarker;
        } while (found.IsTruncated is true && found.NextKeyMarker == key);
    }

    private async Task AbortAsync(string key, string id, CancellationToken cancellationToken)
    {
        try
        {
            await _client.AbortMultipartUploadAsync(_bucket, key, id, cancellationToken).ConfigureAwait(false);
        }
        catch (AmazonS3Exception exception) when (exception.ErrorCode == NoSuchUpload)
        {
            // It has been committed or aborted meanwhile.
        }
    }
}
