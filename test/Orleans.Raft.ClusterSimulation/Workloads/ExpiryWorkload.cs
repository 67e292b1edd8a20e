using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Grains with expiring states activate, write and deactivate, often just as the sweeper asks for them. Whenever a replica
/// deletes such a state, the <see cref="ExpiringGrain"/> looks whether it is gone, and whether it was allowed to go.
/// </summary>
internal sealed class ExpiryWorkload(SimCluster cluster, Load load) : IWorkload
{
    private const int Grains = 16;

    private static readonly TimeSpan SweepLimit = Seconds(90);

    private readonly World _world = cluster.World;
    private readonly HashSet<ExpiringGrain> _busy = [];
    private readonly ExpiringGrain[] _grains =
    [
        .. Enumerable
            .Range(0, Grains)
            .Select(number => new ExpiringGrain(
                cluster,
                GrainId.Create(
                    number % 2 == 0 ? ExpiringGrain.ByWrite : ExpiringGrain.ByTime,
                    IdSpan.Create($"{number}")
                )
            )),
    ];

    private bool _isEnded;

    public void Start()
    {
        load.Add(() => StepAsync(_world.Random.Pick(_grains)!));
        load.Add(() => StepAsync(_world.Random.Pick(_grains)!));
        cluster.Applied += OnApplied;
        cluster.Asked += OnAsked;
    }

    public async Task CheckAsync()
    {
        _isEnded = true;
        await _world.UntilAsync("a call does not end", Seconds(300), () =>
            _busy.Count == 0 ? null : "it is a late one"
        );

        // The others stay active, and must not keep these from expiring.
        Array.ForEach([.. _grains.Where(_ => _world.Random.Percent(60))], static grain => grain.Deactivate());
        var left = _grains.ToList();
        await _world.UntilAsync("expired states are not deleted", SweepLimit, async () =>
        {
            while (left is [var first, ..] && await first.LookAsync() is false)
            {
                left.RemoveAt(0);
            }

            return left is [var waiting, ..] ? $"{waiting.Id} still has its state" : null;
        });
        cluster.Applied -= OnApplied;

        // Nothing may change while the replicas are compared.
        await cluster.InsistAsync("expiry cannot be paused", static async silo =>
        {
            await ManagementOf(silo).PauseAsync();
            return true;
        });
    }

    public async Task CheckRestoredAsync(SimCluster restored, Moment moment)
    {
        var due = await ListDueAsync(restored);
        await _world.WaitAsync(ExpiringGrain.Span + Seconds(4));
        foreach (var record in due)
        {
            var state = new GrainState<Ticket>(new Ticket());
            await restored.InsistAsync("a restored state cannot be read", async silo =>
            {
                await silo
                    .Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                    .ReadStateAsync(record.StateName, record.GrainId, state);
                return true;
            });
            if (!state.RecordExists)
            {
                throw new ViolationException($"the state of {record.GrainId} has expired after a restore");
            }
        }

        var status = await restored.InsistAsync("expiry has no status", static silo =>
            ManagementOf(silo).GetStatusAsync()
        );
        if (!status.IsPaused || status.Expiries.Sum(static one => one.Total) != due.Count)
        {
            throw new ViolationException(
                $"{due.Count} states wait after a restore, and the status is {string.Join(", ", status.Expiries)}"
            );
        }

        await restored.InsistAsync("expiry cannot be resumed", static async silo =>
        {
            await ManagementOf(silo).ResumeAsync();
            return true;
        });
        await _world.UntilAsync("expiry does not resume", SweepLimit, async () =>
            await ListDueAsync(restored) is [var first, ..] ? $"{first.GrainId} still has its state" : null
        );
        _world.Count(RarePaths.ExpiryResumed);
    }

    private static IRaftExpiryManagement ManagementOf(SimSilo silo) =>
        silo.Services.GetRequiredService<IRaftExpiryManagement>();

    private static Task<List<RaftStateRecord>> ListDueAsync(SimCluster restored) =>
        restored.InsistAsync("the states cannot be listed", static async silo =>
            await ExpiringGrain
                .CatalogOf(silo)
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Where(static one => one.StateName == ExpiringGrain.StateName)
                .Where(static one =>
                    one.GrainId.Type == ExpiringGrain.ByWrite || one.GetState<Ticket>()!.ValidUntil is not null
                )
                .ToListAsync()
        );

    private async Task StepAsync(ExpiringGrain grain)
    {
        if (_isEnded || !_busy.Add(grain))
        {
            return;
        }

        await (grain.IsActive ? Task.CompletedTask : grain.ActivateAsync(load));
        await (grain.IsActive && _world.Random.Percent(70) ? grain.WriteAsync(load) : Task.CompletedTask);
        if (_world.Random.Percent(70))
        {
            grain.Deactivate();
        }

        _busy.Remove(grain);
    }

    // A grain activates between the sweeper's question and its deletion.
    private void OnAsked(PeerRequest request)
    {
        if (request.Expiry is { GrainKeys: [var key, ..] } && _world.Random.Percent(20))
        {
            var grain = Array.Find(_grains, one => one.Id.Key.AsSpan().SequenceEqual(key.Span))!;
            _world.Outside.After(_world.Random.Between(Millis(0.1), load.CallTime), () =>
                _world.Spawn(() => StepAsync(grain))
            );
        }
    }

    private void OnApplied(SimMachine machine, StateBatch batch)
    {
        foreach (var (key, value) in batch.Rows)
        {
            if (
                value is null
                && key is [StateKeys.User, .. var row]
                && RecordRow.IsRecord(row)
                && RecordKey.TryParse(RecordRow.RecordKeyOf(row).Span, out var id, out _)
                && Array.Find(_grains, one => one.Id == id) is { } grain
            )
            {
                _world.Outside.After(TimeSpan.Zero, () => _world.Spawn(grain.LookAsync));
            }
        }
    }
}
