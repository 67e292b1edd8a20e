using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace RigApplication;

/// <summary>Gives a silo's grains their state, and counts their work.</summary>
internal sealed class WorkStore(
    IConfiguration settings,
    IPersistentStateFactory states,
    [FromKeyedServices(WorkStore.Raft)] IGrainStorage storage
)
{
    public const string Raft = "raft";

    /// <summary>The setting that names the grains' storage: <see cref="Raft"/>, or one in front of it.</summary>
    public const string StorageSetting = "Work:Storage";

    private readonly PersistentStateAttribute _state = new("work", settings[StorageSetting] ?? Raft);
    private readonly ConcurrentDictionary<string, int> _written = new();

    public IPersistentState<WorkState> Open(IGrainContext grain) => states.Create<WorkState>(grain, _state);

    public void RecordWritten(string key) => _written.AddOrUpdate(key.Split('/')[0], 1, static (_, count) => count + 1);

    /// <summary>How many grains of a batch have made their first write in this process.</summary>
    public int CountWritten(string batch) => _written.GetValueOrDefault(batch);

    /// <summary>Writes new states for two seconds, without grains, and describes how long that took.</summary>
    public async Task<string> TimeWritesAsync()
    {
        var batch = $"{Guid.NewGuid():N}";
        using var end = new PeriodicTimer(TimeSpan.FromSeconds(2));
        var calls = await Arrivals.AtRateAsync(
            50,
            number =>
                storage.WriteStateAsync(
                    _state.StateName,
                    WorkBatch.IdOf(WorkGrain.Type, batch, number),
                    new GrainState<WorkState>(new() { Bytes = new byte[2000] })
                ),
            async _ => await end.WaitForNextTickAsync()
        );
        var times = calls.Ended.Select(static call => call.Duration.TotalMilliseconds).Order().ToArray();
        return $"p90 {times[times.Length * 9 / 10]:0.0} ms, most {times[^1]:0} ms, {calls.Arrived - calls.Succeeded} failed";
    }

    /// <summary>Reads the storage itself, because an activation may hold a change that it has failed to write.</summary>
    public async Task<int> CountStoredAsync(string type, string batch, int count, int times)
    {
        var stored = 0;
        await Parallel.ForAsync(0, count, WorkBatch.Gently, async (number, _) =>
        {
            var state = new GrainState<WorkState>(new());
            await storage.ReadStateAsync(_state.StateName, WorkBatch.IdOf(type, batch, number), state);
            Interlocked.Add(ref stored, state.State?.Times >= times ? 1 : 0);
        });
        return stored;
    }
}
