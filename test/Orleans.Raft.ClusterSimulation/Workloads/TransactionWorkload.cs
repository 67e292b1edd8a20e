using Orleans.Raft.Storage.Transactions;
using Orleans.Transactions;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Runs transactions over a few states, as Orleans' agent does. The agent may die at any point.</summary>
internal sealed class TransactionWorkload(SimCluster cluster, Load load, bool hasTwins = false) : IWorkload
{
    private readonly World _world = cluster.World;
    private readonly string[] _names = hasTwins
        ? ["a", "b", "c"]
        : Keys.OfStates(cluster, SimParticipants.State, "", cluster.World.Random.OneOf(4, 12));
    private readonly SimParticipants _states = new(cluster, load) { HasTwins = hasTwins };
    private readonly List<ModelTransaction> _history = [];
    private Dictionary<string, int[]> _final = [];

    public void Start()
    {
        for (var count = 0; count < 5; count++)
        {
            load.Add(RunSomeAsync);
        }
    }

    public async Task CheckAsync()
    {
        _final = await ReadAllAsync(_states);
        TransactionHistory.Check(_history, _final);
    }

    public async Task CheckRestoredAsync(SimCluster restored, Moment moment)
    {
        var states = await ReadAllAsync(new(restored, load));
        var committed = TransactionHistory.CheckAtomic(_history, states);
        if (
            states.Any(one => !_final[one.Key].StartsWith(one.Value))
            || _history.Exists(one =>
                one is { Outcome: Outcome.Done, Written: not [] }
                && one.Ended < moment.Earliest
                && !committed.Contains(one.Number)
            )
        )
        {
            throw new ViolationException("the restored transactions are not those of the backup's moment");
        }
    }

    private async Task<Dictionary<string, int[]>> ReadAllAsync(SimParticipants states)
    {
        states.IsCalm = true;
        var reading = default(ModelTransaction);
        await _world.UntilAsync("the transactions do not settle", Seconds(120), async () =>
        {
            reading = new(0, _world.Now, []);
            return await RunAsync(states, reading, _names) is Outcome.Done ? null : "a read of all states fails";
        });
        return reading!.Reads.ToDictionary();
    }

    public async Task RunSomeAsync()
    {
        var used = _names.OrderBy(_ => _world.Random.Next()).Take(_world.Random.OneOf(1, 2, 2, 2, 3)).ToArray();
        var isReadOnly = _world.Random.Percent(25);
        var one = new ModelTransaction(
            _history.Count + 1,
            _world.Now,
            Array.FindAll(used, _ => !isReadOnly && _world.Random.Percent(hasTwins ? 50 : 75))
        );
        _history.Add(one);
        one.Outcome = await RunAsync(
            _states,
            one,
            _world.Random.Percent(70) ? [.. used.Order(StringComparer.Ordinal)] : used
        );
        one.Ended = _world.Now;
        _world.Tell(
            $"transaction {one.Number} has changed {string.Join(' ', one.Written)}: {one.Outcome}",
            isDetail: true
        );
        _world.Count($"transactions: {one.Outcome}");
        if (one.Outcome is Outcome.Done && one.Written is not [] && one.Written.Length < used.Length)
        {
            _world.Count("transactions: one that has only read some states commits");
        }
    }

    private async Task<Outcome> RunAsync(SimParticipants states, ModelTransaction one, string[] used)
    {
        var now = DateTime.UnixEpoch + _world.Now;
        var id = one.Number == 0 ? _world.Outside.NewGuid() : new Guid(one.Number, 0, 0, new byte[8]);
        var info = new TransactionInfo(id, now, now);
        foreach (var name in used)
        {
            if (!await states.CallAsync(name, id, "access of", state => AccessAsync(state, info, one, name)))
            {
                foreach (var participant in info.Participants.Keys)
                {
                    states.Send(participant, id, "abort", state =>
                    {
                        state.Abort(id);
                        return Task.CompletedTask;
                    });
                }

                return Outcome.Failed;
            }
        }

        return one.Written is []
            ? await CommitReadOnlyAsync(states, info)
            : await CommitAsync(states, info, one.Written);
    }

    private async Task AccessAsync(Participant<Trail> state, TransactionInfo info, ModelTransaction one, string name)
    {
        if (!one.Written.Contains(name) || _world.Random.Percent(15))
        {
            one.Reads.Add((name, await state.ReadAsync(info, static trail => trail.Numbers.ToArray())));
        }

        if (one.Written.Contains(name))
        {
            await state.UpdateAsync(info, trail =>
            {
                trail.Numbers.Add(one.Number);
                return true;
            });
        }
    }

    private static async Task<Outcome> CommitReadOnlyAsync(SimParticipants states, TransactionInfo info)
    {
        var valid = 0;
        await Task.WhenAll(
            info.Participants.Select(one =>
                states.CallAsync(one.Key.Name, info.TransactionId, "commit of the reads of", async state =>
                {
                    var status = await state.CommitReadOnlyAsync(info.TransactionId, one.Value, info.TimeStamp);
                    valid += status is TransactionalStatus.Ok ? 1 : 0;
                })
            )
        );
        return valid == info.Participants.Count ? Outcome.Done : Outcome.Failed;
    }

    private static async Task<Outcome> CommitAsync(SimParticipants states, TransactionInfo info, string[] written)
    {
        var id = info.TransactionId;
        var manager = SimParticipants.IdOf(written[0]);
        foreach (var (other, accesses) in info.Participants.Where(one => one.Key.Name != manager.Name))
        {
            states.Send(other, id, "prepare", state => state.PrepareAsync(id, accesses, info.TimeStamp, manager));
        }

        var outcome = Outcome.Unknown;
        await states.CallAsync(manager.Name, id, "commit", async state =>
        {
            var status = await state.ManageAsync(
                id,
                info.Participants[manager],
                info.TimeStamp,
                [.. written.Select(SimParticipants.IdOf)],
                info.Participants.Count
            );
            outcome = status is TransactionalStatus.Ok ? Outcome.Done : Outcome.Failed;
        });
        return outcome;
    }
}
