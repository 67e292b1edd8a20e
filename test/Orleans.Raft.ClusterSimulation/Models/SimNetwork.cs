namespace Orleans.Raft.ClusterSimulation;

/// <summary>The network between the silos. Each message has a delay of its own, so messages overtake each other.</summary>
internal sealed class SimNetwork(World world, Mix mix)
{
    private readonly Dictionary<(SimSilo From, SimSilo To), TimeSpan> _busyUntil = [];

    /// <summary>Each tells whether the way from one machine to another is cut.</summary>
    public List<Func<SimMachine, SimMachine, bool>> Cuts { get; } = [];

    /// <summary>Tells whether a way loses a fifth of its packets. As with TCP, they are sent again, and later ones wait.</summary>
    public Func<SimMachine, SimMachine, bool>? LosesPackets { get; set; }

    /// <summary>Replicas that hear their leaders, and get no entries. A silo whose catalog lags can't fetch it either.</summary>
    public HashSet<(SimMachine Machine, RaftGroupId Group)> Lagging { get; } = [];

    /// <summary>Silos whose batches are lost, while their requests and answers arrive.</summary>
    public HashSet<SimMachine> WithoutBatches { get; } = [];

    /// <summary>Silos that get no batches, while requests and answers reach them.</summary>
    public HashSet<SimMachine> Deaf { get; } = [];

    /// <summary>Silos that don't know the request for their clock, as in release 0.2.0.</summary>
    public HashSet<SimMachine> WithoutClock { get; } = [];

    /// <summary>Silos whose messages stay in the network, until a scenario runs the actions that deliver them.</summary>
    public Dictionary<SimMachine, List<Action>> Withheld { get; } = [];

    /// <summary>Null unless a scenario measures it.</summary>
    public Traffic? Traffic { get; set; }

    /// <summary>If set, each link has exactly this round trip, and carries one message after the other.</summary>
    public TimeSpan? RoundTrip { get; set; }

    public int LossPercent { get; set; }

    public int RepeatPercent { get; set; }

    /// <summary>The share of messages that take up to seconds.</summary>
    public int DelayPercent { get; set; }

    public bool IsCut(SimMachine from, SimMachine to) => Cuts.Count > 0 && Cuts.Exists(cut => cut(from, to));

    public TimeSpan NextLatency() =>
        RoundTrip is { } roundTrip ? roundTrip / 2
        : world.Random.Percent(DelayPercent) ? world.Random.Between(Millis(20), Seconds(5))
        : world.Random.Between(mix.NetworkLatency, 2 * mix.NetworkLatency);

    /// <summary>Runs <paramref name="arrive"/> in the receiver, unless the message is lost.</summary>
    public void Send(SimSilo from, SimSilo to, byte[] bytes, bool mayRepeat, Action arrive)
    {
        world.Mix(bytes);
        if (world.ShowsEvents)
        {
            world.Print($"to {to.Name}: {Convert.ToHexString(bytes.AsSpan(0, Math.Min(bytes.Length, 4096)))}");
        }

        if (IsCut(from.Machine, to.Machine) || world.Random.Percent(LossPercent))
        {
            return;
        }

        if (Withheld.TryGetValue(from.Machine, out var withheld))
        {
            withheld.Add(() => to.Process.After(TimeSpan.Zero, arrive));
            return;
        }

        // A gigabit per second.
        var sending = new TimeSpan(bytes.Length / 12);
        var isLossy = LosesPackets?.Invoke(from.Machine, to.Machine) is true;
        if (isLossy && _busyUntil.GetValueOrDefault((from, to)) <= world.Now)
        {
            for (var timeout = Millis(200); timeout < Seconds(2) && world.Random.Percent(20); timeout *= 2)
            {
                sending += timeout;
            }
        }

        if (RoundTrip is not null || isLossy)
        {
            sending += new TimeSpan(Math.Max(0, (_busyUntil.GetValueOrDefault((from, to)) - world.Now).Ticks));
            _busyUntil[(from, to)] = world.Now + sending;
        }

        to.Process.After(NextLatency() + sending, arrive);
        if (mayRepeat && world.Random.Percent(RepeatPercent))
        {
            to.Process.After(world.Random.Between(mix.NetworkLatency, Seconds(2)), arrive);
        }
    }
}
