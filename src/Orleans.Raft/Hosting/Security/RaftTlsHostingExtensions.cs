using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Hosting;

/// <summary>
/// Secures silos and clients with the secret or the certificates of <see cref="RaftTlsOptions"/>. A process with any Raft provider reads the
/// section <c>Orleans:Raft:Tls</c> without these calls.
/// </summary>
public static class RaftTlsHostingExtensions
{
    /// <summary>Requires TLS on the silo, gateway and clustering ports. Do not also call Orleans' <c>UseTls</c>.</summary>
    /// <param name="builder">The silo. Its start fails without a secret or certificates, or if they are wrong.</param>
    /// <param name="configure">Sets options, after those of the section <c>Orleans:Raft:Tls</c>.</param>
    public static ISiloBuilder UseRaftTls(this ISiloBuilder builder, Action<RaftTlsOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Require(builder.Services.AddSiloPorts(), configure);
        return builder;
    }

    /// <summary>Uses TLS with gateways and voters. Do not also call Orleans' <c>UseTls</c>.</summary>
    /// <param name="builder">The client. Its start fails without a secret or certificates, or if they are wrong.</param>
    /// <param name="configure">Sets options, after those of the section <c>Orleans:Raft:Tls</c>.</param>
    public static IClientBuilder UseRaftTls(this IClientBuilder builder, Action<RaftTlsOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Require(builder.Services.AddTlsFiles(), configure);
        return builder;
    }

    /// <summary>Reads the section, and secures Orleans' connections if there is a secret or a certificate. Adds that once.</summary>
    internal static IServiceCollection AddTlsFiles(this IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(TlsFiles)))
        {
            return services;
        }

        // Before all that is set in code, which takes precedence.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IConfigureOptions<RaftTlsOptions>>(
                static provider => new ConfigureOptions<RaftTlsOptions>(options => Bind(provider, options))
            )
        );
        services.AddOptions<RaftTlsOptions>();
        var registered = services;
        services.AddSingleton(provider => new PortKeys(
            provider.GetRequiredService<IOptions<RaftTlsOptions>>().Value,
            provider.GetRequiredService<TlsFiles>(),
            provider.GetService<ClusteringSecurity>(),
            IsSilo(registered)
        )
        {
            IsOrleansTlsCoded = registered.Any(IsUseTls),
        });
        services.AddSingleton(static provider =>
            ActivatorUtilities.CreateInstance<PortState>(provider, Platform.Current.Time)
        );
        services.AddSingleton(static provider => new PortHandshake(
            provider.GetRequiredService<PortState>(),
            Platform.Current.Time
        ));
        services.AddSingleton(provider => new TlsFiles(
            provider.GetRequiredService<IOptions<RaftTlsOptions>>().Value,
            IsSilo(registered),
            // Not the application's clock, which a test may hold still: handshakes go by the real time.
            Platform.Current.Time,
            provider.GetRequiredService<ILogger<TlsFiles>>()
        ));
        services.AddSingleton<IConfigureOptions<SiloConnectionOptions>>(NewPorts);
        return services.AddSingleton<IConfigureOptions<ClientConnectionOptions>>(NewPorts);

        static OrleansPorts NewPorts(IServiceProvider provider) =>
            ActivatorUtilities.CreateInstance<OrleansPorts>(provider, Platform.Current.Time);
    }

    /// <summary>The same for a silo, which also guards its gateway, refuses open ports, and closes those of an older cluster.</summary>
    internal static IServiceCollection AddSiloPorts(this IServiceCollection services)
    {
        if (services.AddTlsFiles().Any(static service => service.ServiceType == typeof(PortCloser)))
        {
            return services;
        }

        services.BindRaftOptions();
        services.AddErrorsOf(typeof(RaftException).Assembly);
        services.AddSummarizedLog<RaftHost>(RepeatingEvents.Subjects, RepeatingEvents.Contains);
        services.AddSingleton<ClientGuard>();
        services.AddSingleton<GatewayFilter>();
        if (!services.Any(static service => service.ServiceType == typeof(IGrainLeases)))
        {
            services.AddSingleton<IIncomingGrainCallFilter, GatewayFilter>();
        }

        services.AddTransient<IConfigurationValidator, OpenPortCheck>();
        services.AddSingleton(static provider =>
            ActivatorUtilities.CreateInstance<PortCloser>(provider, Platform.Current.Time)
        );
        return services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider =>
            provider.GetRequiredService<PortCloser>()
        );
    }

    private static bool IsSilo(IServiceCollection services) =>
        services.Any(static service => service.ServiceType == typeof(ILocalSiloDetails));

    // Orleans' UseTls leaves no trace but the action with which it configures the connections.
    private static bool IsUseTls(ServiceDescriptor service) =>
        !service.IsKeyedService
        && (
            service.ImplementationInstance switch
            {
                ConfigureNamedOptions<SiloConnectionOptions> ofSilo => (Delegate?)ofSilo.Action,
                ConfigureNamedOptions<ClientConnectionOptions> ofClient => ofClient.Action,
                _ => null,
            }
        )
            ?.Method.Module.Assembly.GetName()
            .Name
            is "Orleans.Connections.Security";

    private static void Require(IServiceCollection services, Action<RaftTlsOptions>? configure) =>
        services
            .Configure<RaftTlsOptions>(options => configure?.Invoke(options))
            .AddTransient<IConfigurationValidator, RequiredKeys>();

    // A misspelled key could leave the ports without TLS. It stops a client, and a silo as MistypedSettings says.
    private static void Bind(IServiceProvider services, RaftTlsOptions options)
    {
        var section = services.GetService<IConfiguration>()?.GetSection(TlsFiles.Section);
        var names = typeof(RaftTlsOptions)
            .GetProperties()
            .Select(static option => option.Name)
            .Except([nameof(options.Certificates), nameof(options.Authorities)])
            .ToArray();
        var unknown = section
            ?.GetChildren()
            .FirstOrDefault(key =>
                !MistypedSettings.AreKeptBy(services) && !names.Contains(key.Key, StringComparer.OrdinalIgnoreCase)
            );
        if ((string.IsNullOrEmpty(section?.Value) ? unknown : section) is { } wrong)
        {
            throw new OrleansConfigurationException(
                $"{wrong.Path} is no setting. The keys of {TlsFiles.Section} are {string.Join(", ", names)}."
            );
        }

        section?.WithoutNulls().Bind(options);
        BindNames(section?.GetSection(nameof(options.SiloNames)), options.SiloNames);
        BindNames(section?.GetSection(nameof(options.ClientNames)), options.ClientNames);
    }

    // The binder ignores a text in place of an array, and an element that is no text. An empty list lets all names in.
    private static void BindNames(IConfigurationSection? section, IList<string> names)
    {
        var elements = section?.GetChildren().Select(static element => element.Value ?? "") ?? [];
        names.Clear();
        foreach (var name in string.IsNullOrEmpty(section?.Value) ? elements : section.Value.Split(','))
        {
            names.Add(name.Trim());
        }
    }

    private sealed class RequiredKeys(PortKeys keys) : IConfigurationValidator
    {
        public void ValidateConfiguration()
        {
            if (keys.Best is Protection.Plain)
            {
                throw new OrleansConfigurationException(
                    $"UseRaftTls needs a Secret or a CertificateFile, and neither is set in code or in {TlsFiles.Section}."
                );
            }
        }
    }
}
