using System.IO.Compression;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// An application of release 0.2.0 with streams, the outbox and journals (<c>test/ReleaseSilo</c>) moves to this build.
/// It has chains, which answer with four numbers: sent, received, appended to a journal, and received out of turn.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class EventUpgradeTests(ITestOutputHelper output)
{
    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task No_event_is_lost_or_repeated_while_silos_are_upgraded_under_load_and_one_goes_back_midway()
    {
        var release = Release.FirstWithEvents;
        var (old, current) = (await release.BuildApplicationAsync(), SiloPrograms.Application);
        await using var cluster = new HistoryScene(output, build: old);
        var silos = cluster.Silos;
        await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
        {
            await AnswersAsync(silos[0], "level", "-", $"{release.FeatureLevel}");
            var load = new ApplicationLoad(silos, "send", "c0", "c1", "c2", "c3");
            await load.DuringAsync(async () =>
            {
                // More events than a queue takes, so that it also deletes some in each step.
                const int Events = 20;
                await load.AdvancesAsync(Events);
                foreach (var (silo, build) in new[] { (0, current), (1, current), (0, old), (2, current) })
                {
                    await cluster.RestartAsync(silos[silo], build);
                    await load.AdvancesAsync(Events);
                    Assert.Equal(release.FeatureLevel, await HistoryScene.LevelAsync(silos[silo]));
                }

                await cluster.RestartAsync(silos[0], current);
                await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}"));
                await load.AdvancesAsync(Events);
            });
            await Assert.AllAsync(load.Counts, chain => ContinuesAsync(silos[0], chain.Key, chain.Count + 1));
        });
    }

    [Fact]
    public async Task The_directories_and_the_backup_of_the_release_have_all_states_tokens_journals_and_pending_events()
    {
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "events-0.2.0.zip"), data.Path);
        var expected = File.ReadLines(Path.Combine(data.Path, "expected.tsv"))
            .Select(static line => line.Split('\t'))
            .ToList();
        Assert.Equal(31, expected.Count);

        await RunAsync(output, data.Path, ["s1", "s2", "s3"], async silo =>
        {
            // The catalog, the subscriptions and two queues, and three families that have one split each.
            await AnswersAsync(silo, "whole", "-", "11");
            await AssertExpectedAsync(silo);
        });
        await RunAsync(output, data.Path, ["restored"], async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            var restored = await silo.DoAsync("restore", "golden", null, Path.Combine(data.Path, "backups"));
            Assert.Equal(new ProviderAnswer("done", null, "golden"), restored);
            await AssertExpectedAsync(silo);
        });

        async Task AssertExpectedAsync(ProviderSilo silo)
        {
            // The held chain first, because it has filled a queue.
            foreach (var line in Enumerable.Reverse(expected))
            {
                await AnswersAsync(silo, line[0], line[1], line[2]);
            }

            // New events have newer tokens than those that the receivers have stored.
            await Assert.AllAsync(expected.Where(static line => line[0] == "chain"), line =>
                ContinuesAsync(silo, line[1], line[1] == "held" ? 61 : 3)
            );
        }
    }

    [Fact]
    public async Task An_increment_has_the_states_reminders_journals_events_and_pending_events_of_its_restore_point()
    {
        using var data = new TemporaryDirectory();
        var (sink, restorePoint) = (new RaftBackupDirectory(Path.Combine(data.Path, "backups")), "");
        await RunAsync(output, data.Path, ["old"], settings: Schedule(sink), use: async silo =>
        {
            await AnswersAsync(silo, "hold", "held", "held");
            await ContinuesAsync(silo, "flowing", 1);
            await AnswersAsync(silo, "upsert-reminder", "removed", "1");
            await RestorePoints.NextAsync(sink);

            // Twice as many events as their queue takes, so the rest is pending in the outbox.
            await ContinuesAsync(silo, "flowing", 2);
            for (var number = 1; number <= 60; number++)
            {
                await AnswersAsync(silo, "send", "held", $"{number}");
            }

            await AnswersAsync(silo, "upsert-reminder", "added", "2");
            var removed = await silo.DoAsync("read-reminder", "removed", null, null);
            Assert.Equal("done", (await silo.DoAsync("remove-reminder", "removed", removed.ETag, null)).Outcome);
            restorePoint = (await RestorePoints.NextAsync(sink)).Name;
            await AnswersAsync(silo, "chain", "held", "60/0/60/0");
            await AnswersAsync(silo, "send", "held", "61");
            await RestorePoints.NextAsync(sink);
        });
        await RunAsync(output, data.Path, ["restored"], async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            Assert.Equal(
                new ProviderAnswer("done", null, restorePoint),
                await silo.DoAsync("restore", restorePoint, null, $"{sink}")
            );
            await AnswersAsync(silo, "chain", "held", "60/60/60/0");
            await AnswersAsync(silo, "chain", "flowing", "2/2/2/0");
            await AnswersAsync(silo, "read-reminder", "added", "2");
            Assert.Equal(new("done", null, null), await silo.DoAsync("read-reminder", "removed", null, null));
            await ContinuesAsync(silo, "held", 61);
        });
    }
}
