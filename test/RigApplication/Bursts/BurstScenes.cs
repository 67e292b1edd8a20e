using System.Collections.Concurrent;
using System.Diagnostics;
using Orleans.Raft;

namespace RigApplication;

/// <summary>
/// The ways in which an application gives its storage much work at one moment. Each scene starts the silos that don't
/// run, prepares new grains at a gentle pace, sets the burst off, and counts the states that were stored.
/// </summary>
/// <param name="rig">Its voters are the silos. It needs the settings of the features that the scenes use.</param>
/// <param name="type">The grains' type, which decides their placement.</param>
internal sealed class BurstScenes(SiloRig rig, string type)
{
    public const string RemindersSetting = "Orleans:Reminders:ProviderType";
    public const string JobsSetting = "Orleans:Journaling:Default:ProviderType";
    public const string StreamsSetting = $"Orleans:Streaming:{Streams}:ProviderType";

    private const string Streams = "events";
    private const int SubscribersOfEachStream = 25;
    private const int DeactivationBytes = 4000;

    private static readonly string[] StorageErrors =
    [
        $"{nameof(RaftBusyException)}:",
        $"{nameof(RaftUnavailableException)}:",
        $"{nameof(OutcomeUnknownException)}:",
    ];

    private RigSilo Last => rig[rig.Voters[^1]];

    /// <summary>Each grain is activated by a call, and writes. As a rig's first scene, it meets cold silos.</summary>
    public async Task<BurstResult> ActivateAsync(int count, int bytes = 0)
    {
        var batch = await BeginAsync(type);
        return await MeasureAsync(batch, count, () => CallAsync(count, number => batch[number].WorkAsync(bytes)));
    }

    /// <summary>
    /// With any provider, Orleans skips a first tick that falls due during the registration. That can hit the last
    /// grains, which register while the burst is under way.
    /// </summary>
    public async Task<BurstResult> RemindAsync(int count)
    {
        var late = new ConcurrentBag<IWorkGrain>();
        var result = await ScheduleAsync(count, WorkGrain.ShortestNotice, async (grain, due) =>
        {
            if (!await grain.WorkOnReminderAsync(due))
            {
                late.Add(grain);
            }
        });
        var worked = await Task.WhenAll(late.Select(static grain => grain.HasWorkedAsync()));
        return result with { Skipped = worked.Count(static one => !one) };
    }

    public Task<BurstResult> RunJobsAsync(int count) =>
        ScheduleAsync(count, TimeSpan.FromSeconds(1), static (grain, due) => grain.WorkOnJobAsync(due));

    /// <summary>
    /// One event goes to each of several streams, whose subscribers all write. With a single stream the preparation
    /// would take quadratic time, because Orleans rewrites the list of subscribers for each new one.
    /// </summary>
    public async Task<BurstResult> FanOutAsync(int count)
    {
        var (batch, streams) = (await BeginAsync(type), Math.Max(1, count / SubscribersOfEachStream));
        var provider = rig.Client.GetStreamProvider(Streams);
        await PrepareAsync(count, number => batch[number].WorkOnEventAsync(Streams, StreamOf(number)));
        return await MeasureAsync(batch, count, async () =>
        {
            var publishing = Arrivals.AtOnceAsync(streams, number =>
                provider.GetStream<int>(StreamOf(number)).OnNextAsync(0)
            );
            return (await batch.WatchAsync(count), await publishing);
        });

        StreamId StreamOf(int number) => StreamId.Create(batch.Name, number % streams);
    }

    /// <summary>Idle grains are collected, and write as they deactivate.</summary>
    public async Task<BurstResult> CollectAsync(int count)
    {
        var batch = await BeginAsync(type);
        var management = rig.Client.GetGrain<IManagementGrain>(0);
        await PrepareAsync(count, number => batch[number].WorkOnDeactivationAsync(DeactivationBytes));
        return await MeasureAsync(batch, count, async () =>
        {
            var collecting = Arrivals.AtOnceAsync(1, _ => management.ForceActivationCollection(TimeSpan.Zero));
            return (await batch.WatchAsync(count), await collecting);
        });
    }

    /// <summary>A silo gets SIGTERM, and its grains write as they deactivate. The time is that of the whole stop.</summary>
    public async Task<BurstResult> StopAsync(int count)
    {
        var batch = await BeginAsync(LastSiloGrain.Type);
        await PrepareAsync(count, number => batch[number].WorkOnDeactivationAsync(DeactivationBytes));
        await Last.ExpectAsync("weak-groups", "0");
        return await MeasureAsync(batch, count, async () =>
        {
            var clock = Stopwatch.StartNew();
            await Last.StopAsync();
            return (clock.Elapsed, null);
        });
    }

    /// <summary>A silo is killed, and all its grains are called again.</summary>
    public async Task<BurstResult> CrashAsync(int count)
    {
        var batch = await BeginAsync(LastSiloGrain.Type);
        await PrepareAsync(count, number => batch[number].WorkAsync());
        await Last.ExpectAsync("weak-groups", "0");
        await Last.KillAsync();

        // Until Orleans has declared the silo dead, calls to its grains fail with any storage.
        await ConnectAsync();
        return await MeasureAsync(batch, count, () => CallAsync(count, number => batch[number].WorkAsync()), times: 2);
    }

    /// <summary>All silos but the last are killed, and its active grains write. No silo runs afterwards.</summary>
    public async Task<Arrivals> CallWithoutMajorityAsync(int count)
    {
        var batch = await BeginAsync(LastSiloGrain.Type);
        await PrepareAsync(count, number => batch[number].WorkAsync());
        await rig.KillAsync(rig.Voters[..^1]);
        await rig.ConnectAsync();
        var calls = await Arrivals.AtOnceAsync(count, number => batch[number].WorkAsync());
        await Last.KillAsync();
        return calls;
    }

    private static Task PrepareAsync(int count, Func<int, Task> call) =>
        Parallel.ForAsync(0, count, WorkBatch.Gently, async (number, _) => await call(number));

    private static async Task<(TimeSpan, Arrivals?)> CallAsync(int count, Func<int, Task> call)
    {
        var calls = await Arrivals.AtOnceAsync(count, call);
        return (calls.Now, calls);
    }

    // The common due time must be chosen before the first grain is prepared, so samples estimate how long all will
    // take. If the estimate is too short, the last grains are due later: the burst is milder, and still complete.
    private async Task<BurstResult> ScheduleAsync(
        int count,
        TimeSpan notice,
        Func<IWorkGrain, DateTimeOffset, Task> schedule
    )
    {
        const int Parts = 12;
        var batch = await BeginAsync(type);
        TimeSpan[] samples = [await SampleAsync(), await SampleAsync()];
        var due = DateTimeOffset.UtcNow + (Parts * samples.Min()) + notice;
        return await MeasureAsync(batch, count, async () =>
        {
            await PrepareAsync(count, number => schedule(batch[number], due));
            await Until.PollAsync(
                () => Task.FromResult(DateTimeOffset.UtcNow >= due),
                TimeSpan.MaxValue,
                TimeSpan.FromMilliseconds(20)
            );
            return (DateTimeOffset.UtcNow - due + await batch.WatchAsync(count), null);
        });

        async Task<TimeSpan> SampleAsync()
        {
            var (sample, clock) = (new WorkBatch(rig, type), Stopwatch.StartNew());
            await PrepareAsync(count / Parts, number => schedule(sample[number], DateTimeOffset.UtcNow.AddHours(12)));
            return clock.Elapsed;
        }
    }

    private async Task<WorkBatch> BeginAsync(string grainType)
    {
        if (Array.FindAll(rig.Voters, silo => !rig[silo].IsRunning) is [_, ..] stopped)
        {
            await rig.StartAsync(stopped);
            await ConnectAsync();
        }

        return new WorkBatch(rig, grainType);
    }

    // A new client knows exactly the gateways that run.
    private async Task ConnectAsync()
    {
        await Task.WhenAll(rig.Running.Select(silo => silo.ExpectAsync("members", $"{rig.Running.Length}")));
        await rig.ConnectAsync();
    }

    private async Task<BurstResult> MeasureAsync(
        WorkBatch batch,
        int count,
        Func<Task<(TimeSpan, Arrivals?)>> burst,
        int times = 1
    )
    {
        var logs = Array.ConvertAll(rig.Running, static silo => (silo.Process, Start: silo.Process.Lines.Length));
        var (time, calls) = await burst();
        if (rig.Running is [])
        {
            await rig.StartAsync(rig.Voters);
        }

        var stored = await batch.CountStoredAsync(count, times);
        var errors = logs.SelectMany(static log => log.Process.Lines[log.Start..])
            .Where(line => line.Contains(batch.Name, StringComparison.Ordinal) && StorageErrors.Any(line.Contains));
        return new BurstResult(count, stored, time, calls, [.. errors]);
    }
}
