using System.Globalization;
using Aspire.Hosting.ApplicationModel;

namespace Aspire.Hosting;

/// <summary>Adds clusters of Orleans.Raft silos to an app host, and connects clients to them.</summary>
/// <remarks>
/// Each silo is a resource of its own, because its data belongs to its name, and Aspire's replicas have no stable names.
/// Silos and clients get all they need as environment variables. The launch profile is not used, because its ports
/// would be the same for all silos.
/// </remarks>
public static class RaftAspireExtensions
{
    private const int MaxSilos = 9;
    private const int PortsPerSilo = 4;
    private const string Loopback = "127.0.0.1";

    private enum Port
    {
        Silo,
        Gateway,
        Voter,
        Console,
    }

    /// <summary>
    /// Runs a project as the silos <c>s1</c>, <c>s2</c> and so on of a cluster with Raft clustering. Their resources are
    /// called <c>NAME-s1</c> and so on, and their data is in <c>raft-data/NAME</c> beside the app host's project.
    /// Where Aspire randomizes ports, as in tests, they get free ports and a temporary directory instead.
    /// </summary>
    /// <typeparam name="TProject">A project that calls <c>UseOrleans</c>, and does not choose a clustering in code.</typeparam>
    /// <param name="builder">The app host.</param>
    /// <param name="name">The cluster's name. It identifies the data, so it must not change.</param>
    /// <param name="silos">How many silos run, 1 to 9. Delete the data when you lower this.</param>
    /// <param name="healthPath">The path at which a silo's HTTP endpoint says that it is ready, such as <c>/ready</c>. With
    /// null, the silos count as healthy as soon as they run.</param>
    /// <param name="firstPort">Each silo takes four loopback ports from this one on: for silos, for clients, for its voter
    /// and for the console. A second cluster needs another range.</param>
    /// <exception cref="InvalidOperationException">The app host is being published, or another cluster has these
    /// ports.</exception>
    public static RaftSilos AddRaftSilos<TProject>(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        int silos = 3,
        string? healthPath = null,
        int firstPort = 11400
    )
        where TProject : IProjectMetadata, new()
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(silos, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(silos, MaxSilos);
        ArgumentOutOfRangeException.ThrowIfLessThan(firstPort, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(firstPort, ushort.MaxValue + 1 - (silos * PortsPerSilo));
        var isIsolated = TestIsolation.IsAskedFor(builder);
        if (isIsolated)
        {
            firstPort = TestIsolation.FindPorts();
        }

        var ports = new PortRange(name, firstPort, firstPort + (silos * PortsPerSilo));
        RequireLocal(builder, ports);

        var data = isIsolated
            ? TestIsolation.CreateDirectory(builder)
            : Path.Combine(builder.AppHostDirectory, "raft-data");
        var numbers = Enumerable.Range(1, silos).ToArray();
        var voters = string.Join(',', numbers.Select(number => $"s{number}={Loopback}:{ports.Of(number, Port.Voter)}"));
        var resources = Array.ConvertAll(numbers, number =>
        {
            var siloName = $"s{number}";
            var console = $"http://{Loopback}:{ports.Of(number, Port.Console)}";
            var directory = Path.Combine(data, name, siloName);
            var silo = builder
                .AddProject<TProject>($"{name}-{siloName}", launchProfileName: null)
                .WithAnnotation(ports)
                .WithCluster(name, voters)
                .WithEnvironment("Orleans__Name", siloName)
                .WithEnvironment("Orleans__Endpoints__AdvertisedIPAddress", Loopback)
                .WithEnvironment("Orleans__Endpoints__SiloPort", ports.Of(number, Port.Silo))
                .WithEnvironment("Orleans__Endpoints__GatewayPort", ports.Of(number, Port.Gateway))
                .WithEnvironment("Orleans__Raft__DataDirectory", directory)
                .WithEnvironment("Orleans__Raft__Admin__Url", console)
                .WithEnvironment("DOTNET_ENVIRONMENT", builder.Environment.EnvironmentName)
                .WithEnvironment("ASPNETCORE_ENVIRONMENT", builder.Environment.EnvironmentName)
                .WithUrl(console, "Raft console");

            // Without an endpoint, all silos that are web applications would listen on ASP.NET Core's default port.
            if (!silo.Resource.Annotations.OfType<EndpointAnnotation>().Any(static one => one.Name == "http"))
            {
                silo.WithHttpEndpoint();
            }

            return healthPath is null ? silo : silo.WithHttpHealthCheck(healthPath);
        });
        return new RaftSilos(name, voters, resources);
    }

    /// <summary>
    /// Connects a project to a cluster, and lets it start when all silos are healthy. The project needs the package
    /// Orleans.Raft.Client, and calls <c>UseOrleansClient</c>.
    /// </summary>
    /// <param name="client">The project.</param>
    /// <param name="cluster">The cluster.</param>
    /// <exception cref="ArgumentException">The project is one of the cluster's silos.</exception>
    public static IResourceBuilder<T> WithReference<T>(this IResourceBuilder<T> client, RaftSilos cluster)
        where T : IResourceWithEnvironment, IResourceWithWaitSupport
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(cluster);
        if (cluster.Silos.Any(silo => ReferenceEquals(silo.Resource, client.Resource)))
        {
            throw new ArgumentException(
                $"{client.Resource.Name} is a silo of '{cluster.Name}', and needs no reference."
            );
        }

        return cluster.Silos.Aggregate(client.WithCluster(cluster.Name, cluster.Voters), static (one, silo) =>
            one.WaitFor(silo)
        );
    }

    private static IResourceBuilder<T> WithCluster<T>(this IResourceBuilder<T> resource, string name, string voters)
        where T : IResourceWithEnvironment =>
        resource
            .WithEnvironment("Orleans__ClusterId", name)
            .WithEnvironment("Orleans__ServiceId", name)
            .WithEnvironment("Orleans__Clustering__ProviderType", "Raft")
            .WithEnvironment("Orleans__Clustering__Voters", voters);

    private static void RequireLocal(IDistributedApplicationBuilder builder, PortRange ports)
    {
        if (builder.ExecutionContext.IsPublishMode)
        {
            throw new InvalidOperationException(
                $"The cluster '{ports.Cluster}' cannot be published, because its addresses and directories are those of this "
                    + "machine. Call AddRaftSilos only if ExecutionContext.IsRunMode, and deploy the silos with volumes."
            );
        }

        var taken = builder.Resources.SelectMany(static resource => resource.Annotations.OfType<PortRange>());
        if (taken.FirstOrDefault(other => other.First < ports.End && ports.First < other.End) is { } other)
        {
            throw new InvalidOperationException(
                $"The clusters '{other.Cluster}' and '{ports.Cluster}' would share ports. Pass firstPort: {other.End} or more."
            );
        }
    }

    private sealed record PortRange(string Cluster, int First, int End) : IResourceAnnotation
    {
        public string Of(int silo, Port port) =>
            (First + ((silo - 1) * PortsPerSilo) + (int)port).ToString(CultureInfo.InvariantCulture);
    }
}
