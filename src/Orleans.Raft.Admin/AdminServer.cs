using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;

namespace Orleans.Raft.Admin;

/// <summary>
/// Starts a silo's <see cref="AdminSilo"/>, and the web server for <see cref="RaftAdminOptions.Url"/>. The server runs
/// from before the silo starts until it has stopped, so that it can also show what a starting silo waits for.
/// </summary>
internal sealed partial class AdminServer(IServiceProvider services, ILogger<AdminServer> logger)
    : IHostedLifecycleService,
        IAsyncDisposable,
        IDisposable
{
    private WebApplication? _web;

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        var silo = AdminSilo.Of(services);
        if (silo.Options.Url is not { } url)
        {
            return;
        }

        var address = BindingAddress.Parse(url);
        var files = services.GetRequiredService<TlsFiles>();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddRoutingCore().AddSingleton<IHostLifetime, NoLifetime>();
        builder.WebHost.UseKestrelCore().UseUrls($"{address.Scheme}://{address.Host}:{address.Port}");
        if (address.Scheme == "https")
        {
            builder
                .WebHost.UseKestrelHttpsConfiguration()
                .ConfigureKestrel(kestrel =>
                    kestrel.ConfigureHttpsDefaults(https => Secure(https, silo.Options, files))
                );
        }
        else if (files.Current is not null && !AdminSettings.IsLoopback(address.Host))
        {
            LogNotEncrypted(url);
        }

        _web = builder.Build();
        AdminEndpoints.Map(_web, address.PathBase, services, silo.Token, () => silo, canAuthorize: false);
        try
        {
            await _web.StartAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or System.Net.Sockets.SocketException)
        {
            throw new OrleansConfigurationException(
                $"RaftAdminOptions.Url is '{url}', where the silo cannot listen: {exception.Message} Give each silo on "
                    + "this machine a port of its own.",
                exception
            );
        }

        LogListening(url);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) =>
        _web?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _web, null)?.DisposeAsync() ?? default;

    public void Dispose() => ((IDisposable?)Interlocked.Exchange(ref _web, null))?.Dispose();

    // Callers prove themselves with tokens here, so that a browser needs no certificate.
    private static void Secure(HttpsConnectionAdapterOptions https, RaftAdminOptions options, TlsFiles files)
    {
        https.ServerCertificate = options.Certificate;
        if (options.Certificate is null)
        {
            https.ServerCertificateSelector = (_, _) => files.Current!.Context.TargetCertificate;
            https.OnAuthenticate = (_, server) => files.Apply(server);
        }
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.NotEncrypted,
        Level = LogLevel.Warning,
        Message = "RaftAdminOptions.Url is {Url}, so tokens and states are not encrypted on that port, although the silo "
            + "has a certificate. Write https instead of http."
    )]
    private partial void LogNotEncrypted(string url);

    [LoggerMessage(
        EventId = (int)AdminEvent.Listening,
        Level = LogLevel.Information,
        Message = "The Raft console and its HTTP API are at {Url}"
    )]
    private partial void LogListening(string url);

    // Signals are for the silo's host, which stops this server.
    private sealed class NoLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
