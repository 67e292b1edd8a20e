using Amazon.Runtime;
using Amazon.S3;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>
/// Backups in an S3 server, from silos and from the tool. Where the tool gets a URL it runs as a process, because it
/// takes the endpoint and the keys from its environment.
/// </summary>
[Trait("Pace", "Light")]
public sealed class ObjectStoreToolTests
{
    private const string ByTool = $"s3://{S3Server.Bucket}/by/tool";
    private const string BySilos = $"s3://{S3Server.Bucket}/silos";

    [SkippableFact]
    public async Task Backups_reach_a_new_cluster_by_way_of_a_bucket()
    {
        await using var server = await S3Server.StartAsync();
        await using (var old = new AdminScene(silos: 1, founders: 1, groups: 2, WithSettings))
        {
            await old.StartAsync(0);

            // More than one part of an upload.
            for (var basket = 0; basket < 4; basket++)
            {
                var item = new string('x', basket == 3 ? 10 : 2_900_000);
                await old.Grains.GetGrain<IBasketGrain>($"{basket}").AddAsync(item);
            }

            await old.ExpectAsync("backup create --name nightly", 0, "4 states");
            await old.ExpectAsync("backup list", 0, $"are in {BySilos}");
            await ExpectAsync(old, $"backup create --name direct --to {ByTool}", 0, $"It is in {ByTool}/direct.");
            await ExpectAsync(old, $"backup create --name direct --to {ByTool}", 1, "exists already");
            await ExpectAsync(old, $"backup download nightly --to {ByTool}/", 0, "intact");
            await ExpectAsync(old, "backup create --to s3://missing/shop", 1, "Create the bucket");
            await ExpectAsync(old, $"state get basket 3 --from {BySilos}/nightly --json", 0, "\"nightly\"");
        }

        Assert.Matches("(?s)direct .*nightly ", await ExpectAsync(null, $"backup list --from {ByTool}", 0, ""));
        await ExpectAsync(null, $"backup verify {ByTool}/direct", 0, "intact");

        var config = new AmazonS3Config { ServiceURL = server.Endpoint, ForcePathStyle = true };
        using var client = new AmazonS3Client(new BasicAWSCredentials(S3Server.AccessKey, S3Server.SecretKey), config);
        await using var fresh = new AdminScene(silos: 1, founders: 1, groups: 3, (orleans, _) =>
            orleans.UseRaftS3Backups(client, S3Server.Bucket, "silos")
        );
        await fresh.StartAsync(0);
        await ExpectAsync(fresh, $"restore direct --from {ByTool} --yes", 0, "4 states");
        Assert.Equal(1, await fresh.Grains.GetGrain<IBasketGrain>("3").CountAsync());
        await fresh.ExpectAsync("backup verify nightly", 0, "intact");
        await fresh.ExpectAsync("backup delete nightly --yes", 0, "deleted");

        // Only the record of the restore is left.
        var left = await new RaftS3BackupSink(client, S3Server.Bucket, "silos").ListAsync(default);
        Assert.NotNull(ClusterLineageFile.Parse(Assert.Single(left)));

        void WithSettings(ISiloBuilder orleans, int silo) =>
            ((IConfigurationBuilder)orleans.Configuration).AddInMemoryCollection(server.SettingsFor("silos"));

        async Task<string> ExpectAsync(AdminScene? scene, string line, int code, string text)
        {
            var cluster = scene is null ? "" : $" --url {scene.Url(0)} --token {AdminScene.Token}";
            await using var tool = new Child(server.Prepare(Programs.Command(Programs.Tool, line + cluster)));
            var ended = await tool.WaitForExitAsync();
            Assert.True(
                ended == code && tool.Output.Contains(text, StringComparison.Ordinal),
                $"{line}: exit code {ended}\n{tool.Output[..Math.Min(tool.Output.Length, 2000)]}"
            );
            return tool.Output;
        }
    }

    [SkippableFact]
    public async Task A_bucket_that_refuses_deletions_gets_backups_and_increments_that_can_be_restored()
    {
        // No policy binds the server's root, so the silos are anonymous.
        const string Policy = """
            {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": ["*"]},
              "Action": ["s3:GetObject", "s3:PutObject", "s3:ListBucket"],
              "Resource": ["arn:aws:s3:::kept", "arn:aws:s3:::kept/*"]}]}
            """;
        await using var server = await S3Server.StartAsync();
        var config = new AmazonS3Config
        {
            ServiceURL = server.Endpoint,
            AuthenticationRegion = S3Server.Region,
            ForcePathStyle = true,
        };
        using var root = new AmazonS3Client(new BasicAWSCredentials(S3Server.AccessKey, S3Server.SecretKey), config);
        using var client = new AmazonS3Client(new AnonymousAWSCredentials(), config);
        await root.PutBucketAsync("kept");
        await root.PutBucketPolicyAsync("kept", Policy);
        await using (
            var old = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
                orleans
                    .UseRaftS3Backups(client, "kept")
                    .ConfigureRaftBackups(static options =>
                        (options.Interval, options.IncrementInterval, options.Keep) = (
                            TimeSpan.FromSeconds(4),
                            TimeSpan.FromSeconds(1),
                            1
                        )
                    )
            )
        )
        {
            await old.StartAsync(0);
            await old.Grains.GetGrain<IBasketGrain>("a").AddAsync("apple");
            var (written, ledger) = (DateTimeOffset.UtcNow, old.Silos[0].GetRequiredService<BackupMetadataStore>());
            await Until.TrueAsync(
                () =>
                    ledger.Known is { Lease.Undeleted: not null, Chain.Last: { Number: > 0 } last }
                    && last.Time > written,
                () => ledger.Known.Encode()
            );
            Assert.Null(ledger.Known.Lease!.Failure);
            await old.ExpectAsync("backup list", 0, "Old backups are not deleted");
            await old.ExpectAsync("status --wait 60");
        }

        var sink = new RaftS3BackupSink(client, "kept");
        var complete = (await sink.ListBackupsAsync()).Where(static one => one.Problem is null).ToArray();
        Assert.InRange(complete.Length, 2, int.MaxValue);
        Assert.True(await sink.HasAsync(complete[^1].Name, BackupManifest.Incomplete, default));
        await using var fresh = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            orleans.UseRaftS3Backups(client, "kept")
        );
        await fresh.StartAsync(0);
        await fresh.ExpectAsync("restore --at now --yes", 0, "1 state");
        Assert.Equal(1, await fresh.Grains.GetGrain<IBasketGrain>("a").CountAsync());
    }
}
