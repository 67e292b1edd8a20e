using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Storage.Setup;

/// <summary>
/// Fills in what the application has left open after <c>UseRaft</c>. A silo without voters becomes its own voter on the
/// loopback address. The silo's address and ports follow from its entry in the list of voters, so silos that share a
/// machine differ in all ports, and no further setting is needed.
/// </summary>
internal sealed class SiloSetup(IServiceCollection registered, IServiceProvider services)
    : IPostConfigureOptions<RaftClusteringOptions>,
        IPostConfigureOptions<SiloOptions>,
        IPostConfigureOptions<EndpointOptions>
{
    private const int SiloPortOffset = 200;
    private const int GatewayPortOffset = 100;
    private const int NotSet = -1;

    // Decided once. A reloaded configuration that has lost its voters must not make this silo the only one.
    private bool? _isAlone;

    /// <summary>False if the application has added another clustering.</summary>
    public bool HasRaftClustering => ClusteringChoice.IsRaft<IMembershipTable>(registered);

    /// <summary>Whether the application has named neither voters nor another clustering.</summary>
    public bool IsAlone => Clustering.Voters.Count > 0 && _isAlone is true;

    public RaftClusteringOptions Clustering => services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;

    /// <summary>The silo's key in the list of voters; null if it is not listed.</summary>
    public string? OwnVoter =>
        ClusteringNodeSettings.OwnKey(
            Clustering,
            Clustering.SiloName ?? services.GetRequiredService<IOptions<SiloOptions>>().Value.SiloName
        );

    /// <summary>Applies the application's settings to some options, without the defaults that follow them.</summary>
    public TOptions Configured<TOptions>(TOptions options)
        where TOptions : class
    {
        foreach (var step in services.GetServices<IConfigureOptions<TOptions>>())
        {
            step.Configure(options);
        }

        return options;
    }

    /// <inheritdoc/>
    public void PostConfigure(string? name, RaftClusteringOptions options)
    {
        _isAlone ??= options.Voters.Count == 0 && HasRaftClustering;
        if (_isAlone is true && options.Voters.Count == 0)
        {
            var silo = options.SiloName ?? Configured(new SiloOptions()).SiloName;
            var port = Configured(new EndpointOptions()).SiloPort + SiloPortOffset;
            options.Voters[string.IsNullOrEmpty(silo) ? RaftOptions.UnnamedSilo : silo] = $"127.0.0.1:{port}";
        }
    }

    /// <summary>A silo in memory would keep Orleans' random name, and so not be its own voter.</summary>
    public void PostConfigure(string? name, SiloOptions options)
    {
        if (IsAlone && SingleSiloNameConfigurator.IsRandom(options.SiloName))
        {
            options.SiloName = Configured(new SiloOptions()).SiloName ?? RaftOptions.UnnamedSilo;
        }
    }

    /// <inheritdoc/>
    public void PostConfigure(string? name, EndpointOptions options)
    {
        if (!HasRaftClustering)
        {
            return;
        }

        // An address that can't be read is refused by the validator of the voters.
        var voters = Clustering.Voters;
        var isListed = VoterAddress.TryParse(OwnVoter is { } own ? voters[own] : null, out var host, out var ownPort);
        var port = isListed ? ownPort : RaftSetup.VoterPort;
        var configured = Configured(new EndpointOptions { SiloPort = NotSet, GatewayPort = NotSet });
        if (port > SiloPortOffset)
        {
            if (configured.SiloPort == NotSet)
            {
                options.SiloPort = port - SiloPortOffset;
            }

            if (configured.GatewayPort == NotSet)
            {
                options.GatewayPort = port - GatewayPortOffset;
            }
        }

        if (options.AdvertisedIPAddress is null && OwnAddress.Find(host, voters.Values) is { } address)
        {
            Advertise(options, address);
        }
    }

    private static void Advertise(EndpointOptions options, IPAddress address)
    {
        options.AdvertisedIPAddress = address;

        // The ports are forwarded to this machine, as from the host of a container.
        if (!OwnAddress.IsOfThisMachine(address))
        {
            var all = OwnAddress.AllLike(address);
            options.SiloListeningEndpoint ??= new IPEndPoint(all, options.SiloPort);
            options.GatewayListeningEndpoint ??=
                options.GatewayPort == 0 ? null : new IPEndPoint(all, options.GatewayPort);
        }
    }
}
