using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Subscribers that recognize repeats by their tokens, in clusters that go back to an earlier state.</summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Safety")]
public sealed class BankTests
{
    [Fact]
    public async Task Payments_arrive_with_newer_tokens_after_each_restore_also_without_the_streams()
    {
        using var folder = new TemporaryDirectory();
        var (sink, newest) = (new RaftBackupDirectory(folder.Path), 0L);
        await RunAsync(queues: 1, before: static _ => Task.CompletedTask, backups => backups.CreateAsync("b", sink));
        await RunAsync(queues: 1, backups => backups.RestoreAsync("b", sink));
        await RunAsync(queues: 1, backups => backups.RestoreAsync("b", sink));
        await RunAsync(queues: 2, backups => backups.RestoreAsync("b", sink, ["orleans-streams-events"]));

        async Task RunAsync(int queues, Func<IRaftBackups, Task> before, Func<IRaftBackups, Task>? after = null)
        {
            var silo = await Bank.StartAsync(queues);
            var backups = silo.Services.GetRequiredService<IRaftBackups>();
            await before(backups);
            for (var key = 0; key < Bank.Accounts; key++)
            {
                await silo.Grains.GetGrain<IAccountGrain>(key).PayAsync((key + 1) % Bank.Accounts, 10);
            }

            var tokens = (await Bank.ExpectAllMoneyAsync(silo.Grains)).Select(static one => one.Last!.SequenceNumber);
            Assert.InRange(tokens.Min(), newest + 1, long.MaxValue);
            newest = tokens.Max();

            // Events that are in their streams and still in the outbox would be published again without the streams.
            foreach (var index in (int[])[0, 1])
            {
                var group = silo.Services.GetRequiredService<IRaftGroupFactory>().GetGroup("raft", index);
                var lanes = new OutboxMessage(OutboxMessageKind.Lanes).Encode();
                await Until.TrueAsync(
                    async () =>
                        OutboxPage
                            .Decode(group.Id, await group.ReadAsync(lanes, RaftReadOptions.Linearizable, default))
                            .Rows.Count == 0,
                    () => "Events stay pending."
                );
            }

            await (after?.Invoke(backups) ?? Task.CompletedTask);
            await silo.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_backup_with_events_is_refused_by_earlier_releases_and_below_its_feature_level()
    {
        using var folder = new TemporaryDirectory();
        var (sink, silo) = (new RaftBackupDirectory(folder.Path), await Bank.StartAsync(queues: 1));
        var backups = silo.Services.GetRequiredService<IRaftBackups>();
        await backups.CreateAsync("empty", sink);
        await silo.Grains.GetGrain<IAccountGrain>(0).PayAsync(1, 10);
        await Bank.ExpectAllMoneyAsync(silo.Grains);
        var backup = await backups.CreateAsync("used", sink);
        var part = Assert.Single(backup.Parts, static one => one.FeatureLevel > 0);
        Assert.Equal(("orleans-streams-events", FeatureLevels.RisingTokens), (part.Name, part.FeatureLevel));
        foreach (var (name, format) in ((string, int)[])[("empty", 1), ("used", 2)])
        {
            var manifest = await File.ReadAllTextAsync(Path.Combine(folder.Path, name, BackupManifest.Complete));
            Assert.StartsWith($"{{\"format\": {format},", manifest, StringComparison.Ordinal);
        }

        var later = backup with { Name = "later", Parts = [part with { FeatureLevel = FeatureLevels.Known + 1 }] };
        await BackupManifest.WriteAsync(sink, later, BackupManifest.Complete, default);
        var refusal = await Assert.ThrowsAsync<RaftException>(() => backups.RestoreAsync("later", sink));
        Assert.Contains($"needs feature level {FeatureLevels.Known + 1}", refusal.Message, StringComparison.Ordinal);
        await silo.DisposeAsync();
    }

    [Fact]
    public async Task Tokens_stay_new_after_a_recovery_from_a_directory_that_lacks_events()
    {
        using var folder = new TemporaryDirectory();
        var (whole, survivor) = (Path.Combine(folder.Path, "whole"), Path.Combine(folder.Path, "survivor"));
        await PayAsync(whole);
        foreach (var file in Directory.GetFiles(whole, "*", SearchOption.AllDirectories))
        {
            var copy = Path.Combine(survivor, Path.GetRelativePath(whole, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        var lost = await PayAsync(whole);
        var phrase = (await RaftRecovery.DescribeAsync(survivor, default)).Split("type: ")[1];
        await RaftRecovery.FromSurvivorAsync(survivor, phrase.Trim(), default);

        Assert.InRange(await PayAsync(survivor), lost + 1, long.MaxValue);

        static async Task<long> PayAsync(string data)
        {
            var silo = await Bank.StartAsync(queues: 1, data);
            await silo.Grains.GetGrain<IAccountGrain>(0).PayAsync(1, 10);
            var token = (await Bank.ExpectAllMoneyAsync(silo.Grains))[1].Last!.SequenceNumber;
            await silo.DisposeAsync();
            return token;
        }
    }
}
