using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;
using Orleans.Journaling;

namespace Journals;

public interface IBakery : IGrainWithStringKey
{
    /// <summary>Takes an order that will be ready after a time, and returns its number.</summary>
    Task<int> OrderAsync(TimeSpan bakingTime);

    /// <summary>The state of each order, by its number.</summary>
    Task<Dictionary<int, string>> GetOrdersAsync();
}

/// <summary>Keeps its orders in a durable dictionary. Each write appends only the change to the grain's journal.</summary>
public sealed class Bakery(
    [FromKeyedServices("orders")] IDurableDictionary<int, string> orders,
    ILocalDurableJobManager jobs
) : DurableGrain, IBakery, IDurableJobHandler
{
    private Task _ordering = Task.CompletedTask;

    public Task<int> OrderAsync(TimeSpan bakingTime)
    {
        var ordering = PlaceAsync(bakingTime);
        _ordering = ordering;
        return ordering;
    }

    public Task<Dictionary<int, string>> GetOrdersAsync() => Task.FromResult(new Dictionary<int, string>(orders));

    // A job runs at least once, so running it again must do no harm.
    public async Task ExecuteJobAsync(IJobRunContext context, CancellationToken attemptCancellationToken)
    {
        // Jobs interleave with calls, so this one may be due while its order is still being placed.
        await Task.WhenAny(_ordering);
        if (int.Parse(context.Job.Name) is var number && orders.ContainsKey(number))
        {
            orders[number] = "ready";
            await WriteStateAsync(attemptCancellationToken);
        }
    }

    private async Task<int> PlaceAsync(TimeSpan bakingTime)
    {
        // The job comes first. If the silo dies in between, a job finds no order, and no order waits for ever.
        var number = orders.Count + 1;
        var request = new ScheduleJobRequest
        {
            Target = this.GetGrainId(),
            JobName = $"{number}",
            DueTime = TimeProvider.System.GetUtcNow() + bakingTime,
        };
        await jobs.ScheduleJobAsync(request, CancellationToken.None);
        orders[number] = "baking";
        await WriteStateAsync();
        return number;
    }
}

/// <summary>Journals are JSON by default, and need to know the types of keys and values.</summary>
[JsonSerializable(typeof(int))]
[JsonSerializable(typeof(string))]
internal sealed partial class BakeryJson : JsonSerializerContext;
