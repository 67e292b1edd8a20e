using System.Net;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The clustering parts of one process: the links to the voters, the table's client and, in a voter, the voter itself.
/// In a silo the node runs from before the first read of the membership table until after the silo's row is dead
/// (docs/safety/voters.md#last-silo).
/// </summary>
internal sealed partial class ClusteringNode : IAsyncDisposable
{
    private const string ListHint =
        "A list of addresses in a settings file names the voters by their places: write name=host:port in each item. ";

    private static readonly TimeSpan BetweenReads = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BetweenRenewals = TimeSpan.FromSeconds(5);

    private readonly ClusteringNodeSettings _settings;
    private readonly VoterOpener? _opener;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _changing = new(1);
    private volatile TableView? _last;
    private volatile ILocalVoter? _voter;
    private volatile bool _isResuming;
    private bool _isStarted;
    private bool _isDisposed;

    /// <summary>Creates a node that does nothing yet.</summary>
    /// <param name="settings">Names, addresses and secrets.</param>
    /// <param name="opener">Opens this process's voter; null in a process that is not listed and never had a vote.</param>
    /// <param name="time">For all waits.</param>
    /// <param name="loggers">For the links' logs.</param>
    public ClusteringNode(
        ClusteringNodeSettings settings,
        VoterOpener? opener,
        TimeProvider time,
        ILoggerFactory loggers
    )
    {
        _settings = settings;
        _opener = opener;
        _logger = loggers.CreateLogger<ClusteringNode>();
        Time = time;
        Handshake = new Handshake(
            ClusterId,
            settings.Secret,
            () => _voter?.Self ?? new PeerIdentity(Name, Guid.Empty, 0, Guid.Empty),
            settings.IsSilo ? string.Join(',', settings.Voters.Keys) : ""
        )
        {
            AlternateSecret = settings.AlternateSecret,
        };

        // A client is never a voter: it needs a link also to a voter that has the client's name.
        Links = new VoterDirectory(
            settings.IsSilo ? Name : "",
            Handshake,
            settings.Voters,
            () =>
                _voter switch
                {
                    null => _last,
                    { HasLeader: true } voter => voter.Table,
                    _ => null,
                },
            settings.ClientTls,
            time,
            loggers.CreateLogger<VoterDirectory>()
        )
        {
            Network = settings.Network,
            Security = settings.Security,
        };

        // Behind Orleans' own TLS, the silo port spreads no policy. The handshakes with the voters do so instead.
        if (settings.Security?.State is { Keys.IsOrleansTlsCoded: true } ports)
        {
            ports.Raised += Links.Reconnect;
        }

        Client = new TableClient(Servers, time);
    }

    public string Name => _settings.Name;

    public string ClusterId => _settings.Cluster;

    public TimeProvider Time { get; }

    /// <summary>Proves the secret, and exchanges identities, on each new connection.</summary>
    public Handshake Handshake { get; }

    /// <summary>The connections to the voters.</summary>
    public VoterDirectory Links { get; }

    /// <summary>Reads and changes the table.</summary>
    public TableClient Client { get; }

    /// <summary>This process's voter; null before the start, and in a process that does not vote.</summary>
    public ILocalVoter? Voter => _voter;

    /// <summary>Whether the table has been read since the start of this process.</summary>
    public bool HasTable => _last is not null;

    /// <summary>The table as it was last read.</summary>
    public TableView? LastRead => _last;

    /// <summary>The table as this process's voter has applied it, or else as it was last read.</summary>
    public TableView? Table => _voter?.Table ?? _last;

    /// <summary>Where the silo keeps its replicas, and whether that belongs to a cluster; null without Raft storage.</summary>
    public SiloData? Data { get; set; }

    public bool IsStopping => _stopping.IsCancellationRequested;

    /// <summary>Whether it waits for voters that are all on this machine, where a person has to start them.</summary>
    public bool WaitsOnOneMachine =>
        Links.All.Any(static link => link.Peer is null) && _settings.Voters.Values.All(IsLoopback);

    private bool IsUnnamedBesideOneVoter =>
        _voter is null && _settings is { IsSilo: true, Name: RaftOptions.UnnamedSilo, Voters.Count: 1 };

    /// <summary>Cancels the start of the silo.</summary>
    public CancellationToken Starting { get; private set; }

    /// <summary>Opens the voter, listens, and begins to dial. Does not wait for other voters.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _changing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_isStarted)
            {
                return;
            }

            _isStarted = true;
            Starting = cancellationToken;
            if (_opener is not null && _settings.Voters.ContainsKey(Name))
            {
                await OpenVoterAsync(_opener, cancellationToken).ConfigureAwait(false);
            }

            // Connections that were made while the voter's directory was renewed have another identity.
            Links.Reconnect();
            Links.Start();
            if (_voter is { } voter)
            {
                StartVoter(voter);
            }
            else if (_opener is not null)
            {
                _isResuming = true;
                _ = KeepVoteAsync(_opener);
            }
        }
        finally
        {
            _changing.Release();
        }
    }

    /// <summary>Shortens all waits for a majority from now on, since the silo stops.</summary>
    public void BeginStop() => _stopping.Cancel();

    /// <summary>
    /// Runs an operation of the table within its timeout. If the caller cancels, the operation ends with a cancellation
    /// instead of a failure.
    /// </summary>
    /// <param name="operation">Gets a token that is cancelled when the time is over, or by the caller.</param>
    /// <param name="whenStopping">The time that the operation still gets once the silo stops; null in a client.</param>
    /// <param name="caller">The caller's own token.</param>
    public async Task<T> RunAsync<T>(
        Func<CancellationToken, Task<T>> operation,
        TimeSpan? whenStopping,
        CancellationToken caller
    )
    {
        using var deadline = new CancellationTokenSource(_settings.OperationTimeout, Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, caller);
#pragma warning disable RS0030 // This source has the node's TimeProvider.
        using var stop = whenStopping is { } left
            ? _stopping.Token.Register(() => deadline.CancelAfter(left))
            : default;
#pragma warning restore RS0030
        try
        {
            return await operation(either.Token).ConfigureAwait(false);
        }
        catch (TableUnavailableException failure) when (caller.IsCancellationRequested)
        {
            throw new OperationCanceledException(failure.Message, failure, caller);
        }
    }

    /// <summary>Keeps a table that was read, and passes its voters' addresses to the links.</summary>
    public void Learn(TableView view)
    {
        _last = view;
        Links.Learn(view.Voters.Values);
    }

    /// <summary>
    /// Whether the table has recorded the latest start of every connected voter. Until then, the rows of a voter's
    /// earlier silos may look alive.
    /// </summary>
    public bool KnowsAllStarts(TableView view) =>
        !_isResuming
        && view.Voters.Values.All(bound =>
            (
                string.Equals(bound.Name, Name, StringComparison.OrdinalIgnoreCase)
                    ? _voter?.Self
                    : Links.LinkTo(bound.Name)?.Peer
            )
                is not { } peer
            || peer.Store != bound.Store
            || peer.OpenCounter <= bound.OpenCounter
        );

    /// <summary>
    /// Why this process can't start as configured: its voter's directory has another cluster id, or a majority of the
    /// configured voters has another list of voters for the bootstrap. Null while neither is known.
    /// </summary>
    /// <param name="hasWaited">True once all voters have had time to start. No majority is needed then, only more
    /// running voters with another list than with this process's list.</param>
    public string? FindMisconfiguration(bool hasWaited)
    {
        if (_voter?.OtherCluster is { } other)
        {
            return $"Clustering voter {Name}: {other}";
        }

        var differences = Links.All.Select(static link => link.Difference).OfType<string>().ToList();
        var alike = Links.All.Count(static link => link.Peer is not null) + (_voter is null ? 0 : 1);
        return differences.Count * 2 > _settings.Voters.Count || (hasWaited && differences.Count > alike)
            ? $"{Name} can't take part when the cluster is bootstrapped: {string.Join("; ", differences)}."
            : null;
    }

    /// <summary>The voters that the process waits for, and why, as text for operators.</summary>
    public string DescribeWaiting()
    {
        string own;
        if (IsUnnamedBesideOneVoter)
        {
            own =
                $"This silo has no name, so it is not the voter {_settings.Voters.Keys.First()}. If it is meant to be, "
                + $"set SiloOptions.SiloName (Orleans:Name) to {_settings.Voters.Keys.First()}. Otherwise it waits for that voter. ";
        }
        else if (_voter is null && _settings.IsSilo)
        {
            own =
                $"{Name} is not one of the voters {string.Join(", ", _settings.Voters.Keys)}, and does not vote (a "
                + "voter's name is its SiloOptions.SiloName). "
                + (_settings.Voters.ContainsKey("0") ? ListHint : "");
        }
        else if (_voter?.Finding is { Length: > 0 } finding)
        {
            own = $"{Name}: {finding}. ";
        }
        else
        {
            own = "";
        }

        var voters = Table?.Voters.Values.ToLookup(static voter => voter.Name, StringComparer.OrdinalIgnoreCase);

        // A link remains after its voter has been replaced; such links are left out.
        var links = Links.All.Where(link => voters?.Contains(link.Name) ?? true).ToList();
        var emptied = links
            .Where(link => link.Peer is { } peer && voters?[link.Name].All(voter => voter.Store != peer.Store) is true)
            .Select(static link => link.Name)
            .Order(StringComparer.Ordinal)
            .ToList();
        if (emptied.Count > 0)
        {
            own +=
                $"These voters have lost their folder clustering: {string.Join(", ", emptied)}. If the others are "
                + "not a majority and only that folder is lost, stop all silos, empty the folder clustering of every "
                + "silo, and start the voters together. That folder holds no grain state. If their other data is lost "
                + "too, 'orleans-raft status' names the command that recovers the cluster. ";
        }

        var away = links.FindAll(static link => link.Peer is null);
        return away.Count == 0
            ? $"{own}All voters are connected; last answer: {Client.Failure}"
            : $"{own}Not connected: {string.Join(", ", away.Select(static link => $"{link.Name} ({link.Failure})"))}."
                + (
                    away.Exists(static link => link.Refusal is null && link.Rejection is null)
                        ? " Start these, or check their addresses in Voters."
                        : ""
                );
    }

    /// <summary>
    /// Address of another silo that has this silo's name and is not dead in the table; null if there is none. A voter
    /// with an empty directory must not take the vote of a running voter.
    /// </summary>
    public string? FindDuplicate() =>
        _last
            ?.Rows.Values.FirstOrDefault(row =>
                row.Status != SiloRow.Dead
                && row.Silo != _settings.OwnSilo
                && string.Equals(row.SiloName, Name, StringComparison.OrdinalIgnoreCase)
            )
            ?.Silo;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _changing.WaitAsync().ConfigureAwait(false);
        try
        {
            if (_isDisposed)
            {
                return;
            }

            _isDisposed = true;
            await _stopping.CancelAsync().ConfigureAwait(false);
            try
            {
                await StopVoterAsync().ConfigureAwait(false);
            }
            finally
            {
                // Runs even if the store can't be closed: the links would otherwise go on dialing.
                await Links.DisposeAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            _changing.Release();
        }
    }

    private static bool IsLoopback(string address) =>
        VoterAddress.TryParse(address, out var host, out _)
        && (
            IPAddress.TryParse(host, out var ip)
                ? IPAddress.IsLoopback(ip)
                : host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        );

    private async Task OpenVoterAsync(VoterOpener opener, CancellationToken cancellationToken)
    {
        _voter = await opener(this, cancellationToken).ConfigureAwait(false);
        try
        {
            // Listens only after _voter is set: the handshake answers with the voter's identity.
            _voter.Listen();
        }
        catch
        {
            await StopVoterAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Reads the table from other voters whenever this voter has no vote or knows no leader. The table has their
    /// addresses, and shows whether another silo of the same name runs.
    /// </summary>
    private async Task FollowAsync(ILocalVoter voter, Func<bool> goesOn)
    {
        while (!IsStopping && goesOn())
        {
            if (!voter.HasLeader)
            {
                await RefreshAsync(_stopping.Token).ConfigureAwait(false);
            }

            // Ends early, and without an exception, when the node stops.
            await Task.Delay(BetweenReads, Time, _stopping.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Null if the table has not answered.
    private async Task<TableView?> RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            // Uses a new client, which is not tied to a group yet: all voters may have been created anew meanwhile.
            var client = new TableClient(Servers, Time);
            var table = await client.ReadAsync(isLinearizable: true, cancellationToken).ConfigureAwait(false);
            Learn(table);
            return table;
        }
        catch (Exception failure) when (failure is TableUnavailableException or WireFormatException)
        {
            return null;
        }
    }

    private async Task StopVoterAsync()
    {
        if (_voter is { } voter)
        {
            await voter.DisposeAsync().ConfigureAwait(false);
        }

        // A failed start stops the voter here, and the host disposes the node afterwards.
        _voter = null;
    }

    // The local voter comes first: it answers without a connection. A voter that is frozen or has no power would use up
    // a whole attempt, so voters that don't answer heartbeats are asked only if there is no other. A spare only passes
    // requests on, so it comes after the voters.
    private List<ITableServer> Servers()
    {
        var servers = new List<ITableServer>();
        if (_voter is { IsSpare: false, Finding.Length: 0 } voter)
        {
            servers.Add(voter);
        }

        var table = Table;
        servers.AddRange(
            Links.All.Where(static link => link.IsHeard).OrderBy(link => table?.HasVoter(link.Name) is false)
        );
        if (servers.Count == 0)
        {
            servers.AddRange(Links.All);
        }

        if (servers.Count == 0 && _voter is { } alone)
        {
            servers.Add(alone);
        }

        return servers;
    }

    /// <summary>The data directory of a silo's replicas.</summary>
    /// <param name="Directory">Its path.</param>
    /// <param name="HasData">Whether it belongs to a cluster.</param>
    /// <param name="Serves">Whether its silo serves callers.</param>
    internal sealed record SiloData(string Directory, Func<bool> HasData, Func<bool> Serves);
}
