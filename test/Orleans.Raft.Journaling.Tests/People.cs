using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Streams;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A service that keeps something of each person in every feature, each under a marker of its own.</summary>
internal static class People
{
    /// <summary>The setting with which <see cref="Program"/> runs it.</summary>
    public const string Setting = "People";

    public const string Provider = "Default";

    public static readonly string[] Places =
    [
        "address",
        "photo",
        "reminder",
        "job",
        "metadata",
        "diary",
        "mail",
        "wallet",
    ];

    public static string MarkerOf(string key, string place) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(key + place)))[..48];

    public static void AddTo(HostApplicationBuilder builder)
    {
        builder.Logging.AddFilter("Orleans.Raft.Storage.Erasure", LogLevel.Information);
        builder.UseOrleans(AddTo);
    }

    public static void AddTo(ISiloBuilder silo) =>
        silo.AddRaftGrainStorage(Provider, static options =>
            {
                options.Groups = 2;
                options.ChangeFeedProvider = "events";
                options.Indexes.Add(
                    RaftIndex.For<PersonGrain, Profile>("profile").On("address", static one => one.Address).Unique()
                );
            })
            .AddRaftStreams("events", static options =>
            {
                options.Groups = 1;
                options.DeadLetterAfterRejections = 2;
            })
            .UseRaftReminderService(static (Configuration.RaftReminderOptions options) => options.Groups = 1)
            .UseTransactions()
            .AddRaftAdmin();

    public static async Task<string> AnswerAsync(IServiceProvider services, string[] words)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        if (words is ["enroll", var key])
        {
            await grains.GetGrain<IPersonGrain>(key).EnrollAsync();
            return "done";
        }

        // Answers as soon as the erasure has reached a stage, and leaves it running.
        var reached = new TaskCompletionSource<string>();
        var erasing = services
            .GetRequiredService<IRaftErasures>()
            .EraseAsync(
                RaftErasure.OfKeyPrefix(words[1]).WithStream("events", StreamId.Create("mail", words[2])),
                new Progress<string>(text =>
                    _ = text.Contains(words[3], StringComparison.Ordinal) && reached.TrySetResult("reached")
                ),
                CancellationToken.None
            );
        await await Task.WhenAny(reached.Task, erasing);
        var reminders = services.GetRequiredService<IReminderTable>();
        while ((await reminders.ReadRows(GrainId.Create("person", words[2]))).Reminders.Count > 0)
        {
            // The reminder is among the first things to go.
            await Task.Yield();
        }

        return "begun";
    }
}

public interface IPersonGrain : IGrainWithStringKey
{
    Task EnrollAsync();
}

public interface IDiaryGrain : IGrainWithStringKey
{
    Task WriteAsync(string text);
}

public interface IPurseGrain : IGrainWithStringKey
{
    [Transaction(TransactionOption.Create)]
    Task LabelAsync(string text);
}

[GenerateSerializer]
public sealed class Profile
{
    [Id(0)]
    public string? Address { get; set; }

    [Id(1)]
    public byte[] Photo { get; set; } = [];
}

[GrainType("person")]
public sealed class PersonGrain([PersistentState("profile")] IPersistentState<Profile> profile)
    : Grain,
        IPersonGrain,
        IRemindable,
        IDurableJobHandler
{
    public async Task EnrollAsync()
    {
        var key = this.GetPrimaryKeyString();
        var year = TimeSpan.FromDays(365);

        // A large state is packed, and its second version is stored as a patch.
        profile.State.Photo = [.. RandomNumberGenerator.GetBytes(40_000), .. Encoding.UTF8.GetBytes(MarkerOf("photo"))];
        await profile.WriteStateAsync();
        profile.State.Address = MarkerOf("address");
        await profile.WriteStateAsync();
        await this.RegisterOrUpdateReminder(MarkerOf("reminder"), year, year);
        await ServiceProvider
            .GetRequiredService<ILocalDurableJobManager>()
            .ScheduleJobAsync(
                new()
                {
                    Target = this.GetGrainId(),
                    JobName = MarkerOf("job"),
                    Metadata = new Dictionary<string, string> { ["to"] = $"\"é{MarkerOf("metadata")}" },
                    DueTime = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero),
                },
                CancellationToken.None
            );
        await GrainFactory.GetGrain<IDiaryGrain>(key).WriteAsync(MarkerOf("diary"));
        await GrainFactory.GetGrain<IPurseGrain>(key).LabelAsync(MarkerOf("wallet"));

        // The error of a dead letter may quote the event.
        var mail = this.GetStreamProvider("events").GetStream<string>("mail", key);
        await mail.SubscribeAsync(static (string text, StreamSequenceToken? _) => throw new FormatException(text));
        await mail.OnNextAsync(MarkerOf("mail"));

        string MarkerOf(string place) => People.MarkerOf(key, place);
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

    public Task ExecuteJobAsync(IJobRunContext context, CancellationToken attemptCancellationToken) =>
        Task.CompletedTask;
}

[GrainType("diary")]
public sealed class DiaryGrain([FromKeyedServices("lines")] IDurableList<string> lines) : DurableGrain, IDiaryGrain
{
    public async Task WriteAsync(string text)
    {
        lines.Add(text);
        await WriteStateAsync();
    }
}

[GrainType("purse"), Reentrant]
public sealed class PurseGrain([TransactionalState("purse")] ITransactionalState<Profile> purse) : Grain, IPurseGrain
{
    public Task LabelAsync(string text) => purse.PerformUpdate(one => one.Address = text);
}
