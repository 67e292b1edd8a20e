using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Indexes;

/// <summary>Queries on three processes, compared with a model.</summary>
[Trait("Verdict", "Safety")]
public sealed class QueryHistoryTests(ITestOutputHelper output)
{
    private const int Notes = 120;
    private const int Busy = 30;
    private const int Writers = 3;
    private const string Indexed = "index=true";

    [Fact]
    [Trait("Pace", "Alone")]
    public async Task Queries_keep_their_promise_through_a_rolling_deployment_kills_and_splits()
    {
        await using var cluster = new HistoryScene(output, "reminders=2 settle=0 budget=3");
        var (silos, deployed) = (cluster.Silos, 1);
        var model = new NoteModel(silos, Notes);
        await cluster.RunAsync(stateClients: 1, reminderClients: 0, async () =>
        {
            await Task.WhenAll(Enumerable.Range(0, Notes).Select(note => model.ChangeAsync(note, RandomOf(note))));

            // The index is built by one silo, while the two others write without it.
            await silos[0].StopAsync();
            await silos[0].StartAsync(Indexed);
            using var stop = new CancellationTokenSource();
            Task[] loops =
            [
                .. Enumerable
                    .Range(0, Writers)
                    .Select(writer =>
                        LoopAsync(Notes + writer, random =>
                            model.ChangeAsync((random.Next(Busy / Writers) * Writers) + writer, random)
                        )
                    ),
                LoopAsync(-1, random => model.QueryAsync(() => silos[..Volatile.Read(ref deployed)], random)),
            ];
            try
            {
                await JudgeMoreAsync("one silo declares the index");
                await ReplaceAsync(1, Indexed);
                await Task.WhenAll(silos.Select(silo => silo.DoAsync("configure", "5", null, null)));
                await SplitsAsync(silos[0], "3", "copying", "complete");
                await ReplaceAsync(2, $"{Indexed} groups=5 reminders=5");
                await SplitsAsync(silos[0], "5", "complete");
                await JudgeMoreAsync("two groups have become five");
            }
            finally
            {
                await stop.CancelAsync();
                await Task.WhenAll(loops);
            }

            async Task LoopAsync(int number, Func<Random, Task> step)
            {
                for (var random = RandomOf(number); !stop.IsCancellationRequested; )
                {
                    await step(random);
                }
            }

            async Task ReplaceAsync(int silo, string options)
            {
                await silos[silo].KillAsync();
                await silos[silo].StartAsync(options);
                Volatile.Write(ref deployed, silo + 1);
                await JudgeMoreAsync($"{silos[silo].Name} was killed, and declares the index");
            }

            async Task JudgeMoreAsync(string stage)
            {
                var goal = model.Judged + 10;
                await Until.TrueAsync(() => model.Judged >= goal || loops.Any(loop => loop.IsCompleted), stage);
                await Task.WhenAll(loops.Where(loop => loop.IsCompleted));
                output.WriteLine($"{cluster.Log.Now / 1e6:f1} s: {stage}; {model.Judged} queries are right");
            }
        });

        Random RandomOf(int number) => new(cluster.Seed ^ (number * 7919));
    }

    private static Task SplitsAsync(ProviderSilo silo, string groups, params string[] stages) =>
        Until.AsyncTrue(() => silo.DoAsync("splits", groups, null, null), answer => stages.Contains(answer.Text));
}
