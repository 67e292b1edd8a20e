using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Orleans.Raft.Hosting;

/// <summary>Refuses a silo with a port that other machines can reach, and that nothing protects.</summary>
internal sealed class OpenPortCheck(IServiceProvider services) : IConfigurationValidator
{
    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var keys = services.GetRequiredService<PortKeys>();
        if (keys.Best > Protection.Plain || keys.TrustsNetwork)
        {
            return;
        }

        var endpoints = services.GetRequiredService<IOptions<EndpointOptions>>();
        var local = services.GetRequiredService<ILocalSiloDetails>();
        var hasOrleansPorts = !keys.IsOrleansTlsCoded && PortGuard.UsesSockets(services);
        IPEndPoint?[] ports =
        [
            hasOrleansPorts ? endpoints.Value.SiloListeningEndpoint ?? local.SiloAddress.Endpoint : null,
            hasOrleansPorts && endpoints.Value.GatewayPort != 0
                ? endpoints.Value.GatewayListeningEndpoint ?? local.GatewayAddress?.Endpoint
                : null,
            keys.IsClusteringTlsCoded ? null : services.GetService<VoterPort>()?.Listen,
        ];
        if (Array.Find(ports, static port => port is not null && !IPAddress.IsLoopback(port.Address)) is { } open)
        {
            throw new OrleansConfigurationException(
                $"This silo would listen on {open} with neither a secret nor certificates, so any process that reaches "
                    + $"it could read and change all states. {PortKeys.SecretAdvice} A running cluster takes it with a "
                    + "rolling restart. If a service mesh authenticates and encrypts all connections, set "
                    + $"{TlsFiles.Section}:TrustNetwork to true instead."
            );
        }
    }
}
