using Orleans.Raft.Storage.Outbox;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Accounts that mint numbered coins and pay them to each other through the outbox. Purses receive nothing, and pay all
/// their coins out as they clear their state. The <see cref="Ledger"/> checks that no coin is lost or doubled.
/// </summary>
internal sealed class Bank(SimCluster cluster, Load load, string round, Ledger ledger) : IWorkload
{
    private const int Accounts = 6;
    private const int Purses = 4;

    // One account may collect all coins, and must still fit into MaxStateSize together with a payment.
    private const int MostCoinsInTinyStates = 600;

    private readonly World _world = cluster.World;
    private readonly Dictionary<string, AccountGrain> _directory = [];

    /// <summary>What the change feed has delivered, in its order. It shares the queues with the payments.</summary>
    public IEnumerable<RaftStateChange> Changes => Agents.Changes.Values;

    private QueueAgents Agents => field ??= new QueueAgents(cluster, DeliverAsync);

    public void Start()
    {
        Agents.Start();
        for (var count = 0; count < 3; count++)
        {
            load.Add(CallSomeAsync);
        }
    }

    public async Task CheckAsync() => ledger.Check(await SettleAsync(), TimeSpan.MaxValue);

    public async Task CheckRestoredAsync(SimCluster restored, Moment moment)
    {
        var own = ledger.ForRestore();
        var bank = new Bank(restored, load, round, own);
        bank.Agents.Start();
        for (var count = 0; count < Accounts; count++)
        {
            await bank.CallAsync($"{round}account-{count}", "pays", grain => grain.PayAsync(AnyAccount()));
        }

        own.Check(await bank.SettleAsync(), moment.Earliest);
    }

    /// <summary>Lets all payments arrive, and returns the stored accounts.</summary>
    public async Task<List<(string Name, Account State)>> SettleAsync()
    {
        Agents.MayRest = false;
        var quiet = 0;
        await _world.UntilAsync("payments do not arrive", Seconds(600), () =>
        {
            var obstacle = FindPending() ?? Agents.FindUndelivered();
            quiet = obstacle is null ? quiet + 1 : 0;
            return quiet >= 5 ? null : obstacle ?? "more keep coming";
        });
        Agents.Stop();
        return await cluster.InsistAsync("the accounts cannot be listed", async silo =>
            await silo
                .Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Where(one => one.StateName == SimActivation.StateName && IsOwn($"{one.GrainId.Key}"))
                .Select(static one => ($"{one.GrainId.Key}", one.GetState<Account>()!))
                .ToListAsync()
        );
    }

    private bool IsOwn(string account) =>
        account.StartsWith($"{round}account", StringComparison.Ordinal)
        || account.StartsWith($"{round}purse", StringComparison.Ordinal);

    private string AnyAccount() => $"{round}account-{_world.Random.Next(Accounts)}";

    private string? FindPending() =>
        (
            from silo in cluster.Active
            from replica in silo.Replicas
            where
                replica.Group.Name == SiloServices.Storage
                && replica.Rows?.Scan(OutboxKeys.Events.From, OutboxKeys.Events.To).Any() is true
            select $"the outbox of {replica.Group} on {silo.Name} has events"
        ).FirstOrDefault();

    // Calls often come in a burst, so that they interleave, or follow a failure at once.
    private Task CallSomeAsync()
    {
        var isPurse = _world.Random.Percent(50);
        var name = isPurse ? $"{round}purse-{_world.Random.Next(Purses)}" : AnyAccount();
        return Task.WhenAll(
            Enumerable
                .Range(0, _world.Random.OneOf(1, 1, 1, 4))
                .Select(async place =>
                {
                    await _world.WaitAsync(place * _world.Random.NextDouble() * load.CallTime);
                    await CallOnceAsync(name, mayClear: isPurse && StyleOf(name) is not OutboxStyle.ReentrantAdd);
                })
        );
    }

    // With tiny reserves, a write has room for only one payment.
    private OutboxStyle StyleOf(string name) =>
        cluster.Mix.HasTinyReserves
            ? OutboxStyle.Commit
            : (OutboxStyle)((name[^1] - '0') % (name.Contains("purse") ? 4 : 3));

    private async Task CallOnceAsync(string name, bool mayClear)
    {
        var (choice, to) = (_world.Random.Next(10), AnyAccount());
        if (choice >= 4 || (cluster.Mix.HasTinyReserves && ledger.Coins >= MostCoinsInTinyStates))
        {
            await (
                choice == 4 || (choice == 5 && !mayClear) ? CallAsync(name, "reads", static grain => grain.ReadAsync())
                : choice < 7 && mayClear ? CallAsync(name, $"pays out to {to}", grain => grain.PayOutAsync(to))
                : CallAsync(name, $"pays {to}", grain => grain.PayAsync(to))
            );
        }
        else if (
            ledger.NewCoin() is var coin
            && await CallAsync(name, $"mints coin {coin}", grain => grain.MintAsync(coin, to))
        )
        {
            ledger.OnMinted(coin);
        }
    }

    private async Task<bool> DeliverAsync(string to, long token, Payment payment)
    {
        if (!IsOwn(to))
        {
            return true;
        }

        ledger.OnQueued(to, token, payment);
        return await CallAsync(to, $"receives payment {payment.Serial}", grain =>
        {
            DeliveryContext.Set();
            return grain.ReceiveAsync(payment, token, AnyAccount());
        });
    }

    private async Task<bool> CallAsync(string name, string what, Func<AccountGrain, Task> method)
    {
        // The former activation may still be in a call, as it can when Orleans' directory changes.
        if (
            _directory.GetValueOrDefault(name)
                is not { Activation: { Silo.IsActive: true, IsDeactivated: false } } grain
            || _world.Random.Percent(2)
        )
        {
            var style = StyleOf(name);
            var activation = new SimActivation(
                await cluster.AnyAsync(),
                GrainId.Create("account", name),
                style is OutboxStyle.ReentrantCommit or OutboxStyle.ReentrantAdd
            );
            grain = _directory[name] = new AccountGrain(activation, name, style, ledger, load);
            _world.Tell($"{name} is activated on {activation.Silo.Name}", isDetail: true);
        }

        var silo = grain.Activation.Silo;
        var outcome = await Outcomes.OfAsync(
            silo.Process.CallAsync(() => grain.Activation.CallAsync(() => method(grain)))
        );
        _world.Tell($"{name} on {silo.Name} {what}: {outcome}", isDetail: true);
        _world.Count($"calls: {outcome}");
        return outcome is Outcome.Done;
    }
}
