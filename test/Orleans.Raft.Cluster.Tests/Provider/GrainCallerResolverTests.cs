using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>What a silo knows of the work that makes a request, in each way in which Orleans runs a grain.</summary>
[Trait("Pace", "Light")]
public sealed class GrainCallerResolverTests
{
    [Fact]
    public async Task Calls_of_the_application_have_their_own_time_and_all_other_work_is_unrepeated()
    {
        var seen = new ConcurrentDictionary<string, Caller>();
        await using var silos = new SiloSet(1, (orleans, _) =>
            orleans
                .AddRaft(SiloSet.InMemory(1))
                .UseInMemoryReminderService()
                .Configure<ReminderOptions>(static reminders =>
                    reminders.MinimumReminderPeriod = TimeSpan.FromSeconds(1)
                )
                .Services.AddSingleton(seen)
        );
        await silos.StartAsync(0);
        Assert.Empty(GrainCallerResolver.FindDifferences(silos[0]));
        var admission = silos[0].GetRequiredService<LocalRaft>().Opened.Admission;
        Assert.Equal(default, admission.FindCaller());

        var grain = silos[0].GetRequiredService<IGrainFactory>().GetGrain<ICalledGrain>(0);
        await grain.CallAsync();
        await grain.NotifyAsync();
        await Until.TrueAsync(() => seen.ContainsKey("tick") && seen.ContainsKey("deactivation"));
        Assert.Equal(TimeSpan.MaxValue, seen["one-way"].TimeLeft);
        Assert.InRange(seen["call"].TimeLeft!.Value.TotalMinutes, 5, 10);
        Assert.Equal(
            ["deactivation", "tick", "timer"],
            seen.Where(static one => one.Value.IsUnrepeated).Select(static one => one.Key).Order(StringComparer.Ordinal)
        );

        await silos.StopAsync(0);
        Assert.Equal(Caller.Unrepeated, admission.FindCaller());
    }
}

internal interface ICalledGrain : IGrainWithIntegerKey
{
    [ResponseTimeout("00:10:00")]
    Task CallAsync();

    [OneWay]
    Task NotifyAsync();
}

internal sealed class CalledGrain(LocalRaft raft, ConcurrentDictionary<string, Caller> seen)
    : Grain,
        ICalledGrain,
        IRemindable
{
    // The call that has caused the activation may reach its queue a moment later.
    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        seen.IsEmpty
            ? Until.TrueAsync(() => GrainCallerResolver.Of(GrainContext).TimeLeft > TimeSpan.FromMinutes(5))
            : Task.CompletedTask;

    public Task CallAsync() => NoteAsync("call");

    public Task NotifyAsync()
    {
        this.RegisterGrainTimer(OnTimerAsync, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        return NoteAsync("one-way");
    }

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        DeactivateOnIdle();
        return NoteAsync("tick");
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        NoteAsync("deactivation");

    private async Task OnTimerAsync()
    {
        await NoteAsync("timer");
        await this.RegisterOrUpdateReminder("soon", TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
    }

    private async Task NoteAsync(string work)
    {
        await Task.Yield();
        seen.TryAdd(work, raft.Opened.Admission.FindCaller());
    }
}
