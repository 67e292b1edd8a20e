using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Runtime;

namespace KeyValueStore;

/// <summary>A key-value service on three silos that keep their state in Raft.</summary>
internal static class Program
{
    private const int BadUsage = 2;
    private const string LogVariable = "KEYVALUESTORE_LOG";
    private const string TokenVariable = "KEYVALUESTORE_ADMIN_TOKEN";
    private static readonly TimeSpan MaxStopTime = TimeSpan.FromSeconds(8);

    private static async Task<int> Main(string[] arguments)
    {
        var (options, error) = CommandLine.Parse(arguments);
        if (error is not null)
        {
            return Refuse(error);
        }

        if (options.FindObstacle() is { } obstacle)
        {
            return Refuse(obstacle);
        }

        foreach (var node in options.Local)
        {
            if (
                node.Ports.Where(port => IsPortTaken(node.ListenAddress, port)).Cast<int?>().FirstOrDefault() is
                { } port
            )
            {
                return Refuse($"Port {port}, which {node.Name} needs, is in use. Is KeyValueStore running already?");
            }
        }

        var cluster = new SiloCluster(options);
        var client = new KeyValueClient(cluster);
        await using var web = BuildWeb(options);
        try
        {
            web.MapWhen(HttpApi.IsForConsole, console =>
                console.UseRouting().UseEndpoints(routes => routes.MapRaftAdmin(HttpApi.ConsolePath, cluster.AnySilo))
            );
            web.Run(new HttpApi(cluster, client, web.Services.GetRequiredService<ILogger<HttpApi>>()).HandleAsync);
            await web.StartAsync();
        }
        catch (IOException exception) when (exception.InnerException is AddressInUseException)
        {
            return Refuse($"{options.Urls} is in use. Another address: --urls URL.");
        }
        catch (OrleansConfigurationException exception)
        {
            return Refuse($"{TokenVariable} is invalid. {exception.Message}");
        }

        return await RunAsync(options, cluster, client, web);
    }

    /// <summary>Only Raft's warnings and this program's, unless the environment asks for a level.</summary>
    internal static void ConfigureLogging(ILoggingBuilder logging)
    {
        logging.AddSimpleConsole(console =>
        {
            console.SingleLine = true;
            console.TimestampFormat = "HH:mm:ss.fff ";
        });
        if (Enum.TryParse<LogLevel>(Environment.GetEnvironmentVariable(LogVariable), ignoreCase: true, out var asked))
        {
            logging.SetMinimumLevel(asked);
            return;
        }

        logging
            .SetMinimumLevel(LogLevel.Critical)
            .AddFilter("Orleans.Raft", LogLevel.Warning)
            .AddFilter(nameof(KeyValueStore), LogLevel.Warning);
    }

    private static async Task<int> RunAsync(
        CommandLine options,
        SiloCluster cluster,
        KeyValueClient client,
        WebApplication web
    )
    {
        using var stopping = new CancellationTokenSource();
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        var exitCode = 0;
        try
        {
            Console.WriteLine(
                $"Starting {string.Join(", ", options.Local.Select(node => node.Name))} on "
                    + $"{Path.GetFullPath(options.Data)} …"
            );
            await cluster.StartAllAsync(stopping.Token);
            Console.WriteLine(Greeting(options));
            if (options.Import is not null)
            {
                await TryImportAsync(options.Import, client, stopping.Token);
            }

            await Task.Delay(Timeout.Infinite, stopping.Token);
        }
        catch (Exception) when (stopping.IsCancellationRequested)
        {
            // A start or an import that is cut short fails in many ways; none of them matters now.
            Console.WriteLine("Stopping.");
        }
        catch (Exception exception) when (!cluster.HasStarted)
        {
            exitCode = exception is OrleansConfigurationException || IsPortTaken(exception) ? BadUsage : 1;
            Console.Error.WriteLine(exception.Message.ReplaceLineEndings(" "));
        }

        await StopAsync(cluster, web, isTold: cluster.HasStarted);

        // A silo that still waits for the others would keep the process alive.
        Environment.Exit(exitCode);
        return exitCode;

        void OnSignal(PosixSignalContext context)
        {
            // The first signal stops in order; a second one has its usual effect.
            context.Cancel = !stopping.IsCancellationRequested;
            cluster.BeginStop();
            stopping.Cancel();
        }
    }

    /// <summary>Whatever is acknowledged is on disk already, so a stop that takes too long may be cut short.</summary>
    private static async Task StopAsync(SiloCluster cluster, WebApplication web, bool isTold)
    {
        var stop = StopInOrderAsync();
        var isDone = await Task.WhenAny(stop, Task.Delay(MaxStopTime)) == stop;
        if (!isTold)
        {
            // Why it ends was said already, in the one line that there is.
            return;
        }

        if (!isDone)
        {
            Console.WriteLine(
                $"Some silo did not stop within {MaxStopTime.TotalSeconds:f0} s; ending all the same. Nothing "
                    + $"acknowledged is lost."
            );
        }
        else if (stop.Exception?.InnerException is { } exception)
        {
            Console.WriteLine($"Stopped, though not in order: {exception.Message} Nothing acknowledged is lost.");
        }

        async Task StopInOrderAsync()
        {
            try
            {
                await cluster.StopAllAsync();
            }
            finally
            {
                // Requests that wait are answered, however the silos ended.
                await web.StopAsync();
            }
        }
    }

    private static WebApplication BuildWeb(CommandLine options)
    {
        // Like the sample's own routes, the console then needs no token on this machine.
        var builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = Environments.Development });
        ConfigureLogging(builder.Logging);
        builder.WebHost.UseKestrelCore().UseUrls(options.Urls);
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.Services.AddRoutingCore();
        builder.Services.Configure<RaftAdminOptions>(admin =>
            admin.Token = Environment.GetEnvironmentVariable(TokenVariable)
        );
        return builder.Build();
    }

    /// <summary>A file that can't be read is no reason to stop the silos.</summary>
    private static async Task TryImportAsync(string file, KeyValueClient client, CancellationToken cancellationToken)
    {
        try
        {
            await new Importer(client).RunAsync(file, cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            Console.Error.WriteLine($"--import {file}: {exception.Message}");
        }
    }

    private static bool IsPortTaken(IPAddress address, int port)
    {
        using var probe = new TcpListener(address, port);
        try
        {
            probe.Start();
            return false;
        }
        catch (SocketException)
        {
            return true;
        }
    }

    /// <summary>Another process has taken a port after it was found free.</summary>
    private static bool IsPortTaken(Exception exception) =>
        exception is SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse }
        || (exception.InnerException is { } inner && IsPortTaken(inner));

    private static int Refuse(string reason)
    {
        Console.Error.WriteLine(reason);
        return BadUsage;
    }

    private static string Greeting(CommandLine options) =>
        $"""
            {Silos(options)} Data in {Path.GetFullPath(options.Data)}. Ctrl-C stops.
              the console: {options.Urls}{HttpApi.ConsolePath}
              curl -X PUT --data 'hello' {options.Urls}/kv/greeting
              curl -i {options.Urls}/kv/greeting
              curl {options.Urls}/export
            """;

    private static string Silos(CommandLine options) =>
        options.IsNode
            ? $"Silo {options.Local[0]} of the cluster {options.FounderNames} keeps keys in Raft with the others."
            : $"Three silos ({options.FounderNames}, ports from {options.Local[0].Port}) keep keys in Raft.";
}
