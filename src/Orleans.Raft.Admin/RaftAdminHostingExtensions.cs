using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Admin;
using Orleans.Raft.Hosting;

namespace Orleans.Hosting;

/// <summary>Adds the console and the HTTP API of Orleans.Raft to a host.</summary>
public static class RaftAdminHostingExtensions
{
    /// <summary>
    /// Serves the console at <paramref name="prefix"/>, and the HTTP API below <c>prefix/api/v1</c>. Callers need a
    /// token or a policy of <see cref="RaftAdminOptions"/>. If it has none, the silo generates a token.
    /// </summary>
    /// <example>
    /// <code>
    /// app.MapRaftAdmin("/admin");
    /// </code>
    /// </example>
    /// <param name="endpoints">An ASP.NET Core application that also hosts a silo with Raft.</param>
    /// <param name="prefix">The path of the console.</param>
    /// <returns>All routes. Callers who pass a <c>RequireAuthorization</c> on them may view the cluster.</returns>
    /// <exception cref="OrleansConfigurationException">The application has no silo with Raft, or the options are
    /// invalid.</exception>
    public static IEndpointConventionBuilder MapRaftAdmin(
        this IEndpointRouteBuilder endpoints,
        string prefix = "/admin"
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        var services = endpoints.ServiceProvider;
        if (services.GetService<LocalRaft>() is null)
        {
            throw new OrleansConfigurationException(
                "MapRaftAdmin needs a silo with Raft in the same host. Call UseOrleans, and add a Raft "
                    + "provider such as "
                    + "AddRaftGrainStorage. Orleans clients cannot serve the console."
            );
        }

        var silo = AdminSilo.Of(services);
        return AdminEndpoints.Map(endpoints, prefix, services, silo.Token, () => silo);
    }

    /// <summary>
    /// Serves the console and the HTTP API for silos that run in other hosts of the same process. The options for
    /// access are those of the web application, and a generated token lasts until that stops.
    /// Call <see cref="AddRaftAdmin"/> on each silo.
    /// </summary>
    /// <param name="endpoints">An ASP.NET Core application.</param>
    /// <param name="prefix">The path of the console.</param>
    /// <param name="findSilo">Called for each request. Returns the services of a running silo, or null if none
    /// runs.</param>
    /// <returns>All routes. Callers who pass a <c>RequireAuthorization</c> on them may view the cluster.</returns>
    /// <exception cref="OrleansConfigurationException">The options are invalid.</exception>
    public static IEndpointConventionBuilder MapRaftAdmin(
        this IEndpointRouteBuilder endpoints,
        string prefix,
        Func<IServiceProvider?> findSilo
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(findSilo);
        var host = endpoints.ServiceProvider;
        var token = new GeneratedToken(
            dataDirectory: null,
            host.GetRequiredService<ILogger<AdminServer>>(),
            host.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped
        );
        return AdminEndpoints.Map(endpoints, prefix, host, token, () =>
            findSilo() is { } services ? AdminSilo.Of(services) : null
        );
    }

    /// <summary>
    /// Lets this silo report its version, disk use and history to the consoles of all silos. If
    /// <see cref="RaftAdminOptions.Url"/> is set, the silo also serves the console and the HTTP API on that port, which
    /// needs no ASP.NET Core host.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaftAdmin(admin =&gt; admin.Url = "http://localhost:8080/admin");
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets options, after those of the section <c>Orleans:Raft:Admin</c>.</param>
    public static ISiloBuilder AddRaftAdmin(this ISiloBuilder builder, Action<RaftAdminOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);

        // A silo whose last provider was removed must still open its data directory, so that the groups can be dropped.
        builder.AddRaft().AddRaftEngine().Services.AddHostedService<AdminServer>();
        return configure is null ? builder : builder.Configure(configure);
    }
}
