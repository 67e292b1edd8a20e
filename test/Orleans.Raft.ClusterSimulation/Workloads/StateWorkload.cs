using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

[GenerateSerializer]
internal sealed class Note
{
    [Id(0)]
    public string Text { get; set; } = "";

    [Id(1)]
    public byte[]? Filling { get; set; }
}

/// <summary>Reads, writes and clears grain states. Several callers have the same state, like duplicate activations.</summary>
internal sealed class StateWorkload(SimCluster cluster, Load load, string round, bool isStrict)
    : RegisterWorkload(cluster, load, $"{round}note", Keys.OfStates(cluster, Name, round, count: 24), callers: 4)
{
    private readonly Dictionary<(string Key, string Version), string> _versions = [];

    /// <summary>The grain type of its states in this run, and their name.</summary>
    public static string Name { get; set; } = "note";

    /// <summary>Is told of each read and change.</summary>
    public required ServiceMonitor Service { get; init; }

    /// <summary>The value of a record from a backup's file.</summary>
    public static string ValueOf(RaftStateRecord note) =>
        SiloServices.Serializer.Deserialize<Note>(note.Payload)!.Text.TrimEnd();

    public void CheckBackup(List<RaftStateRecord> notes, Moment moment) =>
        Show(notes.ConvertAll(static one => ($"{one.GrainId.Key}", ValueOf(one))), moment);

    protected override Func<string, Task> NewCaller(SimSilo silo)
    {
        var copies = new Dictionary<string, Copy>();
        return async key =>
        {
            // Some write without having read, and all go on after an error with the ETag that it has left.
            var copy = copies[key] = copies.GetValueOrDefault(key) ?? new Copy(silo, key);
            if (Random.Percent(70))
            {
                await ReadAsync(copy);
            }

            for (var (attempts, isClear) = (Random.Next(4), Random.Percent(20)); attempts > 0; attempts--)
            {
                attempts = await ChangeAsync(copy, isClear ? null : NewValue()) is Outcome.Done or Outcome.Conflict
                    ? 0
                    : attempts;
            }
        };
    }

    protected override async Task<List<(string Key, string Value)>> ReadAllAsync(SimSilo silo)
    {
        var catalog = silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
        var records = Random.Percent(50)
            ? catalog.ReadAllAsync(RaftReadOptions.Linearizable, Load.NextToken())
            : catalog.ExportAsync(null, Load.NextToken());
        return await records
            .Where(static one => one.StateName == Name)
            .Select(one => ($"{one.GrainId.Key}", Filling.Check(World, one.GetState<Note>()!)))
            .ToListAsync();
    }

    private async Task ReadAsync(Copy copy)
    {
        var read = Begin(RegisterAction.Read, copy.Silo);
        var outcome = await CallAsync(copy, () =>
            copy.Storage.ReadStateAsync(Name, copy.Id, copy.State, Load.NextToken())
        );
        if (outcome is Outcome.Done)
        {
            Learn(copy, copy.State.RecordExists ? Filling.Check(World, copy.State.State!) : null);
        }

        End(copy.Key, read with { Value = copy.Seen }, outcome);
    }

    private async Task<Outcome> ChangeAsync(Copy copy, string? value)
    {
        var change = Begin(
            value is null ? RegisterAction.CompareAndDelete : RegisterAction.CompareAndSet,
            copy.Silo,
            value
        ) with
        {
            Expected = copy.Seen,
        };
        copy.State.State = new Note { Text = value + NextPadding(200_000), Filling = Filling.Of(World, value) };
        var outcome = await CallAsync(copy, () =>
            value is null
                ? copy.Storage.ClearStateAsync(Name, copy.Id, copy.State, Load.NextToken())
                : copy.Storage.WriteStateAsync(Name, copy.Id, copy.State, Load.NextToken())
        );

        // A change may also follow the caller's own lost ones. A conflict proves only that the value it saw is gone.
        End(
            copy.Key,
            outcome is Outcome.Conflict ? change : change with { OrElse = copy.Lost.Append(copy.Seen).ToHashSet() },
            outcome
        );
        if (outcome is Outcome.Done)
        {
            Learn(copy, value);
        }
        else if (outcome is Outcome.Unknown)
        {
            copy.Lost.Add(value);
        }

        return outcome;
    }

    private async Task<Outcome> CallAsync(Copy copy, Func<Task> code)
    {
        var (began, call) = (World.Now, copy.Silo.Process.CallAsync(code));
        var outcome = await Outcomes.OfAsync(call);
        Service.OnEnded(copy.Key, copy.Silo, began, call);
        return outcome;
    }

    private void Learn(Copy copy, string? value)
    {
        var parts = (copy.State.ETag ?? "").Split('?', '!', '+');
        copy.Seen = value;
        copy.Lost.RemoveAll(_ => parts is [_] or [_, "none"]);

        // A recovery may give the ETag of a lost write to another one.
        if (
            isStrict
            && value is not null
            && !_versions.TryAdd((copy.Key, parts[0]), value)
            && _versions[(copy.Key, parts[0])] is var former
            && former != value
        )
        {
            World.Fail($"{copy.Key} has had the ETag {parts[0]} for {former} and for {value}");
        }
    }

    /// <summary>A caller's copy of a state.</summary>
    private sealed record Copy(SimSilo Silo, string Key)
    {
        public GrainId Id => GrainId.Create(Name, Key);

        public IGrainStorage Storage => Silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);

        public GrainState<Note> State { get; } = new(new Note());

        public string? Seen { get; set; }

        /// <summary>What its changes of unknown outcome would leave.</summary>
        public List<string?> Lost { get; } = [];
    }
}
