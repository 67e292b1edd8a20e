namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Callers that treat the records of a feature as registers. Each value is written only once, so a read tells which
/// write it has seen. A listing counts as a read of every key, also of those that it lacks.
/// </summary>
internal abstract class RegisterWorkload(SimCluster cluster, Load load, string name, string[] keys, int callers)
    : IWorkload
{
    private readonly Dictionary<string, List<RegisterOperation>> _history = keys.ToDictionary(
        static key => key,
        static _ => new List<RegisterOperation>()
    );
    private int _values;

    public IReadOnlyDictionary<string, List<RegisterOperation>> History => _history;

    protected World World { get; } = cluster.World;

    protected Random Random => World.Random;

    protected Load Load => load;

    public void Start()
    {
        for (var count = 0; count < callers; count++)
        {
            var (silo, call) = (default(SimSilo), default(Func<string, Task>));
            load.Add(async () =>
            {
                if (silo is not { IsActive: true } || Random.Percent(2))
                {
                    call = NewCaller(silo = await cluster.AnyAsync());
                }

                // Callers meet on the first keys, and the last ones stay unchanged for long.
                var key = keys[Random.Next(Random.Next(keys.Length) + 1)];
                await (cluster.Mix.Has(Work.Listings) && Random.Percent(4) ? ListAsync(silo) : call!(key));
            });
        }
    }

    public async Task CheckAsync()
    {
        await World.UntilAsync($"{name} cannot be listed", Seconds(30), async () =>
            await ListAsync(await cluster.AnyAsync())
        );
        foreach (var (key, operations) in _history)
        {
            if (Linearizability.Check(operations, Seconds(100)) is { Verdict: not HistoryVerdict.Linearizable } result)
            {
                throw new ViolationException(
                    $"the history of the {name} {key} is not linearizable: {result.Explanation}"
                );
            }
        }
    }

    public async Task CheckRestoredAsync(SimCluster restored, Moment moment) =>
        Show(await restored.InsistAsync($"the restored {name} cannot be listed", ReadAllAsync), moment);

    /// <summary>Narrows down the moment of a backup by all its records.</summary>
    protected void Show(List<(string Key, string Value)> records, Moment moment)
    {
        var values = ByKey(records);
        foreach (var (key, operations) in _history)
        {
            moment.Show(key, values.GetValueOrDefault(key), operations);
        }
    }

    /// <summary>A caller in one silo, which does something with the key that it is given.</summary>
    protected abstract Func<string, Task> NewCaller(SimSilo silo);

    /// <summary>Lists the records, in a silo.</summary>
    protected abstract Task<List<(string Key, string Value)>> ReadAllAsync(SimSilo silo);

    protected string NewValue() => $"v{++_values}";

    /// <summary>Blanks, which make some values so large that they travel in several pages.</summary>
    protected string NextPadding(int most) =>
        new(' ', cluster.Mix.Has(Work.LargeValues) && Random.Percent(15) ? Random.Next(most) : 0);

    protected RegisterOperation Begin(RegisterAction action, SimSilo silo, string? value = null) =>
        new(action, value, null, RegisterResult.Unknown, (long)World.Now.TotalMicroseconds, 0, silo.Name);

    /// <summary>Adds an operation that has ended now to the history, unless it says nothing about the register.</summary>
    protected void End(string key, RegisterOperation operation, Outcome outcome)
    {
        World.Tell(
            $"{name} {key} on {operation.Client}: {operation.Action} {operation.Value}: {outcome}",
            isDetail: true
        );
        World.Count($"calls: {outcome}");
        if (
            outcome is Outcome.Done or Outcome.Conflict
            || (outcome is Outcome.Unknown && operation.Action is not RegisterAction.Read)
        )
        {
            var result =
                outcome is Outcome.Done ? RegisterResult.Done
                : outcome is Outcome.Conflict ? RegisterResult.Refused
                : RegisterResult.Unknown;
            _history[key].Add(operation with { Result = result, Returned = (long)World.Now.TotalMicroseconds });
        }
    }

    private static Dictionary<string, string> ByKey(List<(string Key, string Value)> listed) =>
        listed.CountBy(static one => one.Key).FirstOrDefault(static one => one.Value > 1).Key is { } twice
            ? throw new ViolationException($"a listing has {twice} twice")
            : listed.ToDictionary();

    // Returns why it has failed.
    private async Task<string?> ListAsync(SimSilo silo)
    {
        var (read, listing) = (Begin(RegisterAction.Read, silo), silo.Process.CallAsync(() => ReadAllAsync(silo)));
        if (await Outcomes.OfAsync(listing) is not Outcome.Done)
        {
            return $"{listing.Exception?.InnerException?.Message}";
        }

        var values = ByKey(listing.Result);
        read = read with
        {
            Result = RegisterResult.Done,
            Returned = (long)World.Now.TotalMicroseconds,
            Client = $"listing on {silo.Name}",
        };
        foreach (var (key, operations) in _history)
        {
            operations.Add(read with { Value = values.GetValueOrDefault(key) });
        }

        return null;
    }
}
