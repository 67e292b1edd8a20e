using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Orleans.Raft.Testing;

/// <summary>
/// Gives a <see cref="HostLog"/> to every host that a test builds in this process. It learns of them from the events
/// that .NET's host builders publish, so no test and no fixture has to register its hosts.
/// </summary>
internal sealed class HostObserver : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
{
    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == "Microsoft.Extensions.Hosting" && TestWatch.Current is not null)
        {
            // The subscription ends with the listener, which lives for one build.
            value.Subscribe(this);
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        switch (value)
        {
            case ("HostBuilding", IHostBuilder builder):
                builder.ConfigureServices(static (_, services) => ReplaceFatalErrorHandler(services));
                break;
            case ("HostBuilt", IHost host):
                Watch(host.Services);
                break;
        }
    }

    public void OnCompleted() { }

    public void OnError(Exception error) => throw error;

    // Orleans' own handler ends the process, and with it all other tests.
    private static void ReplaceFatalErrorHandler(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(IFatalErrorHandler)))
        {
            services.AddSingleton<FatalErrors>();
            services.AddSingleton<IFatalErrorHandler>(static all => all.GetRequiredService<FatalErrors>());
        }
    }

    private static void Watch(IServiceProvider services)
    {
        var errors = services.GetService<FatalErrors>();
        var log = errors is null
            ? new HostLog("a host that is no silo", isSilo: false)
            : new HostLog(NameOf(services), isSilo: true);
        errors?.Log = log;

        // The factory disposes of the log with the host.
        services.GetRequiredService<ILoggerFactory>().AddProvider(log);
    }

    private static string NameOf(IServiceProvider services)
    {
        try
        {
            return services.GetRequiredService<IOptions<SiloOptions>>().Value.SiloName;
        }
        catch (Exception exception) when (exception is OrleansConfigurationException or OptionsValidationException)
        {
            // The start throws it again, which is where a test expects it.
            return "a silo with invalid settings";
        }
    }

    private sealed class FatalErrors : IFatalErrorHandler
    {
        public HostLog? Log { get; set; }

        public bool IsUnexpected(Exception exception) => exception is not ThreadAbortException;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null) =>
            Log!.End($"{sender}: {context}", exception);
    }
}
