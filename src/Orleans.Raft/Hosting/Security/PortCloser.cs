using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft;

/// <summary>
/// Raises a silo's <see cref="PortState"/> (docs/safety/history.md#closing-ports). For silos, that happens by itself, once
/// each silo has shown its protection in a handshake. The cluster can't know all its
/// clients, so for those it happens on an operator's command.
/// </summary>
internal sealed partial class PortCloser(
    PortHandshake handshake,
    ILocalSiloDetails local,
    IServiceProvider services,
    TimeProvider time,
    ILogger<PortState> logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly PortState _state = handshake.State;

    // A process keeps its keys, so it is asked once. A plain silo logs an error for each probe.
    private readonly ConcurrentDictionary<SiloAddress, ProbeResult> _found = new();
    private volatile string _obstacle = "the silos have not been asked yet";
    private bool _hasWarned;

    private PortKeys Keys => _state.Keys;

    private bool IsSettled
    {
        get
        {
            var policy = _state.Policy;
            return policy.Silos == Keys.Best && (!Keys.HasSecret || policy.Secret >= SecretUse.Silos);
        }
    }

    private ClusterMember[] Others =>
        [
            .. services
                .GetRequiredService<IClusterMembershipService>()
                .CurrentSnapshot.Members.Values.Where(one =>
                    one.Status is not SiloStatus.Dead && !one.SiloAddress.Equals(local.SiloAddress)
                ),
        ];

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle)
    {
        var work = new BackgroundWork(time);
        if (Keys.Best > Protection.Plain && PortGuard.UsesSockets(services))
        {
            work.RunFrom(lifecycle, nameof(PortCloser), ServiceLifecycleStage.Active, () =>
                RoundLoop.RunAsync(Interval, time, RunOnceAsync, OnFailure, work.Stopping)
            );
        }

        void OnFailure(Exception failure) => RoundLoop.LogFailed(logger, local.Name, "closing the ports", failure);
    }

    /// <summary>What the status shows of this silo's ports.</summary>
    public PortsReport Report() =>
        new(Keys.Best, _state.Policy, IsSettled ? null : _obstacle, _state.FindWeakClients().ToDictionary())
        {
            IsCoded = Keys.IsAllCoded || Keys is { IsOrleansTlsCoded: true, Best: Protection.Plain },
            TrustsNetwork = Keys.TrustsNetwork,
            HasWeakSecret = Keys.Weakness is not null,
        };

    /// <inheritdoc cref="IRaftManagementGrain.ClosePortsAsync"/>
    public async Task ClosePortsAsync(CancellationToken cancellationToken)
    {
        if (Keys.Best is Protection.Plain || !IsSettled)
        {
            throw new RaftException(
                Keys.Best is Protection.Plain
                    ? $"The silo {local.Name} has neither a secret nor certificates. {PortKeys.SecretAdvice}"
                    : $"The ports close to silos first, and that waits because {_obstacle}. Nothing was changed."
            );
        }

        _state.Adopt(new(Keys.Best, Keys.Best, SecretUse.All));
        var others = Keys.IsOrleansTlsCoded ? [] : Others;
        var answers = await Task.WhenAll(others.Select(one => ProbeAsync(one, cancellationToken)));
        string[] open =
        [
            .. _state.Save() ? [] : new[] { local.Name },
            .. others
                .Where((_, at) => answers[at].Peer is not { Policy.SparesClients: false })
                .Select(static one => one.Name),
        ];
        if (open is not [])
        {
            throw new OutcomeUnknownException(
                $"The ports are closed on the other silos, but {MessageText.List(open)} did not confirm it. Try again."
            );
        }
    }

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        if (IsSettled)
        {
            if (_state.Policy.SparesClients && !Keys.IsAllCoded && !_hasWarned)
            {
                _hasWarned = true;
                LogGatewayOpen(logger);
            }

            return;
        }

        var others = Others;
        if ((FindWaiting(others) ?? await AskAsync(others, stopping)) is { } obstacle)
        {
            _obstacle = obstacle;
        }
    }

    // A silo that is down may return without protection, and must not be locked out.
    private string? FindWaiting(ClusterMember[] others)
    {
        if (services.GetService<LocalRaft>() is not { } raft)
        {
            // A silo without data or voters can't tell a new cluster from an open one whose other silos are down.
            var isUninformed = _state.Policy.Silos is Protection.Unknown && services.GetService<VoterPort>() is null;
            return isUninformed ? "no silo with data has answered" : null;
        }

        // Below the floor, a silo without TLS may still run.
        if (raft.Opened.Catalog is not { IsComplete: true, Current: { FeatureLevel: >= FeatureLevels.Floor } catalog })
        {
            return "the cluster is starting";
        }

        var absent = catalog
            .Silos.Where(static one => !one.IsRetired)
            .Select(static one => one.Silo)
            .Except([local.Name, .. others.Select(static one => one.Name)]);
        return absent.FirstOrDefault() is { } silo ? $"the silo {silo} is not running" : null;
    }

    // Raises the policy to what all silos have, and returns why that is less than this silo has.
    private async Task<string?> AskAsync(ClusterMember[] others, CancellationToken stopping)
    {
        if (Keys.IsOrleansTlsCoded)
        {
            // Only the clustering port is left to secure, and the links to the voters show what those have.
            return _state.DialsWeakly ? "a voter has less protection" : Raise([]);
        }

        foreach (var gone in _found.Keys.Except(others.Select(static one => one.SiloAddress)))
        {
            _found.TryRemove(gone, out _);
        }

        await Task.WhenAll(
            others.Where(one => !_found.ContainsKey(one.SiloAddress)).Select(one => ProbeAsync(one, stopping))
        );
        var hellos = Array.ConvertAll(others, one => (one.Name, _found.GetValueOrDefault(one.SiloAddress)?.Peer));
        return Array.Find(hellos, static one => one.Peer is null).Name is { } silo
            ? $"the silo {silo} has no protection, or does not answer"
            : Raise(hellos!);
    }

    private string? Raise((string Name, PortHello Peer)[] others)
    {
        var least = others.Select(static one => one.Peer.Best).Append(Keys.Best).Min();
        var policy = _state.Policy;
        var secret = policy switch
        {
            _ when !Array.TrueForAll(others, static one => one.Peer.HasSecret) => SecretUse.Unknown,
            { Secret: SecretUse.Optional } or { Clients: Protection.Plain } => SecretUse.Silos,
            { Secret: SecretUse.Unknown } => SecretUse.All,
            _ => policy.Secret,
        };
        _state.Adopt(new(least, policy.Clients is Protection.Unknown ? least : policy.Clients, secret));
        return
            Array.Find(others, one => one.Peer.Best < Keys.Best || one.Peer.HasSecret != Keys.HasSecret).Name
                is { } silo
            ? $"the silo {silo} has less protection"
            : null;
    }

    private async Task<ProbeResult> ProbeAsync(ClusterMember silo, CancellationToken cancellationToken)
    {
        var result = await handshake.ProbeAsync(silo.SiloAddress.Endpoint, PortKind.Silo, cancellationToken);
        if (result is { IsTls: false } or { Peer: not null })
        {
            _found[silo.SiloAddress] = result;
        }

        return result;
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GatewayOpen,
        Level = LogLevel.Warning,
        Message = "Clients may still connect with less protection than the silos have. When all clients have the same, run "
            + "'orleans-raft ports close', or call IRaftClusteringManagement.ClosePortsAsync."
    )]
    private static partial void LogGatewayOpen(ILogger logger);
}

/// <summary>The protection of one silo's ports.</summary>
/// <param name="Best">The strongest that the silo has.</param>
/// <param name="Policy">The least that it accepts.</param>
/// <param name="Obstacle">Why it does not require its best of other silos yet; null if it does.</param>
/// <param name="WeakClients">The addresses of the clients that have had less, and when they were last connected.</param>
internal sealed record PortsReport(
    Protection Best,
    PortPolicy Policy,
    string? Obstacle,
    Dictionary<string, DateTimeOffset> WeakClients
)
{
    /// <summary>Whether the application's code sets the TLS options, which Orleans.Raft can't judge.</summary>
    public bool IsCoded { get; init; }

    public bool TrustsNetwork { get; init; }

    public bool HasWeakSecret { get; init; }
}
