using System.Text.Json.Serialization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A silo that takes its settings from the rig's file, and answers each line of its input.</summary>
internal static class Program
{
    private static async Task Main()
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddJsonFile(Path.GetFullPath("appsettings.json"));
        builder.Logging.AddSimpleConsole(static console => console.SingleLine = true).SetMinimumLevel(LogLevel.Warning);
        builder.UseOrleans(static silo => silo.UseJsonJournalFormat(LedgerJson.Default).UseRaftDurableJobs());
        if (builder.Configuration[People.Setting] is not null)
        {
            People.AddTo(builder);
        }

        if (builder.Configuration[WaySilo.Setting] is not null)
        {
            WaySilo.AddTo(builder);
        }

        builder.Services.Configure<ClusterMembershipOptions>(builder.Configuration.GetSection("Membership"));
        builder.Services.Configure<ReminderOptions>(builder.Configuration.GetSection("Reminders"));
        using var host = builder.Build();
        await host.StartAsync();
        while (await Console.In.ReadLineAsync() is { } line)
        {
            try
            {
                Console.WriteLine($"> {await AnswerAsync(host.Services, line.Split(' '))}");
            }
            catch (Exception exception)
            {
                Console.WriteLine($"> failed {exception.Message.ReplaceLineEndings(" ")}");
            }
        }
    }

    private static async Task<string> AnswerAsync(IServiceProvider services, string[] words)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        var ledger = grains.GetGrain<ILedgerGrain>(words[1]);
        var alarm = grains.GetGrain<IAlarmGrain>(words[1]);
        var jobs = services.GetRequiredService<ILocalDurableJobManager>();
        switch (words[0])
        {
            case "add":
                await ledger.AddAsync(int.Parse(words[2]));
                return "done";
            case "schedule":
                var job = await jobs.ScheduleJobAsync(
                    new ScheduleJobRequest
                    {
                        Target = ledger.GetGrainId(),
                        JobName = words[2],
                        DueTime = new DateTimeOffset(long.Parse(words[3]), TimeSpan.Zero),
                    },
                    CancellationToken.None
                );
                return $"{job.Id} {job.ShardId}";
            case "remind":
                await alarm.SetAsync();
                return "done";
            case "reminded":
                return $"{await alarm.HasTickedAsync()}";
            case "enroll" or "erase":
                return await People.AnswerAsync(services, words);
            case "cancel":
                var known = new DurableJob
                {
                    Id = words[2],
                    ShardId = words[3],
                    Name = "any",
                    TargetGrainId = ledger.GetGrainId(),
                };
                return $"{await jobs.CancelAsync(known, CancellationToken.None)}";
            default:
                return await ledger.DescribeAsync();
        }
    }
}

public interface ILedgerGrain : IGrainWithStringKey
{
    /// <summary>Adds a number to a list, a queue and a dictionary in one write.</summary>
    Task AddAsync(int number);

    /// <summary>The numbers in each of the three, separated by semicolons.</summary>
    Task<string> DescribeAsync();
}

/// <summary>A job adds its name as a number.</summary>
public sealed class LedgerGrain(
    [FromKeyedServices("list")] IDurableList<int> list,
    [FromKeyedServices("queue")] IDurableQueue<int> queue,
    [FromKeyedServices("dictionary")] IDurableDictionary<int, string> dictionary
) : DurableGrain, ILedgerGrain, IDurableJobHandler
{
    public async Task AddAsync(int number)
    {
        if (!dictionary.ContainsKey(number))
        {
            list.Add(number);
            queue.Enqueue(number);

            // Large enough that the journal is compacted, in several parts.
            dictionary[number] = new string('x', 40_000);
        }

        await WriteStateAsync();
    }

    public Task<string> DescribeAsync() =>
        Task.FromResult(
            $"{string.Join(',', list)};{string.Join(',', queue)};{string.Join(',', dictionary.Keys.Order())}"
        );

    public Task ExecuteJobAsync(IJobRunContext context, CancellationToken attemptCancellationToken) =>
        AddAsync(int.Parse(context.Job.Name));
}

public interface IAlarmGrain : IGrainWithStringKey
{
    /// <summary>Registers a reminder that ticks each second.</summary>
    Task SetAsync();

    /// <summary>Whether this activation has had a tick.</summary>
    Task<bool> HasTickedAsync();
}

public sealed class AlarmGrain : Grain, IAlarmGrain, IRemindable
{
    private bool _hasTicked;

    public Task SetAsync() => this.RegisterOrUpdateReminder("alarm", TimeSpan.Zero, TimeSpan.FromSeconds(1));

    public Task<bool> HasTickedAsync() => Task.FromResult(_hasTicked);

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        _hasTicked = true;
        return Task.CompletedTask;
    }
}

[JsonSerializable(typeof(int))]
[JsonSerializable(typeof(string))]
internal sealed partial class LedgerJson : JsonSerializerContext;
