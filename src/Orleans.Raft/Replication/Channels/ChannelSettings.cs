using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>This silo's identity on its channels, and the limits of a channel (docs/safety/liveness.md#channels).</summary>
internal sealed record ChannelSettings
{
    /// <summary>
    /// What every batch carries: this silo's name, address and incarnation, and the cluster's incarnation.
    /// </summary>
    public required ChannelHeader Header { get; init; }

    /// <summary>This silo's incarnation.</summary>
    public StoreIdentity Incarnation => new(Header.FromStore, Header.FromOpenCounter);

    /// <summary>
    /// How long a batch may take; afterwards it counts as lost and the session as broken. Half an election timeout. A
    /// peer that answers, but later, is given up to four times as long.
    /// </summary>
    public required TimeSpan Deadline { get; init; }

    /// <summary>One tick: the interval of handshakes to a peer that does not answer.</summary>
    public required TimeSpan BeatInterval { get; init; }

    /// <summary>
    /// Interval of empty batches on an idle channel. They are most of what an idle silo costs, and a peer's end is
    /// noticed that much later at most. A silo that stops sends one each tick: its peers wait for its phase.
    /// </summary>
    public TimeSpan IdleInterval =>
        BeatInterval * (Phase() == SiloShutdownPhase.Running ? Math.Clamp(Deadline / BeatInterval / 2, 1, 5) : 1);

    /// <summary>Ticks for which a receipt waits for a batch to ride on, unless the peer has asked for it.</summary>
    public int ReceiptTicks { get; init; } = 1;

    /// <summary>Batches on their way at once.</summary>
    public int MaxInFlight { get; init; } = 4;

    /// <summary>Bytes gathered into one batch; a single frame may be larger.</summary>
    public int MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>Largest frame that a message between silos holds.</summary>
    public int MaxFrameBytes { get; init; } = int.MaxValue;

    /// <summary>Bytes of load waiting or on their way; more is refused, except a group's first frame.</summary>
    public int WindowBytes { get; init; } = 16 << 20;

    /// <summary>Bytes of snapshot parts waiting; more is refused.</summary>
    public int PartWindowBytes { get; init; } = 4 << 20;

    /// <summary>Control frames waiting; beyond it the peer is as good as unreachable and the oldest go.</summary>
    public int MaxControlFrames { get; init; } = 1 << 16;

    /// <summary>
    /// Bytes of them. A peer that answers takes control before everything else, so it never comes to that.
    /// </summary>
    public int MaxControlBytes { get; init; } = 8 << 20;

    /// <summary>Whether anything can be sent to a silo of the name; evaluated with every tick.</summary>
    public Func<string, bool> HasAddress { get; init; } = static _ => true;

    /// <summary>The silos with which this one shares a group (<see cref="HeartbeatThrottle"/>); names may repeat.</summary>
    public Func<IEnumerable<string>> Neighbors { get; init; } = static () => [];

    /// <summary>
    /// Whether the cluster refuses an incarnation of a silo as an earlier copy of its directory, given the opening in
    /// which that directory last registered (docs/safety/history.md#openings).
    /// </summary>
    public Func<string, StoreIdentity, long?, bool> IsEarlierCopy { get; init; } = static (_, _, _) => false;

    /// <summary>How far this silo's log is durable; each batch carries it.</summary>
    public Func<LogSequences?> Log { get; init; } = static () => null;

    /// <summary>
    /// Takes the name of a silo that has seen this silo's log durable up to a sequence which this opening did not find,
    /// and that sequence. Called before the items of the same batch are delivered.
    /// </summary>
    public Action<string, long> OnShortOf { get; init; } = static (_, _) => { };

    /// <summary>How far this silo's disk and state store are behind; each batch carries it.</summary>
    public Func<SiloLoad> Load { get; init; } = static () => default;

    /// <summary>How far this silo's shutdown has come; each batch carries it.</summary>
    public Func<SiloShutdownPhase> Phase { get; init; } = static () => SiloShutdownPhase.Running;

    /// <summary>Where sizes and drops are counted.</summary>
    public RaftMetrics Metrics { get; init; } = RaftMetrics.Unobserved;
}

/// <summary>Events of a channel.</summary>
internal interface IChannelEvents
{
    /// <summary>What was on its way to this silo may be lost.</summary>
    void PeerUnreachable(string peer);

    /// <summary>A batch was not sent, or no receipt of it has come.</summary>
    void SendFailed(string peer, Exception exception);

    /// <summary>
    /// The silo has a batch of this one, in this incarnation of it: what is sent arrives from now on.
    /// </summary>
    void PeerReached(string peer, StoreIdentity incarnation);
}
