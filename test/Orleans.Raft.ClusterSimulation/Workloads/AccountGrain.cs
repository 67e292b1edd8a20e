using Orleans.Streams;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>How a grain uses its outbox.</summary>
internal enum OutboxStyle
{
    Commit,
    ReentrantCommit,
    Add,

    /// <summary>Is safe only if the grain never clears its state, and each change has an event.</summary>
    ReentrantAdd,
}

/// <summary>
/// The code of an account, as a user would write it. After an error it does any of the things that the manual allows:
/// it tries again, reads the state, undoes its change, or lets the call fail.
/// </summary>
internal sealed class AccountGrain(SimActivation activation, string name, OutboxStyle style, Ledger ledger, Load load)
{
    private readonly IPersistentState<Account> _account = activation.Persistent;
    private readonly IRaftOutbox _outbox = activation.Outbox;
    private readonly World _world = activation.Silo.Machine.World;
    private readonly Random _random = activation.Silo.Process.Random;

    public SimActivation Activation => activation;

    private bool Adds => style is OutboxStyle.Add or OutboxStyle.ReentrantAdd;

    public Task ReadAsync() => _account.ReadStateAsync(load.NextToken());

    public Task MintAsync(int coin, string payee)
    {
        _account.State.Coins.Add(coin);
        return StoreAsync(
            style is OutboxStyle.ReentrantAdd ? (payee, ledger.NewPayment(name, [], hops: 0)) : null,
            isClear: false,
            undo: () => _account.State.Coins.Remove(coin)
        );
    }

    public Task PayAsync(string to)
    {
        // A read that the grain has not awaited discards the payment, so the write must fail.
        var reading = style is OutboxStyle.Add && _random.Percent(5) ? ReadAsync() : Task.CompletedTask;
        int[] coins = [.. _account.State.Coins.Take(1)];
        _account.State.Coins.RemoveRange(0, coins.Length);
        var hops = activation.Silo.Machine.Mix.HasTinyReserves ? 3 : _random.OneOf(0, 0, 2);
        return Task.WhenAll(
            StoreAsync((to, ledger.NewPayment(name, coins, hops)), isClear: false, undo: () =>
                _account.State.Coins.AddRange(coins)
            ),
            reading
        );
    }

    public Task PayOutAsync(string to) =>
        StoreAsync(
            (to, ledger.NewPayment(name, [.. _account.State.Coins], hops: 0)),
            isClear: true,
            undo: static () => { }
        );

    /// <summary>Handles a delivery. It also writes for a repeated one, since the first write may have failed.</summary>
    public Task ReceiveAsync(Payment payment, long token, string next)
    {
        var isNew = token > _account.State.LastToken;
        _account.State.LastToken = Math.Max(token, _account.State.LastToken);
        _account.State.Coins.AddRange(isNew && payment.Hops == 0 ? payment.Coins : []);
        return StoreAsync(
            isNew && payment.Hops > 0 ? (next, ledger.NewPayment(name, payment.Coins, payment.Hops - 1)) : null,
            isClear: false,
            undo: null
        );
    }

    private static IAsyncStream<Payment> StreamTo(string account) =>
        SimActivation.StreamOf<Payment>(StreamId.Create("payments", account));

    private async Task StoreAsync((string To, Payment Payment)? sent, bool isClear, Action? undo)
    {
        var storing = Adds ? AddAndStoreAsync(sent, isClear, undo) : CommitAsync(sent, isClear);
        var outcome = await Outcomes.OfAsync(storing);

        // An added event stays after a failure, and goes with a later write.
        ledger.OnEnded(
            sent?.Payment,
            Adds && outcome is not Outcome.Done ? Outcome.Unknown : outcome,
            storing.Exception?.InnerException
        );
        if (outcome is not Outcome.Done && !Adds && _random.Percent(40))
        {
            if (style is OutboxStyle.ReentrantCommit && _random.Percent(50))
            {
                // By then, other calls have stopped waiting for this one, and have read the state.
                await _world.WaitAsync(_random.Between(Seconds(1.2), Seconds(4)));
                _world.Count(RarePaths.LateUndo);
            }

            undo?.Invoke();
        }

        if (outcome is not Outcome.Done && _random.Percent(30))
        {
            await ReadAsync();
        }

        await storing;
    }

    private Task CommitAsync((string To, Payment Payment)? sent, bool isClear)
    {
        RaftOutboxEvent[] events = sent is var (to, payment) ? [RaftOutboxEvent.Create(StreamTo(to), payment)] : [];
        return isClear ? _outbox.ClearAsync(events, load.NextToken()) : _outbox.WriteAsync(events, load.NextToken());
    }

    private async Task AddAndStoreAsync((string To, Payment Payment)? sent, bool isClear, Action? undo)
    {
        // Discard would also drop the events of earlier calls, whose changes this call cannot undo.
        var mayUndo = (_outbox.Count == 0 || style is OutboxStyle.ReentrantAdd) && sent is not null;
        if (sent is var (to, payment))
        {
            _outbox.Add(StreamTo(to), payment);
        }

        if (style is OutboxStyle.ReentrantAdd && _random.Percent(50))
        {
            // It calls another grain, which may reject the payment.
            await _world.WaitAsync(_random.Between(load.CallTime / 2, Seconds(2)));
            if (_random.Percent(40))
            {
                Discard(undo!);
                throw new OperationCanceledException("The payment is called off.");
            }
        }

        Task storing;
        do
        {
            storing = isClear ? _account.ClearStateAsync(load.NextToken()) : _account.WriteStateAsync(load.NextToken());
        } while (await Outcomes.OfAsync(storing) is Outcome.Failed or Outcome.Unknown && _random.Percent(40));

        if (!storing.IsCompletedSuccessfully && mayUndo && undo is not null && _random.Percent(40))
        {
            Discard(undo);
        }

        await storing;
    }

    private void Discard(Action undo)
    {
        undo();
        _outbox.Discard();
        _world.Count(RarePaths.EventsDiscarded);
    }
}
