using Google.Protobuf;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Unique;
using Orleans.Raft.Wire;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A state with names. Each write has a number of its own.</summary>
[GenerateSerializer]
internal sealed record Member(int Write, string[] Names);

/// <summary>
/// Members compete for a few names in a unique index. Each caller keeps its activations, also after a failure, so a
/// grain often has several. Where a recovery may lose writes, each name is used only once.
/// </summary>
internal sealed class UniqueWorkload(SimCluster cluster, Load load, string round, bool isStrict) : IWorkload
{
    private const string State = "member";
    private const int Callers = 4;

    private readonly string[] _keys = Keys.OfStates(cluster, State, round, isStrict ? 6 : 40);
    private readonly string[] _names = [.. Enumerable.Range(0, 6).Select(static number => $"name{number}")];
    private readonly World _world = cluster.World;
    private readonly UniqueModel _model = new();
    private int _writes;

    public static RaftIndex<Member> ByName { get; } =
        RaftIndex.For<Member>(GrainType.Create(State), State).OnEach("by-name", static one => one.Names).Unique();

    public void Start()
    {
        for (var caller = 0; caller < Callers; caller++)
        {
            var activations = new Dictionary<string, (SimSilo, GrainState<Member>)>();
            load.Add(() => _world.Random.Percent(15) ? LookUpAsync() : ChangeAsync(activations));
        }
    }

    public async Task CheckAsync()
    {
        _model.Check();
        await AuditAsync(cluster);
    }

    public Task CheckRestoredAsync(SimCluster restored, Moment moment) => AuditAsync(restored);

    private static T Get<T>(SimSilo silo)
        where T : notnull => silo.Services.GetRequiredKeyedService<T>(SiloServices.Storage);

    private static Task WriteAsync(SimSilo silo, string key, GrainState<Member> state, CancellationToken token) =>
        Get<IGrainStorage>(silo).WriteStateAsync(State, GrainId.Create(State, key), state, token);

    private async Task ChangeAsync(Dictionary<string, (SimSilo Silo, GrainState<Member> State)> activations)
    {
        var key = _world.Random.Pick(_keys)!;
        var id = GrainId.Create(State, key);
        if (!activations.Remove(key, out var active) || !active.Silo.IsActive || _world.Random.Percent(70))
        {
            active = (await cluster.AnyAsync(), new GrainState<Member>());
            var read = active.Silo.Process.CallAsync(() =>
                Get<IGrainStorage>(active.Silo).ReadStateAsync(State, id, active.State)
            );
            if (await Outcomes.OfAsync(read) is not Outcome.Done)
            {
                return;
            }

            _model.OnRead(active.State.RecordExists && isStrict ? active.State.State!.Write : null);
        }

        var (silo, state) = active;
        var isClear = isStrict && _world.Random.Percent(20);
        var names = isClear ? [] : NextNames(state.RecordExists ? state.State!.Names : []);
        var write = _model.Begin(++_writes, key, names, _world.Now);
        state.State = new Member(write.Number, names);
        var call = silo.Process.CallAsync(() =>
            isClear
                ? Get<IGrainStorage>(silo).ClearStateAsync(State, id, state, load.NextToken())
                : WriteAsync(silo, key, state, load.NextToken())
        );
        write.End(
            await Outcomes.OfAsync(call),
            call.Exception?.InnerException is RaftDuplicateValueException,
            _world.Now
        );
        _world.Tell($"{write} on {silo.Name}", isDetail: true);
        _world.Count(write.IsDuplicate ? RarePaths.DuplicateRefused : $"names: {write.Outcome}");
        if (write.Outcome is not Outcome.Conflict)
        {
            activations[key] = active;
        }
    }

    private string[] NextNames(string[] held) =>
        !isStrict ? [$"{round}{_writes}"]
        : _world.Random.Percent(15) ? held
        : [.. Enumerable.Range(0, _world.Random.OneOf(1, 1, 1, 2)).Select(_ => _world.Random.Pick(_names)!).Distinct()];

    private async Task LookUpAsync()
    {
        var (name, began) = (_world.Random.Pick(_names)!, _world.Now);
        var call = cluster.CallAsync(silo =>
            Get<IRaftStorageCatalog>(silo).Query(ByName).Equal(name).ToIdPageAsync(10, null, load.NextToken())
        );
        if (await Outcomes.OfAsync(call) is Outcome.Done)
        {
            _model.OnLookup(name, [.. call.Result.Ids.Select(static id => $"{id.Key}")], began, _world.Now);
        }
    }

    // Each stored name is refused to a new member from the first moment on, and any other name is free.
    private async Task AuditAsync(SimCluster audited)
    {
        var stored = await audited.InsistAsync("the members can't be listed", static async silo =>
            await Get<IRaftStorageCatalog>(silo)
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Where(static one => one.StateName == State && !$"{one.GrainId.Key}".StartsWith('#'))
                .SelectMany(static one => one.GetState<Member>()!.Names)
                .ToListAsync()
        );
        if (stored.Distinct().Count() < stored.Count)
        {
            throw new ViolationException($"several members have one of the names {string.Join(", ", stored.Order())}");
        }

        foreach (var name in stored.Union(_names))
        {
            if (
                await audited.InsistAsync($"{name} can't be tried", silo => TryAsync(silo, name))
                == stored.Contains(name)
            )
            {
                throw new ViolationException(
                    $"{name} is {(stored.Contains(name) ? "given twice" : "reserved for good")}"
                );
            }
        }

        await _world.UntilAsync("the index is not unique, or keeps unused reservations", Seconds(60), () =>
            audited.InsistAsync("the index can't be read", silo => FindRestAsync(silo, stored))
        );
    }

    private static async Task<bool> TryAsync(SimSilo silo, string name)
    {
        var (state, id) = (new GrainState<Member>(), GrainId.Create(State, $"#{name}"));
        await Get<IGrainStorage>(silo).ReadStateAsync(State, id, state);
        state.State = new Member(0, [name]);
        try
        {
            await WriteAsync(silo, $"{id.Key}", state, default);
        }
        catch (RaftDuplicateValueException)
        {
            return false;
        }

        await Get<IGrainStorage>(silo).ClearStateAsync(State, id, state);
        return true;
    }

    private async Task<string?> FindRestAsync(SimSilo silo, List<string> stored)
    {
        var status = (await Get<IRaftIndexManagement>(silo).ListAsync()).Single(static one => one.Name == ByName.Name);
        var names = stored.Union(_names).ToList();
        var found = await Get<ReservationGroups>(silo)
            .SendAsync(
                UniqueRequest.Types.Kind.Find,
                Get<LocalIndexes>(silo).Find(ByName.Name, 1)!.Stored,
                names.ConvertAll(static name => new Reservation
                {
                    Value = ByteString.CopyFrom(IndexKey.Encode(ByName.Columns, [name])),
                }),
                default
            );
        return status.WhyNotUnique
            ?? names
                .Where((name, at) => !found[at].IsComplete || stored.Contains(name) != found[at].Found is not null)
                .FirstOrDefault();
    }
}
