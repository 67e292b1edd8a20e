using System.Diagnostics;
using Amazon.Runtime;
using Amazon.S3;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Tool;
using Orleans.Storage;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>
/// A <see cref="Bank"/> on three processes sends encrypted increments to an S3 server, and loses all silos and disks.
/// It is restored as <c>docs/backup.md</c> says. Where the tool gets a URL it runs as a process, with the server's variables.
/// </summary>
[Trait("Pace", "Alone")]
[Trait("Verdict", "Safety")]
public sealed class LostClusterTests(ITestOutputHelper output)
{
    private const string Prefix = "bank";
    private const string From = $"--from s3://{S3Server.Bucket}/{Prefix}";

    private readonly string _key = RestorePoints.NewKey();

    [SkippableFact]
    public async Task Money_is_conserved_at_each_restore_point_after_kills_a_split_and_the_loss_of_all_silos()
    {
        await using var server = await S3Server.StartAsync();
        var config = new AmazonS3Config { ServiceURL = server.Endpoint, ForcePathStyle = true };
        using var client = new AmazonS3Client(new BasicAWSCredentials(S3Server.AccessKey, S3Server.SecretKey), config);
        var keys = new Dictionary<string, string?>
        {
            [$"{RestorePoints.Section}:Keys:2027"] = _key,
            [$"{RestorePoints.Section}:EncryptWith"] = "2027",
            [$"{RestorePoints.Section}:MaxHold"] = "00:00:00.5",
        };
        KeyValuePair<string, string?>[] settings =
        [
            .. keys,
            .. RestorePoints.Schedule(),
            .. server.SettingsFor(Prefix),
        ];
        var moments = await RunBankAsync(settings, new RaftS3BackupSink(client, S3Server.Bucket, Prefix));

        await ExpectAsync(server, $"backup list {From}", "Restorable with --at");
        await ExpectAsync(server, $"backup verify {RestorePoints.At(moments[^1].Mark)} {From}", "is intact");
        foreach (var (place, (restorePoint, before, after)) in moments.Index())
        {
            // The silos have the bucket and the old schedule, or else only the key.
            var hasBucket = place != 1;
            var count = place == 0 ? 2 : 1;
            await using var fresh = new AdminScene(count, count, groups: 1, (orleans, _) =>
                orleans
                    .With(hasBucket ? settings : keys)
                    .ConfigureRaftBackups(options => options.WaitForRestore = true)
                    .AddRaftGrainStorage("raft", options => (options.Groups, options.ReplicationFactor) = (3, count))
            );
            await fresh.StartAsync([.. Enumerable.Range(0, count)]);
            var (restore, done) = (
                $"restore {RestorePoints.At(restorePoint)} --yes",
                $"{restorePoint.Name} is restored"
            );
            output.WriteLine(
                hasBucket
                    ? $"{await fresh.ExpectAsync(restore, 0, done)}"
                    : await ExpectAsync(
                        server,
                        $"{restore} {From} --url {fresh.Url(0)} --token {AdminScene.Token}",
                        done
                    )
            );
            var storage = fresh.Silos[count - 1].GetRequiredKeyedService<IGrainStorage>("raft");
            var found = await Bank.AuditAsync(storage, restorePoint.Name, before);
            Assert.All(found, (last, teller) => Assert.InRange(last, before[teller], after[teller] + 1));
            output.WriteLine($"{restorePoint.Name}: the sums are right after {found.Sum()} transfers");
        }
    }

    private async Task<string> ExpectAsync(S3Server server, string line, string text)
    {
        var command = Programs.Command(Programs.Tool, line, [new(KeyFiles.Variable, _key)]);
        await using var tool = new Child(server.Prepare(command));
        var code = await tool.WaitForExitAsync();
        Assert.True(
            code == 0 && tool.Output.Contains(text, StringComparison.Ordinal),
            $"{line}: {code}\n{tool.Output}"
        );
        return tool.Output;
    }

    // Returns restore points with the transfers that were complete before and after each.
    private async Task<List<(RaftBackup Mark, int[] Before, int[] After)>> RunBankAsync(
        KeyValuePair<string, string?>[] settings,
        IRaftBackupSink sink
    )
    {
        var options = string.Join(' ', settings.Select(one => $"{one.Key}={one.Value}"));
        await using var cluster = new HistoryScene(output, $"groups=2 reminders=2 settle=0 budget=3 {options}");
        var (silos, bank) = (cluster.Silos, new Bank(cluster, TimeSpan.FromMilliseconds(400)));
        var (moments, watch) = (new List<(RaftBackup Mark, int[], int[])>(), Stopwatch.StartNew());

        // Threads that spin take the processors from the other silos and the server.
        Array.ForEach(silos, static silo => silo.Variables["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0");
        output.WriteLine($"seed {cluster.Seed}");
        try
        {
            await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
            await bank.RunAsync(async () =>
            {
                await KeepRestorePointAsync();
                await Task.WhenAll(silos.Select(static silo => silo.DoAsync("configure", "4", null, null)));
                await SplitsAsync("3", "copying", "complete");

                // The silo that writes the increments dies in the middle of the splits.
                var victim = silos.Single(silo => silo.Name == moments[0].Mark.Silo);
                await victim.KillAsync();
                await victim.StartAsync("groups=4 reminders=4");
                await SplitsAsync("4", "complete");
                await KeepRestorePointAsync();

                // The increments go on without a silo that stays away.
                await silos.First(silo => silo != victim).KillAsync();
                await KeepRestorePointAsync();
            });
        }
        catch
        {
            output.WriteLine(string.Join('\n', silos.Select(static silo => silo.Output)));
            throw;
        }

        Assert.All(silos, silo => Assert.DoesNotContain(_key, silo.Output, StringComparison.Ordinal));
        return moments;

        async Task KeepRestorePointAsync()
        {
            await bank.AdvanceAsync();
            var before = bank.Completed;
            moments.Add((await RestorePoints.NextAsync(sink), before, bank.Completed));
            output.WriteLine($"{watch.Elapsed.TotalSeconds:f1} s: {moments[^1].Mark.Name} by {moments[^1].Mark.Silo}");
        }

        Task SplitsAsync(string groups, params string[] stages) =>
            Until.AsyncTrue(
                async () =>
                {
                    await cluster.StartEndedAsync();
                    return await silos[0].DoAsync("splits", groups, null, null);
                },
                answer => stages.Contains(answer.Text)
            );
    }
}
