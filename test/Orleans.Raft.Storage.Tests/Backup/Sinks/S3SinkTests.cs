using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Orleans.Raft.Backup.S3;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

[Trait("Suite", "Slow")]
public sealed class S3SinkTests(SharedServer shared) : ObjectStoreContract(shared)
{
    protected override string BusyCode => "SlowDown";

    [SkippableTheory]
    [InlineData(Fault.NotImplemented)]
    [InlineData(Fault.BadRequest)]
    public async Task A_server_without_conditional_writes_gets_plain_ones(Fault answer)
    {
        var sink = await OpenFaultyAsync(Quick);
        Proxy.Otherwise = request => IsConditional(request) ? answer : Fault.None;
        await WriteAsync(sink, 700);
        await WriteAsync(sink, 700, file: "second");
        await AssertHasAsync(sink, 700);
        Assert.Single(Proxy.Requests, IsConditional);

        static bool IsConditional(string request) =>
            request.Contains("If-None-Match:", StringComparison.OrdinalIgnoreCase);
    }

    [SkippableFact]
    public async Task A_file_is_deleted_without_the_right_to_list_uploads()
    {
        var sink = await OpenFaultyAsync(Quick);
        await WriteAsync(sink, 700);
        Proxy.Plan(request => request.Contains("uploads", StringComparison.Ordinal), Fault.Deny);
        await sink.DeleteAsync(Name, File, default);
        Assert.True(Proxy.HasCausedAll);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task Another_server_gets_parts_of_the_configured_size_each_with_a_checksum()
    {
        await OpenFaultyAsync(Quick);
        var settings = new S3Settings
        {
            Bucket = S3Server.Bucket,
            Prefix = Prefix,
            ServiceUrl = Proxy.Endpoint,
            PartMiB = "5",
        };
        var sink = settings.Open(Server.Variables.GetValueOrDefault);
        await WriteAsync(sink, 700, file: "small");
        await WriteAsync(sink, 2 * Part);
        await AssertHasAsync(sink, 2 * Part);
        string[] puts = [.. Proxy.Requests.Where(request => request.StartsWith("PUT ", StringComparison.Ordinal))];
        Assert.Equal(5, puts.Length);
        Assert.All(puts, request => Assert.Contains("Content-MD5: ", request, StringComparison.OrdinalIgnoreCase));
    }

    [SkippableFact]
    public async Task The_folders_that_a_bucket_with_Object_Lock_keeps_hide_no_restore_point()
    {
        await OpenAsync();
        using var client = ClientOf(Server.Endpoint, new());
        await client.PutBucketAsync(new PutBucketRequest { BucketName = "locked", ObjectLockEnabledForBucket = true });
        var sink = new S3Settings { Bucket = "locked" }.Open(Server.Variables.GetValueOrDefault);
        await AssertNoFallbackAsync(sink);
    }

    [SkippableFact]
    public async Task The_usual_variables_lead_to_the_same_files()
    {
        await WriteAsync(await OpenAsync(), 700);
        var sink = new S3Settings { Bucket = S3Server.Bucket, Prefix = Prefix }.Open(
            Server.Variables.GetValueOrDefault
        );
        Assert.Equal($"s3://backups/{Prefix}", $"{sink}");
        await AssertHasAsync(sink, 700);
    }

    private protected override async Task<StoreServer> StartAsync() => await S3Server.StartAsync();

    protected override IRaftBackupSink CreateSink() =>
        new RaftS3BackupSink(ClientOf(Server.Endpoint, new()), S3Server.Bucket, Prefix);

    private protected override IObjectStore Connect(string endpoint, string place = "backups", string? key = null) =>
        new S3Store(ClientOf(endpoint, new() { MaxErrorRetry = 0, MaxStaleConnectionRetries = 0 }, key), place);

    protected override async Task<bool> HasPartsAsync()
    {
        using var client = ClientOf(Server.Endpoint, new());
        var request = new ListMultipartUploadsRequest
        {
            BucketName = S3Server.Bucket,
            Prefix = $"{Prefix}/{Name}/{File}",
        };
        return (await client.ListMultipartUploadsAsync(request)).MultipartUploads is [_, ..];
    }

    private static AmazonS3Client ClientOf(string endpoint, AmazonS3Config config, string? key = null)
    {
        (config.ServiceURL, config.AuthenticationRegion, config.ForcePathStyle) = (endpoint, S3Server.Region, true);
        return new AmazonS3Client(new BasicAWSCredentials(S3Server.AccessKey, key ?? S3Server.SecretKey), config);
    }
}
