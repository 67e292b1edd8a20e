using Orleans.Configuration;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Transactions;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The numbers of the transactions that have changed a state, in their order.</summary>
[GenerateSerializer]
internal sealed class Trail
{
    [Id(0)]
    public List<int> Numbers { get; set; } = [];
}

/// <summary>
/// The activations of transactional states, and the grain calls between them. A state often has several activations,
/// and each call may reach any of them, late or not at all.
/// </summary>
internal sealed class SimParticipants(SimCluster cluster, Load load)
{
    public const string State = "trail";

    private readonly World _world = cluster.World;
    private readonly Dictionary<string, List<Activation>> _activations = [];
    private readonly Dictionary<(string State, Guid Transaction), int> _twins = [];

    private WaitGraph Graph => field ??= new(_world.Outside.Time);

    /// <summary>Whether calls arrive in time, at the newest activation.</summary>
    public bool IsCalm { get; set; }

    public TransactionalStateOptions Options { get; init; } =
        new()
        {
            LockTimeout = Seconds(0.5),
            LockAcquireTimeout = Seconds(1),
            PrepareTimeout = Seconds(4),
            ConfirmationRetryDelay = Seconds(1),
        };

    /// <summary>Whether each state has two lasting activations, and each transaction keeps to one of them.</summary>
    public bool HasTwins { get; init; }

    public Func<Trail, string[]>? UniqueValuesOf { get; init; }

    public static ParticipantId IdOf(string name) =>
        new(name, null!, ParticipantId.Role.Resource | ParticipantId.Role.Manager | ParticipantRoles.Current);

    /// <summary>Calls a state. False if the call or its answer was lost, or if it has failed.</summary>
    public async Task<bool> CallAsync(string name, Guid id, string what, Func<Participant<Trail>, Task> method)
    {
        await TravelAsync();
        if (Happens(2))
        {
            return false;
        }

        var target = await RouteAsync(name, id);
        var call = target.Silo.Process.CallAsync(async () =>
        {
            await (target.Loading ??= target.Participant.LoadAsync());
            await method(target.Participant);
        });
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var failure = call.Exception?.InnerException;
        _world.Tell(
            $"{name} #{target.Number} on {target.Silo.Name}, {what} {id:N}: {failure?.Message ?? "done"}",
            isDetail: true
        );
        return failure is null ? !Happens(1)
            : failure is OrleansTransactionAbortedException || Outcomes.IsExpected(failure) ? false
            : throw new ViolationException($"{what} {id:N} has thrown {failure}");
    }

    /// <summary>Calls a state, and does not wait for it.</summary>
    public void Send(ParticipantId target, Guid id, string what, Func<Participant<Trail>, Task> method) =>
        _world.Outside.After(TimeSpan.Zero, () => _world.Spawn(() => CallAsync(target.Name, id, what, method)));

    /// <summary>Reads a state's record without an activation.</summary>
    public Task<TransactionalStateRecord<Trail>> StoredAsync(string name) =>
        cluster.CallAsync(silo => RecordOf(silo, name, doWritesShow: false).LoadAsync());

    private static ParticipantRecord<Trail> RecordOf(SimSilo silo, string name, bool doWritesShow) =>
        new(
            new(GrainId.Create(State, name), State),
            silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage),
            silo.Services.GetRequiredKeyedService<GroupRouter>(SiloServices.Storage)
        )
        {
            DoWritesShow = doWritesShow,
        };

    private async Task ReportAsync(ParticipantId state, StalledLock stalled)
    {
        await TravelAsync();
        if (Happens(2))
        {
            return;
        }

        foreach (var victim in Graph.Add(state, stalled))
        {
            _world.Count("transactions: a deadlock is found");
            Send(victim.State, victim.Id, "end of the wait of", one =>
            {
                one.EndWait(victim.Id, victim.Holder);
                return Task.CompletedTask;
            });
        }
    }

    private void Report(ParticipantId state, StalledLock stalled) =>
        _world.Outside.After(TimeSpan.Zero, () => _world.Spawn(() => ReportAsync(state, stalled)));

    private Task TravelAsync() =>
        _world.WaitAsync(
            Happens(3) ? _world.Random.Between(Millis(100), Seconds(3)) : load.CallTime * _world.Random.NextDouble() / 4
        );

    private bool Happens(int percent) => !IsCalm && _world.Random.Percent(percent);

    private async Task<Activation> RouteAsync(string name, Guid id)
    {
        var all = _activations.GetValueOrDefault(name) ?? (_activations[name] = []);
        all.RemoveAll(static one => !one.Silo.IsActive || one.Loading is { IsFaulted: true });
        if (HasTwins && !IsCalm)
        {
            if (all.Count >= 2)
            {
                _twins.TryAdd((name, id), _world.Random.Next(2));
                return all[_twins[(name, id)]];
            }
        }
        else if (all is not [] && !Happens(4))
        {
            return Happens(8) ? _world.Random.Pick(all.TakeLast(3))! : all[^1];
        }

        var silo = await cluster.AnyAsync();
        var record = RecordOf(silo, name, doWritesShow: _world.Random.Percent(50));
        var peers = new Peers(this, IdOf(name), silo.Process.Time);
        var participant = new Participant<Trail>(
            IdOf(name),
            record,
            peers,
            Options,
            silo.Process.Time,
            new(peers),
            static one => new() { Numbers = [.. one.Numbers] }
        )
        {
            UniqueValuesOf = UniqueValuesOf,
        };
        all.Add(new(silo, participant, (all.LastOrDefault()?.Number ?? 0) + 1));
        return all[^1];
    }

    private Task<bool> CallFromSiloAsync(string name, Guid id, string what, Func<Participant<Trail>, Task> method) =>
        _world.Outside.CallAsync(async () =>
        {
            var isDone = false;
            await _world.WatchAsync(async () => isDone = await CallAsync(name, id, what, method));
            return isDone;
        });

    private sealed record Activation(SimSilo Silo, Participant<Trail> Participant, int Number)
    {
        public Task? Loading { get; set; }
    }

    private sealed class Peers(SimParticipants all, ParticipantId self, TimeProvider time) : ITransactionPeers, IClock
    {
        public DateTime UtcNow() => time.GetUtcNow().UtcDateTime;

        public void Vote(ParticipantId manager, Guid id, DateTime at, Refusal? refusal) =>
            all.Send(manager, id, $"vote {refusal?.Status} of {self.Name} on", one =>
            {
                one.CountVote(id, self, refusal);
                return Task.CompletedTask;
            });

        public void Enlist(ParticipantId manager, Guid id, DateTime at) =>
            all.Send(manager, id, $"{self.Name} enlists for", one =>
            {
                one.Enlist(id, at, self);
                return Task.CompletedTask;
            });

        public void CheckRead(ParticipantId reader, Guid id, DateTime at) =>
            all.Send(reader, id, "check of the read of", one => one.CheckReadAsync(id, at, self));

        public void Ask(ParticipantId manager, Guid id, DateTime at) =>
            all.Send(manager, id, $"{self.Name} asks for", one => one.AnswerAsync(id, at, self));

        public void Prepare(ParticipantId participant, Guid id, DateTime at, AccessCounter accesses) =>
            all.Send(participant, id, "reminder of", one => one.PrepareAsync(id, accesses, at, self));

        public void Cancel(ParticipantId participant, Guid id, DateTime at, TransactionalStatus status) =>
            all.Send(participant, id, "cancel", one => one.CancelAsync(id));

        public void Report(StalledLock stalled) => all.Report(self, stalled);

        public Task<bool> TryConfirmAsync(ParticipantId participant, Guid id, DateTime at) =>
            all.CallFromSiloAsync(participant.Name, id, "confirm", one => one.ConfirmAsync(id));
    }
}
