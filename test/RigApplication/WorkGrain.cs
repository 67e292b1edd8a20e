using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;
using Orleans.Streams;

namespace RigApplication;

/// <summary>A grain whose work is to add one to a stored number. Its key is <c>BATCH/NUMBER</c>.</summary>
public interface IWorkGrain : IGrainWithStringKey
{
    /// <summary>Works now, and stores so many random bytes with the number.</summary>
    Task WorkAsync(int bytes = 0);

    /// <summary>Works after a wait, as for another service.</summary>
    Task WorkSlowlyAsync(TimeSpan wait);

    Task WorkOnDeactivationAsync(int bytes);

    /// <summary>Registers a daily reminder, and deactivates. False if its first tick was due before that had ended.</summary>
    Task<bool> WorkOnReminderAsync(DateTimeOffset due);

    Task<bool> HasWorkedAsync();

    /// <summary>Schedules a durable job, and deactivates.</summary>
    Task WorkOnJobAsync(DateTimeOffset due);

    /// <summary>Subscribes for the life of this activation.</summary>
    Task WorkOnEventAsync(string provider, StreamId stream);
}

[GenerateSerializer]
public sealed class WorkState
{
    [Id(0)]
    public int Times { get; set; }

    [Id(1)]
    public byte[] Bytes { get; set; } = [];
}

/// <summary>Like most grains of applications, it handles no error of its storage.</summary>
[GrainType(Type)]
internal class WorkGrain(IGrainContext context, WorkStore store) : Grain, IWorkGrain, IRemindable, IDurableJobHandler
{
    public const string Type = "work";

    /// <summary>A reminder whose first tick passes during its registration would wait for the next day.</summary>
    public static readonly TimeSpan ShortestNotice = TimeSpan.FromSeconds(5);

    private readonly IPersistentState<WorkState> _state = store.Open(context);
    private int? _bytesOnDeactivation;

    public async Task WorkAsync(int bytes = 0)
    {
        _state.State.Times++;
        Random.Shared.NextBytes(_state.State.Bytes = new byte[bytes]);
        await _state.WriteStateAsync();
        if (_state.State.Times == 1)
        {
            store.RecordWritten(this.GetPrimaryKeyString());
        }
    }

    public async Task WorkSlowlyAsync(TimeSpan wait)
    {
        using var timer = new PeriodicTimer(wait);
        await timer.WaitForNextTickAsync();
        await WorkAsync();
    }

    public Task WorkOnDeactivationAsync(int bytes)
    {
        _bytesOnDeactivation = bytes;
        return Task.CompletedTask;
    }

    public async Task<bool> WorkOnReminderAsync(DateTimeOffset due)
    {
        var now = DateTimeOffset.UtcNow;
        due = due - now > ShortestNotice ? due : now + ShortestNotice;
        await this.RegisterOrUpdateReminder("work", due - now, TimeSpan.FromDays(1));
        DeactivateOnIdle();
        return DateTimeOffset.UtcNow < due;
    }

    public Task<bool> HasWorkedAsync() => Task.FromResult(_state.RecordExists);

    public async Task WorkOnJobAsync(DateTimeOffset due)
    {
        var job = new ScheduleJobRequest
        {
            Target = this.GetGrainId(),
            JobName = "work",
            DueTime = due,
        };
        await ServiceProvider.GetRequiredService<ILocalDurableJobManager>().ScheduleJobAsync(job, default);
        DeactivateOnIdle();
    }

    public Task WorkOnEventAsync(string provider, StreamId stream) =>
        this.GetStreamProvider(provider).GetStream<int>(stream).SubscribeAsync((bytes, _) => WorkAsync(bytes));

    public Task ReceiveReminder(string reminderName, TickStatus status) => WorkAsync();

    public Task ExecuteJobAsync(IJobRunContext run, CancellationToken cancellationToken) => WorkAsync();

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _bytesOnDeactivation is { } bytes ? WorkAsync(bytes) : Task.CompletedTask;
}
