using System.ComponentModel;
using System.Net.Security;

namespace Orleans.Configuration;

/// <summary>
/// Clustering without a database: the membership table lives in a Raft group among a few silos, the voters.
/// </summary>
public sealed class RaftClusteringOptions
{
    /// <summary>Default of <see cref="HeartbeatInterval"/>.</summary>
    public static readonly TimeSpan DefaultHeartbeatInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Default of <see cref="ElectionTimeout"/>.</summary>
    public static readonly TimeSpan DefaultElectionTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Default of <see cref="OperationTimeout"/>.</summary>
    public static readonly TimeSpan DefaultOperationTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time that applies unless <see cref="EvictAfter"/> is set.</summary>
    public static readonly TimeSpan DefaultEvictAfter = TimeSpan.FromSeconds(15);

    /// <summary>The silo's stable name: the same after each restart, no other silo's.</summary>
    /// <value>Default: <see cref="SiloOptions.SiloName"/>, which a voter must then set. Clients need none.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public string? SiloName { get; set; }

    /// <summary>
    /// The silos that may vote: name → <c>host:port</c>. One to nine; <see cref="VoterCount"/> of them vote, and the
    /// others are spares, which take the votes of dead voters. The port is for clustering alone, in addition to the silo
    /// and gateway ports. The cluster's first start needs all of them, with the same list. Change the list later with a
    /// rolling restart, and keep at least one current voter in it: while <see cref="RaftOptions.Autopilot"/> is on, the
    /// votes follow once the listed silos and the voters agree. Names that differ in letter case only are the same silo,
    /// since configuration keys are case-insensitive.
    /// </summary>
    /// <value>Default: empty, which is refused.</value>
    public IDictionary<string, string> Voters { get; set; } =
        new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// How many of the <see cref="Voters"/> vote: 1, 3 or 5, and no more than are listed. At the cluster's first start,
    /// these are the first by name. Clients do not use it.
    /// </summary>
    /// <value>Default: null, which means the largest of 1, 3 and 5 that the list allows.</value>
    public int? VoterCount { get; set; }

    /// <summary>
    /// Where a voter keeps its data, in the sub-folder <c>clustering</c>: this silo's alone, and kept across restarts.
    /// </summary>
    /// <value>Default: <see cref="RaftOptions.DataDirectory"/>, where the silo's other data is.</value>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// Address (and port, if it differs) to listen on, for instance <c>0.0.0.0</c> or <c>10.0.0.5:11000</c>.
    /// </summary>
    /// <value>Default: loopback if the voter's own host in <see cref="Voters"/> is loopback; else all IPv4 addresses if
    /// that host is an IPv4 address; else all addresses of IPv4 and IPv6.</value>
    public string? BindAddress { get; set; }

    /// <summary>
    /// The secret that authenticates and encrypts the silo port, the gateway and the clustering port. A new cluster needs
    /// at least 32 random characters, as from <c>orleans-raft secret new</c>. A client can have the output of
    /// <c>orleans-raft secret client</c> instead, with which it can't act as a silo.
    /// </summary>
    /// <value>Default: empty, with which a silo that has no certificates may listen only on the loopback address.</value>
    [Redact]
    public string Secret { get; set; } = "";

    /// <summary>
    /// A second secret that a silo accepts, so that <see cref="Secret"/> can be changed by rolling restarts. A process
    /// always proves <see cref="Secret"/> when it connects.
    /// </summary>
    /// <value>Default: empty: only <see cref="Secret"/> is accepted.</value>
    [Redact]
    public string AlternateSecret { get; set; } = "";

    /// <summary>
    /// How long a silo may be silent before the others evict it and take over its grains; 3 s to 3 min. A silo that was
    /// only paused for so long exits, and must be restarted. A crashed process is evicted within seconds in any case. The
    /// option has no effect if the application sets the probes of <see cref="ClusterMembershipOptions"/> or
    /// <see cref="RaftOptions.SilentConnectionTimeout"/>. Clients do not use it.
    /// </summary>
    /// <value>Default: null, which means 15 s, and in the Development environment no limit for silos on the same
    /// machine.</value>
    public TimeSpan? EvictAfter { get; set; }

    /// <summary>
    /// Time between two heartbeats of the leading voter; at least 10 ms, at most a fifth of
    /// <see cref="ElectionTimeout"/>.
    /// </summary>
    /// <value>Default: 100 ms.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan HeartbeatInterval { get; set; } = DefaultHeartbeatInterval;

    /// <summary>
    /// Time without a leader after which a voter asks for votes; the actual wait is up to twice as long. At least five
    /// heartbeats, at most 1 min.
    /// </summary>
    /// <value>Default: 1 s.</value>
    public TimeSpan ElectionTimeout { get; set; } = DefaultElectionTimeout;

    /// <summary>
    /// How long an operation of the membership table looks for a majority before it fails; Orleans repeats it. The wait
    /// at the start has no limit. At least <see cref="ElectionTimeout"/>, at most 1 h.
    /// </summary>
    /// <value>Default: 10 s.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan OperationTimeout { get; set; } = DefaultOperationTimeout;

    /// <summary>
    /// Certificate and checks of a voter as a TLS server. They replace all checks of <see cref="RaftTlsOptions"/> on the
    /// clustering port, so prefer <see cref="RaftTlsOptions.Certificates"/>.
    /// </summary>
    /// <value>Default: null, which leaves TLS to <see cref="RaftTlsOptions"/>. Set it on all voters, and
    /// <see cref="ClientTls"/> on all silos and clients, or nowhere.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public SslServerAuthenticationOptions? ServerTls { get; set; }

    /// <summary>Certificate and checks of a silo or client that connects to voters.</summary>
    /// <value>Default: null, which leaves TLS to <see cref="RaftTlsOptions"/>.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public SslClientAuthenticationOptions? ClientTls { get; set; }
}
