namespace Orleans.Raft.Storage.Clustering;

/// <summary>Limits of connections in number, bytes and time.</summary>
internal static class TransportLimits
{
    /// <summary>Version of handshake and frames.</summary>
    public const int Protocol = 2;

    /// <summary>The remedy where two versions meet.</summary>
    public const string ProtocolHint =
        "This release and the first one don't run together: stop all silos, upgrade them, then start them.";

    /// <summary>Longest message before the handshake is over.</summary>
    public const int MaxHandshakeBytes = 4096;

    /// <summary>Longest message after it: a snapshot of a table of many thousand rows.</summary>
    public const int MaxFrameBytes = 32 * 1024 * 1024;

    /// <summary>Most connections in the handshake at a time; a further connection closes the oldest.</summary>
    public const int MaxPendingHandshakes = 64;

    /// <summary>Most connections in all; a further connection is closed at once.</summary>
    public const int MaxConnections = 1024;

    /// <summary>
    /// Clients are refused beyond this many connections. The rest is reserved for voters and silos, which would
    /// otherwise lose contact with the group and the table.
    /// </summary>
    public const int MaxClientConnections = MaxConnections - (2 * MaxPendingHandshakes);

    /// <summary>Most requests in progress on one connection; a further request is answered as busy.</summary>
    public const int MaxRequestsPerConnection = 32;

    /// <summary>Most frames queued on one connection; a further frame is dropped.</summary>
    public const int MaxQueuedFrames = 1024;

    /// <summary>Most bytes queued on one connection; once they are reached, further frames are dropped.</summary>
    public const long MaxQueuedBytes = 16 * 1024 * 1024;

    /// <summary>
    /// Time limit of a handshake. The listener includes TLS in it; the dialing side allows as much again for TLS.
    /// </summary>
    public static readonly TimeSpan HandshakeTime = TimeSpan.FromSeconds(5);

    /// <summary>Time limit for resolving a name. A resolver asks its next server after 5 s, and may have three.</summary>
    public static readonly TimeSpan ResolveTime = TimeSpan.FromSeconds(12);

    /// <summary>How long an address may stay silent before the name's next address is tried beside it.</summary>
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Time limit for establishing a TCP connection to one address.</summary>
    public static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(2);

    /// <summary>Time between two heartbeats of the side that dialed.</summary>
    public static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// A voter that has been silent this long is asked for the table only if no other voter is available.
    /// </summary>
    public static readonly TimeSpan HeartbeatOverdue = HeartbeatInterval * 1.25;

    /// <summary>A connection on which no whole frame has arrived for so long is closed.</summary>
    public static readonly TimeSpan SilenceTime = TimeSpan.FromSeconds(6);

    /// <summary>A write that takes longer closes the connection.</summary>
    public static readonly TimeSpan WriteTime = TimeSpan.FromSeconds(6);

    /// <summary>Wait after the first failed attempt to dial; doubles with each further failure.</summary>
    public static readonly TimeSpan FirstBackOff = TimeSpan.FromMilliseconds(50);

    /// <summary>Longest wait before dialing again.</summary>
    public static readonly TimeSpan MaxBackOff = TimeSpan.FromSeconds(1);
}
