using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Voters of one cluster in this process, over real connections, without silos around them.</summary>
internal sealed class VoterCluster : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, ClusteringNode> _nodes = new();
    private readonly Dictionary<string, string> _voters;

    public VoterCluster(int voters) =>
        _voters = Enumerable.Range(1, voters).ToDictionary(static i => $"s{i}", static _ => $"127.0.0.1:{FreePort()}");

    public LogLines Log { get; } = new() { Copy = new HostLog("the voters", isSilo: true) };

    public KeptStores Stores { get; } = new();

    /// <summary>If set, each voter keeps its data in a folder of this directory instead of in memory.</summary>
    public string? Disks { get; init; }

    public string ClusterId { get; set; } = "test";

    public string Secret { get; set; } = "secret";

    /// <summary>TLS of all nodes that start from now on.</summary>
    public SslServerAuthenticationOptions? ServerTls { get; set; }

    public SslClientAuthenticationOptions? ClientTls { get; set; }

    /// <summary>Time between ticks of all nodes that start from now on.</summary>
    public TimeSpan Tick { get; set; } = TimeSpan.FromMilliseconds(50);

    public int ElectionTicks { get; set; } = 20;

    /// <summary>Address of the silo around each node that starts from now on.</summary>
    public string OwnSilo { get; set; } = "";

    /// <summary>Of all nodes that start from now on; by default longer than any test.</summary>
    public TimeSpan ReplacementDelay { get; set; } = TimeSpan.FromHours(1);

    /// <summary>Of all nodes, at once. By default nothing settles or dies within a test.</summary>
    public PlacementSettings Placement { get; set; } = new() { SettleTime = TimeSpan.FromHours(1) };

    /// <summary>Of all nodes that start from now on.</summary>
    public int? VoterCount { get; set; }

    public TimeProvider Time { get; set; } = TimeProvider.System;

    public IEnumerable<string> Names => _voters.Keys.Order();

    public ClusteringNode this[string name] => _nodes[name];

    public ClusteringNode Leader => _nodes.Values.First(static node => node.Voter is Voter { IsLeader: true });

    /// <summary>A port that is free and was given to nobody before.</summary>
    public static int FreePort() => LoopbackPorts.Take(1)[0];

    public ClusteringNodeSettings Settings(string name, IReadOnlyDictionary<string, string>? voters = null) =>
        new()
        {
            Name = name,
            Cluster = ClusterId,
            OwnSilo = OwnSilo,
            Voters = ClusteringNodeSettings.Sorted(voters ?? _voters),
            IsSilo = name.StartsWith('s'),
            Secret = Secret,
            OperationTimeout = TimeSpan.FromSeconds(30),
            ClientTls = ClientTls,
        };

    /// <summary>A node that may vote if its name is a voter's, not started.</summary>
    public ClusteringNode NewNode(string name, IReadOnlyDictionary<string, string>? voters = null)
    {
        var settings = Settings(name, voters);
        var (list, isListed) = (VoterList.Of(settings.Voters, VoterCount), settings.Voters.ContainsKey(name));
        var voter = _voters.TryGetValue(name, out var address)
            ? new VoterSettings
            {
                Process = settings,
                Listen = isListed ? IPEndPoint.Parse(address) : null,
                List = () => list,
                Placement = () => Placement,
                ServerTls = ServerTls,
                Tick = Tick,
                ElectionTicks = ElectionTicks,
                ReplacementDelay = ReplacementDelay,
                SnapshotEntries = 40,
                TailEntries = 10,
            }
            : null;
        if (voter is not null && Disks is not null)
        {
            var engine = new Storage.Engine.StorageEngine(new());
            voter = voter with { Directory = Path.Combine(Disks, name), ServiceId = "service" };
            return new ClusteringNode(settings, Voter.Opener(voter, engine, engine, Log), Time, Log);
        }

        return new ClusteringNode(settings, Voter.Opener(voter, Stores, Stores, Log), Time, Log);
    }

    public async Task<ClusteringNode> StartAsync(string name, IReadOnlyDictionary<string, string>? voters = null)
    {
        var node = NewNode(name, voters);
        Assert.True(_nodes.TryAdd(name, node), $"{name} runs already");
        await node.StartAsync(CancellationToken.None);
        return node;
    }

    public Task StartAllAsync() => Task.WhenAll(Names.Select(name => StartAsync(name)));

    public async Task StopAsync(string name)
    {
        Assert.True(_nodes.TryRemove(name, out var node));
        await node.DisposeAsync().AsTask().WaitAsync(Until.Limit);
    }

    /// <summary>A node that does not vote.</summary>
    public async Task<ClusteringNode> ClientAsync(
        string name = "client",
        IReadOnlyDictionary<string, string>? voters = null
    ) => await StartAsync(name, voters);

    /// <summary>One more that can be a voter.</summary>
    public void Add(string name) => _voters.Add(name, $"127.0.0.1:{FreePort()}");

    /// <summary>The address moves: all nodes that start from now on find it there.</summary>
    public void Move(string name) => _voters[name] = $"127.0.0.1:{FreePort()}";

    public string AddressOf(string name) => _voters[name];

    /// <summary>The address of a voter, or one where nobody is.</summary>
    public string AddressOrNowhere(string name) => _voters.GetValueOrDefault(name, "127.0.0.1:9");

    public int PortOf(string name) => IPEndPoint.Parse(_voters[name]).Port;

    /// <summary>
    /// Waits for something in the table as a voter has applied it. While the voter is not born it has none, and it may
    /// be behind the others.
    /// </summary>
    public Task SeesAsync(string voter, Func<TableView, bool> condition, string what) =>
        Until.TrueAsync(() => this[voter].Voter!.Table is { } view && condition(view), what);

    /// <summary>Waits until voters have applied so many rows: a client's read is answered by any one alone.</summary>
    public Task HaveRowsAsync(int rows, params IEnumerable<string> voters) =>
        Task.WhenAll(
            voters.Select(voter => SeesAsync(voter, view => view.Rows.Count == rows, $"{voter} has {rows} rows"))
        );

    public RaftMembershipTable Table(
        string node,
        string ownSilo = "",
        Orleans.Configuration.ClusterMembershipOptions? membership = null
    ) =>
        new(
            this[node],
            ownSilo,
            membership ?? new(),
            new Microsoft.Extensions.Logging.Logger<RaftMembershipTable>(Log)
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var name in _nodes.Keys)
        {
            await StopAsync(name);
        }

        Log.Dispose();
    }
}
