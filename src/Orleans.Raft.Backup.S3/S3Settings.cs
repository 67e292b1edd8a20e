using System.Globalization;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Backup.S3;

/// <summary>
/// The section <c>Orleans:Raft:Backup:S3</c>, which <see cref="ConfiguredStore"/> finds by this class's name. What is
/// not set comes from AWS's usual variables, and then from the SDK's other sources, such as a profile or the machine's
/// role.
/// </summary>
internal sealed class S3Settings : IStoreSettings
{
    // What servers without regions expect in a signature.
    private const string DefaultRegion = "us-east-1";

    public string? Bucket { get; set; }

    public string? Prefix { get; set; }

    public string? Region { get; set; }

    public string? ServiceUrl { get; set; }

    public string? ForcePathStyle { get; set; }

    public string? PartMiB { get; set; }

    public string? AccessKey { get; set; }

    public string? SecretKey { get; set; }

    public IRaftBackupSink Open(Func<string, string?> variables)
    {
        var bucket = S3Store.RequireBucket(Bucket);
        var credentials = CredentialsOf(Read);
        var config = ConfigOf(
            ServiceUrl ?? Read("AWS_ENDPOINT_URL_S3") ?? Read("AWS_ENDPOINT_URL"),
            Region ?? Read("AWS_REGION") ?? Read("AWS_DEFAULT_REGION")
        );
        config.ForcePathStyle = (ForcePathStyle ?? Read("AWS_S3_FORCE_PATH_STYLE")) switch
        {
            null => config.ForcePathStyle,
            var text when bool.TryParse(text, out var isForced) => isForced,
            _ => throw new ArgumentException("ForcePathStyle and AWS_S3_FORCE_PATH_STYLE must be true or false."),
        };
        int? partMiB = null;
        if (PartMiB is not null)
        {
            if (!int.TryParse(PartMiB, CultureInfo.InvariantCulture, out var size) || size is < 5 or > 512)
            {
                throw new ArgumentException($"{nameof(PartMiB)} must be a whole number from 5 to 512.");
            }

            partMiB = size;
        }

        try
        {
            var client = credentials is null ? new AmazonS3Client(config) : new AmazonS3Client(credentials, config);
            return new RaftS3BackupSink(client, bucket, Prefix, partMiB);
        }
        catch (AmazonClientException exception)
        {
            throw new ArgumentException(
                $"{exception.Message.TrimEnd('.')}. Set AWS_REGION to the bucket's region, or AWS_ENDPOINT_URL to the "
                    + "address of a server that is compatible with S3."
            );
        }

        string? Read(string name) => variables(name) is { Length: > 0 } value ? value : null;
    }

    private static AmazonS3Config ConfigOf(string? endpoint, string? region)
    {
        if (region?.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_') is false)
        {
            throw new ArgumentException("The region is not a name such as eu-central-1.");
        }

        if (endpoint is null)
        {
            return region is null ? new() : new() { RegionEndpoint = RegionEndpoint.GetBySystemName(region) };
        }

        if (
            !Uri.TryCreate(endpoint, UriKind.Absolute, out var url)
            || url is not { Scheme: "http" or "https", UserInfo: "", Query: "" }
        )
        {
            throw new ArgumentException(
                "The endpoint is not an address such as https://s3.example:9000, without a password or a query."
            );
        }

        // Other servers seldom have a host name for each bucket, and many lack the checksums that S3 added last.
        return new AmazonS3Config
        {
            ServiceURL = endpoint,
            AuthenticationRegion = region ?? DefaultRegion,
            ForcePathStyle = true,
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        };
    }

    // Null leaves the search to the SDK, which makes it at the first request.
    private AWSCredentials? CredentialsOf(Func<string, string?> read) =>
        (AccessKey, SecretKey, read("AWS_ACCESS_KEY_ID"), read("AWS_SECRET_ACCESS_KEY")) switch
        {
            ({ } id, { } secret, _, _) => new BasicAWSCredentials(id, secret),
            (null, null, null, null) => null,
            (null, null, { } id, { } secret) => read("AWS_SESSION_TOKEN") is { } token
                ? new SessionAWSCredentials(id, secret, token)
                : new BasicAWSCredentials(id, secret),
            (null, null, _, _) => throw new ArgumentException(
                "Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither."
            ),
            _ => throw new ArgumentException($"Set both {nameof(AccessKey)} and {nameof(SecretKey)}, or neither."),
        };
}
