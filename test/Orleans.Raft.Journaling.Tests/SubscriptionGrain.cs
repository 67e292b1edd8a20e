using Orleans.DurableJobs;

namespace Orleans.Raft.Journaling.Tests;

// The example of docs/journals.md#a-recurring-job.
public interface ISubscriptionGrain : IGrainWithStringKey
{
    Task StartAsync(DateTimeOffset firstDue);
}

[GenerateSerializer]
public sealed class Subscription
{
    [Id(0)]
    public DateTimeOffset? NextDue { get; set; }

    [Id(1)]
    public int BilledPeriods { get; set; }
}

public sealed class SubscriptionGrain(
    [PersistentState("subscription", "raft")] IPersistentState<Subscription> subscription,
    ILocalDurableJobManager jobs
) : Grain, ISubscriptionGrain, IDurableJobHandler, IDisposable
{
    // Handlers interleave with each other and with calls.
    private readonly SemaphoreSlim _turn = new(1);

    public Task StartAsync(DateTimeOffset firstDue) =>
        InTurnAsync(async () =>
        {
            subscription.State.NextDue ??= firstDue;
            await subscription.WriteStateAsync();
            await ScheduleAsync(subscription.State.BilledPeriods, subscription.State.NextDue.Value);
        });

    public Task ExecuteJobAsync(IJobRunContext context, CancellationToken cancellationToken) =>
        InTurnAsync(async () =>
        {
            if (context.Job.Name != $"bill-{subscription.State.BilledPeriods}")
            {
                return;
            }

            var next = subscription.State.NextDue!.Value.AddDays(30);
            await ScheduleAsync(subscription.State.BilledPeriods + 1, next);
            subscription.State.BilledPeriods++;
            subscription.State.NextDue = next;
            await subscription.WriteStateAsync();
        });

    public void Dispose() => _turn.Dispose();

    private async Task ScheduleAsync(int period, DateTimeOffset due)
    {
        var request = new ScheduleJobRequest
        {
            Target = this.GetGrainId(),
            JobName = $"bill-{period}",
            DueTime = due,
        };
        await jobs.ScheduleJobAsync(request, CancellationToken.None);
    }

    private async Task InTurnAsync(Func<Task> work)
    {
        await _turn.WaitAsync();
        try
        {
            await work();
        }
        finally
        {
            _turn.Release();
        }
    }
}
