using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Orleans.Raft;
using Orleans.Storage;

namespace ClusteringSilo;

/// <summary>
/// A silo for the rig, which its settings file alone sets up: <c>settings</c>. Answers each line of its input:
/// <c>voters</c>, <c>copies</c> (the fewest working replicas of a group), <c>count</c> (adds one to a state),
/// <c>plan</c>, <c>events</c>, or the name of a health check. Ends with its input.
/// </summary>
internal static class SettingsHost
{
    public static async Task RunAsync()
    {
        var builder = Host.CreateApplicationBuilder();
        builder.UseOrleans();
        builder.Services.AddHealthChecks().AddRaft().AddRaftClustering().AddRaftMaintenance();
        using var host = builder.Build();
        await host.StartAsync();
        while (await Console.In.ReadLineAsync() is { } line)
        {
            string answer;
            try
            {
                answer = await AnswerAsync(host.Services, line);
            }
            catch (Exception exception)
            {
                // A call may fail while silos come and go. The test asks again, and shows the last answer.
                answer = $"failed {exception.Message}";
            }

            await Console.Out.WriteLineAsync($"> {answer.ReplaceLineEndings(" | ")}");
        }

        await host.StopAsync();
    }

    private static async Task<string> AnswerAsync(IServiceProvider services, string question)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        var management = services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        switch (question)
        {
            case "voters":
                var voters = await services.GetRequiredService<IRaftClusteringManagement>().GetVotersAsync(limit.Token);
                return string.Join(',', voters.Select(static voter => voter.Name).Order(StringComparer.Ordinal));
            case "copies":
                var groups = await management.GetGroupsAsync().WaitAsync(limit.Token);
                return $"{groups.Min(static group => group.IsWhole ? group.Replicas.Length : 0)}";
            case "count":
                var storage = services.GetRequiredKeyedService<IGrainStorage>("raft");
                var last = await StorageCaller.DoAsync(storage, "read", "count", null, null);
                var next =
                    last.Outcome == "done"
                        ? await StorageCaller.DoAsync(storage, "write", "count", last.ETag, $"{last.Text}I")
                        : last;
                return next.Outcome == "done" ? next.Text! : $"failed {next}";
            case "plan":
                return $"{await management.GetPlanAsync().WaitAsync(limit.Token)}";
            case "events":
                return string.Join('\n', await management.GetEventsAsync().WaitAsync(limit.Token));
            default:
                var report = await services
                    .GetRequiredService<HealthCheckService>()
                    .CheckHealthAsync(check => check.Name == question, limit.Token);
                return $"{report.Status} {report.Entries[question].Description}";
        }
    }
}
