using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;

namespace Orleans.Hosting;

/// <summary>
/// Secures silos and clients with the files of <see cref="RaftTlsOptions"/>. A process with any Raft provider reads the
/// section <c>Orleans:Raft:Tls</c> without these calls.
/// </summary>
public static class RaftTlsHostingExtensions
{
    /// <summary>Requires mutual TLS on the silo, gateway and clustering ports. Do not also call Orleans' <c>UseTls</c>.</summary>
    /// <param name="builder">The silo. Its start fails if no files are named, or if they are wrong.</param>
    /// <param name="configure">Sets options, after those of the section <c>Orleans:Raft:Tls</c>.</param>
    public static ISiloBuilder UseRaftTls(this ISiloBuilder builder, Action<RaftTlsOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Require(builder.Services, configure);
        return builder;
    }

    /// <summary>Uses mutual TLS with gateways and voters. Do not also call Orleans' <c>UseTls</c>.</summary>
    /// <param name="builder">The client. Its start fails if no files are named, or if they are wrong.</param>
    /// <param name="configure">Sets options, after those of the section <c>Orleans:Raft:Tls</c>.</param>
    public static IClientBuilder UseRaftTls(this IClientBuilder builder, Action<RaftTlsOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Require(builder.Services, configure);
        return builder;
    }

    /// <summary>Reads the section, and secures Orleans' connections if it names files. Adds that once.</summary>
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
        services.AddSingleton(provider => new TlsFiles(
            provider.GetRequiredService<IOptions<RaftTlsOptions>>().Value,
            isSilo: registered.Any(static service => service.ServiceType == typeof(ILocalSiloDetails)),
            // Not the application's clock, which a test may hold still: handshakes go by the real time.
            Platform.Current.Time,
            provider.GetRequiredService<ILogger<TlsFiles>>()
        ));
        services.AddSingleton<IConfigureOptions<SiloConnectionOptions>, OrleansTls>();
        return services.AddSingleton<IConfigureOptions<ClientConnectionOptions>, OrleansTls>();
    }

    private static void Require(IServiceCollection services, Action<RaftTlsOptions>? configure) =>
        services
            .AddTlsFiles()
            .Configure<RaftTlsOptions>(options => configure?.Invoke(options))
            .PostConfigure<RaftTlsOptions>(static options =>
            {
                if (string.IsNullOrEmpty(options.CertificateFile))
                {
                    throw new OrleansConfigurationException(
                        $"UseRaftTls needs RaftTlsOptions.CertificateFile, which is not set in code or in {TlsFiles.Section}."
                    );
                }
            });

    // A misspelled key is an error: ignoring it could leave the ports without TLS.
    private static void Bind(IServiceProvider services, RaftTlsOptions options)
    {
        var section = services.GetService<IConfiguration>()?.GetSection(TlsFiles.Section);
        var names = Array.ConvertAll(typeof(RaftTlsOptions).GetProperties(), static option => option.Name);
        var unknown = section
            ?.GetChildren()
            .FirstOrDefault(key => !names.Contains(key.Key, StringComparer.OrdinalIgnoreCase));
        if ((string.IsNullOrEmpty(section?.Value) ? unknown : section) is { } wrong)
        {
            throw new OrleansConfigurationException(
                $"{wrong.Path} is no setting. The keys of {TlsFiles.Section} are {string.Join(", ", names)}."
            );
        }

        section?.Bind(options);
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
}
