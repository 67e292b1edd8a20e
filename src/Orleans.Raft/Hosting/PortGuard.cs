using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Hosting;

/// <summary>
/// Ends the start of a silo at whose port another process listens. Orleans shares ports: both silos would listen, and
/// the older one would take the newer one for its successor and end. Only the port is checked, never a row or a name,
/// so that a silo that crashed comes in again at once.
/// </summary>
internal sealed partial class PortGuard(
    IServiceProvider services,
    IOptions<EndpointOptions> endpoints,
    ILocalSiloDetails local,
    TimeProvider time,
    ILogger<RaftHost> logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan BetweenTries = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan QuietWait = TimeSpan.FromSeconds(1);

    /// <summary>For how long a former process of this silo may still be ending.</summary>
    internal static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(5);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(PortGuard), SiloStages.CheckPorts, CheckAsync);

    /// <summary>False where tests connect their silos in memory; then ports are only names.</summary>
    public static bool UsesSockets(IServiceProvider services) =>
        services
            .GetKeyedServices<IConnectionListenerFactory>(KeyedService.AnyKey)
            .All(static transport => transport.GetType().Name.StartsWith("Socket", StringComparison.Ordinal));

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (!UsesSockets(services))
        {
            return;
        }

        var silo = endpoints.Value.SiloListeningEndpoint ?? local.SiloAddress.Endpoint;
        var gateway = endpoints.Value.GatewayListeningEndpoint ?? local.GatewayAddress?.Endpoint;
        if (services.GetService<VoterPort>() is { } voter && (voter.Overlaps(silo) || voter.Overlaps(gateway)))
        {
            throw new OrleansConfigurationException(
                $"RaftClusteringOptions.Voters gives this silo the port {voter.Listen!.Port}, which is its silo or "
                    + "gateway port (EndpointOptions). Clustering needs a third one."
            );
        }

        if (!await BecomesFreeAsync(silo, QuietWait, cancellationToken))
        {
            var taken =
                $"Another process listens on {silo}, this silo's port, most likely a silo with the same settings. Stop "
                + "that one first. To run both, give this silo a name (Orleans:Name) and ports "
                + "(Orleans:Endpoints:SiloPort and GatewayPort, or EndpointOptions.SiloPort) of its own, and another "
                + "RaftOptions.DataDirectory if that is set.";
            LogSiloPortTaken(taken);
            if (!await BecomesFreeAsync(silo, WaitLimit - QuietWait, cancellationToken))
            {
                throw new OrleansConfigurationException(taken);
            }
        }

        if (gateway is not null && IsTaken(gateway))
        {
            LogGatewayTaken(gateway.ToString());
        }
    }

    private async Task<bool> BecomesFreeAsync(IPEndPoint port, TimeSpan limit, CancellationToken cancellationToken) =>
        await Deadline.After(limit, time).UntilAsync(() => !IsTaken(port), BetweenTries, cancellationToken);

    // Without port sharing, binding fails where another socket listens, and succeeds where one has only listened
    // before.
    private static bool IsTaken(IPEndPoint endpoint)
    {
        using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(endpoint);
            return false;
        }
        catch (SocketException failure)
        {
            // Orleans' own listener reports any other problem with the address.
            return failure.SocketErrorCode is SocketError.AddressAlreadyInUse;
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GatewayPortTaken,
        Level = LogLevel.Warning,
        Message = "Another process listens on {Gateway}, this silo's gateway port. Clients reach one or the other: give "
            + "this silo a gateway port of its own (EndpointOptions.GatewayPort, Orleans:Endpoints:GatewayPort)."
    )]
    private partial void LogGatewayTaken(string gateway);

    [LoggerMessage(EventId = (int)RaftEvent.SiloPortTaken, Level = LogLevel.Warning, Message = "{Reason}")]
    private partial void LogSiloPortTaken(string reason);
}

/// <summary>Where the silo's clustering voter is going to listen; null in a silo that does not vote.</summary>
internal sealed record VoterPort(IPEndPoint? Listen)
{
    /// <summary>Whether the voter and another listener would need the same port of one address.</summary>
    public bool Overlaps(IPEndPoint? other) =>
        Listen is not null
        && other?.Port == Listen.Port
        && (
            Listen.Address.Equals(other.Address)
            || Listen.Address.Equals(IPAddress.Any)
            || Listen.Address.Equals(IPAddress.IPv6Any)
            || other.Address.Equals(IPAddress.Any)
        );
}

/// <summary>Adds it, once.</summary>
internal static class PortGuardExtensions
{
    /// <summary>Adds it, once.</summary>
    public static void AddPortGuard(this IServiceCollection services) =>
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, PortGuard>(static provider =>
                ActivatorUtilities.CreateInstance<PortGuard>(provider, SiloTime.Of(provider))
            )
        );
}
