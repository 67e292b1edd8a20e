using System.IO.Compression;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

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
        await using var cluster = new ProviderCluster(output, build: old);
        var silos = cluster.Silos;
        await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
        {
            await AnswersAsync(silos[0], "level", "-", $"{release.FeatureLevel}");
            var sent = new int[4];
            using var stop = new CancellationTokenSource();
            var sending = Task.WhenAll(
                sent.Select((_, chain) => KeepSendingAsync(silos, sent, chain, stop.Token)).ToList()
            );
            try
            {
                await AllChainsMoveAsync();
                foreach (var (silo, build) in new[] { (0, current), (1, current), (0, old), (2, current) })
                {
                    await cluster.RestartAsync(silos[silo], build);
                    await AllChainsMoveAsync();
                    Assert.Equal(release.FeatureLevel, await ProviderCluster.LevelAsync(silos[silo]));
                }

                await cluster.RestartAsync(silos[0], current);
                await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}"));
                await AllChainsMoveAsync();
            }
            finally
            {
                await stop.CancelAsync();
            }

            await sending;
            await Assert.AllAsync(sent, (count, chain) => ContinuesAsync(silos[0], $"c{chain}", count + 1));

            // More events than a queue takes, so that it also deletes some in each step.
            Task AllChainsMoveAsync()
            {
                var before = sent.ToArray();
                return Until.AsyncTrue(
                    () => Task.FromResult(sent.Zip(before, static (now, then) => now - then).Min()),
                    static more => more >= 20
                );
            }
        });
    }

    [Fact]
    public async Task The_directories_and_the_backup_of_the_release_have_all_states_tokens_journals_and_pending_events()
    {
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "events-2d4a658.zip"), data.Path);
        var expected = File.ReadLines(Path.Combine(data.Path, "expected.tsv"))
            .Select(static line => line.Split('\t'))
            .ToList();
        Assert.Equal(31, expected.Count);

        await RunAsync(data.Path, ["s1", "s2", "s3"], async silo =>
        {
            // The catalog, the subscriptions and two queues, and three families that have one split each.
            await AnswersAsync(silo, "whole", "-", "11");
            await AssertExpectedAsync(silo);
        });
        await RunAsync(data.Path, ["restored"], async silo =>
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
    public async Task An_increment_has_the_states_reminders_journals_events_and_pending_events_of_its_mark()
    {
        using var data = new TemporaryDirectory();
        var (sink, mark) = (new RaftBackupDirectory(Path.Combine(data.Path, "backups")), "");
        var settings = Marks
            .Schedule()
            .Append(new($"{Marks.Section}:Directory", $"{sink}"))
            .Select(static one => KeyValuePair.Create($"RELEASE_SILO_{one.Key.Replace(":", "__")}", one.Value!));
        await RunAsync(data.Path, ["old"], settings: settings, use: async silo =>
        {
            await AnswersAsync(silo, "hold", "held", "held");
            await ContinuesAsync(silo, "flowing", 1);
            await AnswersAsync(silo, "upsert-reminder", "removed", "1");
            await Marks.NextAsync(sink);

            // Twice as many events as their queue takes, so the rest is pending in the outbox.
            await ContinuesAsync(silo, "flowing", 2);
            for (var number = 1; number <= 60; number++)
            {
                await AnswersAsync(silo, "send", "held", $"{number}");
            }

            await AnswersAsync(silo, "upsert-reminder", "added", "2");
            var removed = await silo.DoAsync("read-reminder", "removed", null, null);
            Assert.Equal("done", (await silo.DoAsync("remove-reminder", "removed", removed.ETag, null)).Outcome);
            mark = (await Marks.NextAsync(sink)).Name;
            await AnswersAsync(silo, "chain", "held", "60/0/60/0");
            await AnswersAsync(silo, "send", "held", "61");
            await Marks.NextAsync(sink);
        });
        await RunAsync(data.Path, ["restored"], async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            Assert.Equal(new ProviderAnswer("done", null, mark), await silo.DoAsync("restore", mark, null, $"{sink}"));
            await AnswersAsync(silo, "chain", "held", "60/60/60/0");
            await AnswersAsync(silo, "chain", "flowing", "2/2/2/0");
            await AnswersAsync(silo, "read-reminder", "added", "2");
            Assert.Equal(new("done", null, null), await silo.DoAsync("read-reminder", "removed", null, null));
            await ContinuesAsync(silo, "held", 61);
        });
    }

    private static async Task KeepSendingAsync(ProviderSilo[] silos, int[] sent, int chain, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var turn = chain; !stop.IsCancellationRequested; turn++)
        {
            var answer = await silos[turn % silos.Length].DoAsync("send", $"c{chain}", null, $"{sent[chain] + 1}");
            sent[chain] += answer.Outcome == "done" ? 1 : 0;
            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private static async Task ContinuesAsync(ProviderSilo silo, string chain, int next)
    {
        await AnswersAsync(silo, "send", chain, $"{next}");
        await AnswersAsync(silo, "chain", chain, $"{next}/{next}/{next}/0");
    }

    private static Task AnswersAsync(ProviderSilo silo, string verb, string key, string text) =>
        Until.AsyncTrue(
            () => silo.DoAsync(verb, key, null, text),
            answer => answer.Outcome == "done" && answer.Text == text
        );

    private async Task RunAsync(
        string directory,
        string[] names,
        Func<ProviderSilo, Task> use,
        IEnumerable<KeyValuePair<string, string>>? settings = null
    )
    {
        // The ports differ from those in the data, as on other machines.
        var ports = names.ToDictionary(static name => name, static _ => LoopbackPorts.Take(3));
        var voters = ports.ToDictionary(static silo => silo.Key, static silo => $"127.0.0.1:{silo.Value[2]}");
        var silos = names
            .Select(name => new SiloArguments(
                name,
                ports[name][0],
                ports[name][1],
                Path.Combine(directory, name),
                voters
            ))
            .Select(static arguments => new ProviderSilo(arguments) { Assembly = SiloPrograms.Application })
            .ToList();
        foreach (var (name, value) in settings ?? [])
        {
            silos.ForEach(silo => silo.Variables[name] = value);
        }

        try
        {
            await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
            await use(silos[0]);
        }
        finally
        {
            foreach (var silo in silos)
            {
                await silo.DisposeAsync();
                output.WriteLine(silo.Output);
            }
        }
    }
}
