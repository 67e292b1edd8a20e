using System.IO.Compression;
using System.Text.RegularExpressions;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Clustering;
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
    public async Task This_build_refuses_to_start_beside_the_release_and_continues_its_events_after_a_full_stop()
    {
        var (old, current) = (await Release.TooOld.BuildApplicationAsync(), SiloPrograms.Application);
        using var data = new TemporaryDirectory();
        await using var rig = new SiloRig(output.WriteLine);
        var silos = Prepare(rig, data.Path, ["s1", "s2", "s3"], "", null, old);
        await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
        await ContinuesAsync(silos[0], "chain", 1);

        await silos[0].StopAsync();
        silos[0].Assembly = current;
        await Assert.ThrowsAsync<InvalidOperationException>(() => silos[0].StartAsync());
        Assert.Matches("runs on s2, s3.*Stop all silos", await silos[0].ReadToEndAsync());

        // The attempt has changed nothing that the release needs.
        silos[0].Assembly = old;
        await silos[0].StartAsync();
        await ContinuesAsync(silos[0], "chain", 2);
        await AnswersAsync(silos[0], "level", "-", $"{Release.TooOld.FeatureLevel}");

        await Task.WhenAll(silos.Select(static silo => silo.StopAsync()));
        silos[0].Assembly = silos[1].Assembly = current;
        await Task.WhenAll(silos[..2].Select(static silo => silo.StartAsync()));
        await ContinuesAsync(silos[0], "chain", 3);

        await silos[2].StartAsync();
        await Until.TrueAsync(() => Regex.IsMatch(silos[2].Log, "newer format|[Uu]pgrade th(is|e) silo"));
        await silos[2].StopAsync();
        silos[2].Assembly = current;
        await silos[2].StartAsync();
        await ContinuesAsync(silos[2], "chain", 4);
        await AnswersAsync(silos[2], "level", "-", $"{FeatureLevels.Known}");
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task The_directories_and_the_backup_of_the_latest_release_have_all_its_data() =>
        The_directories_and_the_backup_of_a_release_have_all_states_tokens_journals_and_pending_events(
            "events-0.6.0.zip"
        );

    [Theory]
    [InlineData("events-0.2.0.zip")]
    public async Task The_directories_and_the_backup_of_a_release_have_all_states_tokens_journals_and_pending_events(
        string file
    )
    {
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), data.Path);
        var expected = File.ReadLines(Path.Combine(data.Path, "expected.tsv"))
            .Select(static line => line.Split('\t'))
            .ToList();
        Assert.Equal(31, expected.Count);

        // The catalog, the subscriptions and two queues, and three families that have one split each.
        await OpenGoldenAsync(output, data.Path, AssertExpectedAsync, static silo =>
            AnswersAsync(silo, "whole", "-", "11")
        );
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
