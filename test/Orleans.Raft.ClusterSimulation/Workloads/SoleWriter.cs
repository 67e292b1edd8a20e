using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// A grain whose state has no other writer. It must never get a conflict (docs/safety/states.md#unknown-outcome),
/// which a history cannot show. In a healthy cluster its writes must succeed.
/// </summary>
internal sealed class SoleWriter(SimCluster cluster, Load load)
{
    private const string Name = "diary";

    private readonly Random _random = cluster.World.Random;
    private GrainState<Note> _state = new(new Note());
    private int _lost;
    private SimSilo? _home;

    // An ETag stands for only so many lost writes. Then another grain takes over.
    private GrainId Id => GrainId.Create(Name, $"{_lost / WritePrecondition.MaxOperations}");

    public void Start() =>
        load.Add(async () =>
        {
            var (silo, id) = (await NextSiloAsync(), Id);
            var call = silo.Process.CallAsync(() =>
                _random.Next(5) switch
                {
                    0 => StorageOf(silo).ReadStateAsync(Name, id, _state, load.NextToken()),
                    1 => StorageOf(silo).ClearStateAsync(Name, id, _state, load.NextToken()),
                    _ => StorageOf(silo).WriteStateAsync(Name, id, _state, load.NextToken()),
                }
            );
            var outcome = await Outcomes.OfAsync(call);
            if (outcome is Outcome.Conflict)
            {
                throw new ViolationException(
                    $"the only writer of a state has got a conflict: {call.Exception!.InnerException!.Message}"
                );
            }

            _lost +=
                call.Exception?.InnerException is ProcessKilledException ? WritePrecondition.MaxOperations
                : outcome is Outcome.Unknown ? 1
                : 0;
            _state = id == Id ? _state : new(new Note());
        });

    public Task CheckAsync() => cluster.InsistAsync("a state cannot be written", async silo =>
        {
            await StorageOf(silo).WriteStateAsync(Name, Id, _state);
            return true;
        });

    // The grain migrates for each call. If clears delete the record it stays, because only the same silo's later commands
    // keep a lost first write from creating it again.
    private async Task<SimSilo> NextSiloAsync()
    {
        if (!cluster.Mix.DeletesOnClear)
        {
            return await cluster.AnyAsync();
        }

        if (_home is not { IsActive: true, Process.IsAlive: true })
        {
            (_home, _lost, _state) = (
                await cluster.AnyAsync(),
                _lost + WritePrecondition.MaxOperations,
                new(new Note())
            );
        }

        return _home;
    }

    private static IGrainStorage StorageOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
}
