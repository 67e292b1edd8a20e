using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Reads, writes and clears states while they move. Callers keep their ETags through all switches. A conflict is not part
/// of the history, since after a fault the mirror may have written the same value twice.
/// </summary>
internal sealed class MovingWorkload(SimCluster cluster, Load load, string[] keys)
    : RegisterWorkload(cluster, load, "moving note", keys, callers: 4)
{
    public const string Name = "note";

    private readonly SimCluster _cluster = cluster;
    private readonly string[] _keys = keys;

    public static IGrainStorage StorageOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);

    /// <summary>Writes each key once, so that there are states which no caller uses before they are copied.</summary>
    public async Task FillAsync()
    {
        foreach (var key in _keys)
        {
            await ChangeAsync(new Copy(await _cluster.AnyAsync(), key), NewValue());
        }
    }

    /// <summary>Reads and writes the first key in one silo, as fast as that answers.</summary>
    public async Task HammerAsync(SimSilo silo, Task until)
    {
        for (var copy = new Copy(silo, _keys[0]); !until.IsCompleted; await World.WaitAsync(Millis(100)))
        {
            await ReadAsync(copy);
            await ChangeAsync(copy, NewValue());
        }
    }

    protected override Func<string, Task> NewCaller(SimSilo silo)
    {
        var copies = new Dictionary<string, Copy>();
        return async key =>
        {
            var copy = copies[key] = copies.GetValueOrDefault(key) ?? new Copy(silo, key);
            await (Random.Percent(70) ? ReadAsync(copy) : Task.CompletedTask);
            await (Random.Percent(70) ? ChangeAsync(copy, Random.Percent(30) ? null : NewValue()) : Task.CompletedTask);
        };
    }

    protected override async Task<List<(string Key, string Value)>> ReadAllAsync(SimSilo silo)
    {
        var found = new List<(string, string)>();
        foreach (var copy in _keys.Select(key => new Copy(silo, key)))
        {
            await StorageOf(silo).ReadStateAsync(Name, copy.Id, copy.State);
            found.AddRange(copy.State.RecordExists ? [(copy.Key, Filling.Check(World, copy.State.State!))] : []);
        }

        return found;
    }

    private async Task ReadAsync(Copy copy)
    {
        var read = Begin(RegisterAction.Read, copy.Silo);
        var outcome = await Outcomes.OfAsync(
            copy.Silo.Process.CallAsync(() =>
                StorageOf(copy.Silo).ReadStateAsync(Name, copy.Id, copy.State, Load.NextToken())
            )
        );
        copy.Seen =
            outcome is not Outcome.Done ? copy.Seen
            : copy.State.RecordExists ? Filling.Check(World, copy.State.State!)
            : null;
        End(copy.Key, read with { Value = copy.Seen }, outcome);
    }

    private async Task ChangeAsync(Copy copy, string? value)
    {
        var change = Begin(
            value is null ? RegisterAction.CompareAndDelete : RegisterAction.CompareAndSet,
            copy.Silo,
            value
        ) with
        {
            Expected = copy.Seen,
            OrElse = copy.Lost.Append(copy.Seen).ToHashSet(),
        };
        var note = copy.State.State = new Note { Text = value ?? "", Filling = Filling.Of(World, value) };
        var outcome = await Outcomes.OfAsync(
            copy.Silo.Process.CallAsync(() =>
            {
                SimOtherStorage.IsOfGrain.Value = true;
                var call = value is null
                    ? StorageOf(copy.Silo).ClearStateAsync(Name, copy.Id, copy.State, Load.NextToken())
                    : StorageOf(copy.Silo).WriteStateAsync(Name, copy.Id, copy.State, Load.NextToken());
                SimOtherStorage.IsOfGrain.Value = false;

                // As a reentrant grain may do.
                note.Text = "changed during the call";
                return call;
            })
        );
        End(copy.Key, change, outcome is Outcome.Conflict ? Outcome.Failed : outcome);
        if (outcome is Outcome.Done)
        {
            copy.Seen = value;
            copy.Lost.Clear();
        }
        else if (outcome is Outcome.Unknown)
        {
            copy.Lost.Add(value);
        }
    }

    /// <summary>A caller's copy of a state.</summary>
    private sealed record Copy(SimSilo Silo, string Key)
    {
        public GrainId Id => GrainId.Create(Name, Key);

        public GrainState<Note> State { get; } = new(new Note());

        public string? Seen { get; set; }

        /// <summary>What its changes of unknown outcome would leave.</summary>
        public List<string?> Lost { get; } = [];
    }
}
