using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a voter needs beside the settings of its process: address, directory, and the group's times.</summary>
internal sealed record VoterSettings
{
    // A tick is half a heartbeat interval, so that election timeouts are spread in finer steps than heartbeats.
    public const int HeartbeatTicks = 2;

    /// <summary>The process that the voter runs in.</summary>
    public required ClusteringNodeSettings Process { get; init; }

    /// <summary>Address that the voter listens on; null if the list does not name it, and only the table has it.</summary>
    public required IPEndPoint? Listen { get; init; }

    /// <inheritdoc cref="RaftClusteringOptions.BindAddress"/>
    public string? BindAddress { get; init; }

    /// <summary>Returns the list of voters as of now; null for that of <see cref="Process"/>.</summary>
    public Func<VoterList>? List { get; init; }

    /// <summary>The settings of the autopilot, as of now.</summary>
    public Func<PlacementSettings> Placement { get; init; } = static () => PlacementSettings.Default;

    /// <summary>Where the voter's data is.</summary>
    public string Directory { get; init; } = "";

    /// <inheritdoc cref="RaftSiloSettings.Files"/>
    public IDataDirectory? Files { get; init; }

    /// <inheritdoc cref="SiloJoinProgress.Renewal"/>
    public string? Renewal { get; init; }

    /// <summary>The service that the data belongs to.</summary>
    public string ServiceId { get; init; } = "";

    /// <summary>TLS of incoming connections; null for none.</summary>
    public SslServerAuthenticationOptions? ServerTls { get; init; }

    /// <summary>Length of a tick.</summary>
    public TimeSpan Tick { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>Ticks without a leader after which a voter campaigns.</summary>
    public int ElectionTicks { get; init; } = 20;

    /// <summary>How long a request may take within the group.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a voter with an empty directory runs before it asks for its place.</summary>
    public TimeSpan ReplacementDelay { get; init; } = RaftOptions.DefaultReplacementDelay;

    /// <summary>Entries after which the state is saved and the log is cut.</summary>
    public int SnapshotEntries { get; init; } = 500;

    /// <summary>Entries that are kept for voters that are a little behind.</summary>
    public int TailEntries { get; init; } = 100;

    /// <summary>The settings of a silo's voter; null if the options don't list the silo, and it has no voter's data.</summary>
    /// <param name="options">Validated options.</param>
    /// <param name="process">Settings of the silo's process.</param>
    /// <param name="serviceId">The service that the data belongs to.</param>
    /// <param name="dataDirectory">Where the silo's other data is, if that is configured.</param>
    /// <param name="replacementDelay">How long a voter that lost its directory waits for its place.</param>
    public static VoterSettings? From(
        RaftClusteringOptions options,
        ClusteringNodeSettings process,
        string serviceId,
        string? dataDirectory,
        TimeSpan replacementDelay
    )
    {
        var own = ClusteringNodeSettings.OwnKey(options, process.Name);
        var directory = FolderOf(options, process.Name, dataDirectory);
        var root = options.DataDirectory ?? dataDirectory ?? "";
        if (LocalFiles.IsUrl(root) && !System.IO.Directory.Exists(root))
        {
            throw new OrleansConfigurationException(
                $"DataDirectory: {LocalFiles.DescribeUrl(root)} Name a directory on the silo's own disk."
            );
        }

        if (own is null && !HasStore(directory))
        {
            return null;
        }

        var tick = options.HeartbeatInterval / HeartbeatTicks;
        return new VoterSettings
        {
            Process = process,
            Listen = own is null ? null : Bind(options.BindAddress, options.Voters[own]),
            BindAddress = options.BindAddress,
            Directory = directory,
            ServiceId = serviceId,
            ServerTls = options.ServerTls,
            Tick = tick,
            ElectionTicks = (int)Math.Ceiling(options.ElectionTimeout / tick),
            RequestTimeout = options.OperationTimeout,
            ReplacementDelay = replacementDelay,
        };
    }

    /// <summary>Where a silo keeps its copy of the membership table.</summary>
    public static string FolderOf(RaftClusteringOptions options, string silo, string? dataDirectory) =>
        Path.Combine(options.DataDirectory ?? dataDirectory ?? Path.Combine("raft-data", silo), "clustering");

    /// <summary>Whether a directory has a store, or is being renewed. Its folder <c>log</c> may have only other files.</summary>
    public static bool HasStore(string directory) =>
        System.IO.Directory.Exists(Path.Combine(directory, "log"))
        && (File.Exists(Path.Combine(directory, "identity")) || File.Exists(Path.Combine(directory, "lock")));

    /// <summary>The list of voters as of now.</summary>
    public VoterList ReadList() => List?.Invoke() ?? VoterList.Of(Process.Voters, count: null);

    /// <summary>Starts a listener for the voter.</summary>
    /// <exception cref="InvalidOperationException">The address can't be bound.</exception>
    public void StartListening(Listener listener, IPEndPoint address)
    {
        try
        {
            listener.Start(address);
        }
        catch (SocketException failure)
        {
            throw new InvalidOperationException(
                $"Clustering voter {Process.Name} cannot listen on {address}: {failure.Message}. It needs a dedicated "
                    + "port, not the silo or gateway port; see RaftClusteringOptions.Voters and BindAddress.",
                failure
            );
        }
    }

    /// <summary>
    /// The address to listen on, for a voter whose address in the list of voters is <paramref name="own"/>.
    /// </summary>
    public static IPEndPoint Bind(string? bindAddress, string own)
    {
        VoterAddress.TryParse(own, out var host, out var port);
        if (bindAddress is not null && VoterAddress.TryParseBind(bindAddress, port, out var bind))
        {
            return bind;
        }

        if (!IPAddress.TryParse(host, out var ip))
        {
            // A name may resolve to either family, and the listener on all addresses of IPv6 takes both.
            if (host.Equals("localhost", StringComparison.OrdinalIgnoreCase))
            {
                ip = IPAddress.Loopback;
            }
            else if (Socket.OSSupportsIPv6)
            {
                ip = IPAddress.IPv6Any;
            }
            else
            {
                ip = IPAddress.Any;
            }
        }

        // There are many loopback addresses: a connection to one does not reach a listener on another.
        var any = ip.AddressFamily is AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;
        return new IPEndPoint(IPAddress.IsLoopback(ip) ? ip : any, port);
    }
}
