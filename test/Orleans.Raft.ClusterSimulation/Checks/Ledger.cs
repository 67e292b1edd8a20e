namespace Orleans.Raft.ClusterSimulation;

/// <summary>What the bank's callers were told, and what has entered the queues.</summary>
/// <param name="world">Is told of violations.</param>
/// <param name="mix">The options of the run.</param>
/// <param name="isStrict">False while a recovery may lose and repeat what was acknowledged.</param>
internal sealed class Ledger(World world, Mix mix, bool isStrict)
{
    private readonly Dictionary<int, Outcome> _outcomes = [];
    private readonly Dictionary<int, long> _tokens = [];
    private readonly Dictionary<(string To, long Token), int> _entries = [];
    private readonly Dictionary<(string From, string To), int> _lastSerials = [];
    private Dictionary<int, TimeSpan> _minted = [];
    private Ledger? _original;
    private int _serials;

    /// <summary>How many coins callers have tried to mint.</summary>
    public int Coins { get; private set; }

    /// <summary>A ledger for a restored cluster, which has the same coins and another future.</summary>
    public Ledger ForRestore() =>
        new(world, mix, isStrict)
        {
            _minted = new(_minted),
            Coins = Coins,
            _serials = _serials,
            _original = this,
        };

    public int NewCoin() => ++Coins;

    public void OnMinted(int coin) => _minted.Add(coin, world.Now);

    public Payment NewPayment(string from, int[] coins, int hops)
    {
        world.Tell($"{from} makes payment {++_serials} of the coins [{string.Join(' ', coins)}]", isDetail: true);
        return new(_serials, from, coins, hops, new byte[mix.HasTinyReserves ? 3600 : 600]);
    }

    public void OnEnded(Payment? payment, Outcome outcome, Exception? error)
    {
        if (error is RaftBusyException && error.Message.StartsWith("The outbox", StringComparison.Ordinal))
        {
            world.Count(RarePaths.OutboxFull);
        }

        if (payment is not null)
        {
            world.Tell($"payment {payment.Serial} of {payment.From}: {outcome} {error?.Message}", isDetail: true);
            _outcomes[payment.Serial] = outcome;
        }
    }

    /// <summary>An agent has read an entry of a queue, perhaps not for the first time.</summary>
    public void OnQueued(string to, long token, Payment payment)
    {
        var (serial, pair) = (payment.Serial, (payment.From, to));
        if (!_entries.TryAdd((to, token), serial))
        {
            Require(_entries[(to, token)] == serial, $"the token {token} was given to two payments");
            return;
        }

        Require(_tokens.TryAdd(serial, token), $"payment {serial} of {payment.From} has entered its queue twice");

        // Subscribers outside the cluster still have the tokens that were given out after the backup.
        if (serial > _original?._serials && !mix.Has(Fault.WrongClocks))
        {
            Require(!_original._tokens.ContainsValue(token), $"the restored cluster gives out the token {token} again");
        }

        // Two activations of a purse may both find no state, and store their payments in either order.
        Require(
            _lastSerials.GetValueOrDefault(pair) < serial || payment.From.Contains("purse"),
            $"payment {serial} of {payment.From} was overtaken by a later one"
        );
        _lastSerials[pair] = serial;
    }

    /// <summary>Checks the accounts after all payments have arrived. They must have the coins minted before a time.</summary>
    public void Check(List<(string Name, Account State)> accounts, TimeSpan mintedBefore)
    {
        foreach (var (serial, outcome) in _outcomes.Where(static one => one.Value is not Outcome.Unknown))
        {
            var isQueued = _tokens.ContainsKey(serial);
            Require(
                isQueued == (outcome is Outcome.Done),
                $"payment {serial} has ended as {outcome}, and is {(isQueued ? "" : "not ")}in its queue"
            );
        }

        var owners = accounts
            .SelectMany(static one => one.State.Coins, static (one, coin) => (one.Name, coin))
            .ToLookup(static one => one.coin, static one => one.Name);
        foreach (var doubled in owners.Where(static coin => coin.Count() > 1))
        {
            Require(false, $"money was created: coin {doubled.Key} is in {string.Join(" and in ", doubled)}");
        }

        foreach (var (coin, _) in _minted.Where(one => one.Value < mintedBefore))
        {
            Require(owners.Contains(coin), $"money was lost: no account has coin {coin}");
        }
    }

    private void Require(bool holds, string violation)
    {
        if (!holds && isStrict)
        {
            world.Fail(violation);
        }
    }
}
