using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>
/// A process that runs silos and their callers for a benchmark. It reads requests from its standard input, and ends
/// with that input. <see cref="WorkerProcess"/> is at the other end.
/// </summary>
internal sealed class SiloWorker
{
    /// <summary>The first argument of the program that makes it a worker.</summary>
    public const string Command = "--silo-worker";

    private readonly ConcurrentDictionary<string, IHost> _hosts = new(StringComparer.Ordinal);
    private readonly Dictionary<string, SiloLoad> _loads = new(StringComparer.Ordinal);
    private IWorkerSteps? _steps;
    private long _snapshots;

    public static void Run()
    {
        var worker = new SiloWorker();
        while (Console.ReadLine() is { } line)
        {
            // Loads are controlled on this thread, because an overloaded thread pool would answer late.
            _ = worker.AnswerAsync(JsonSerializer.Deserialize<Request>(line)!);
        }

        // The benchmark is gone, and an orderly stop of all silos would only keep the directories locked.
        Process.GetCurrentProcess().Kill();
    }

    private async Task AnswerAsync(Request request)
    {
        var (result, error) = ((object?)null, (string?)null);
        try
        {
            result = await ExecuteAsync(request.Verb, request.Silo, request.Argument);
        }
        catch (Exception exception)
        {
            error = $"{exception.GetType().Name}: {exception.Message}";
        }

        Console.WriteLine(
            JsonSerializer.Serialize(new Reply(request.Id, JsonSerializer.SerializeToElement(result), error))
        );
    }

    private async Task<object?> ExecuteAsync(Verb verb, string silo, JsonElement argument)
    {
        switch (verb)
        {
            case Verb.StartSilo:
                await Task.Run(() => (_hosts[silo] = Build(silo, argument.Deserialize<SiloSettings>()!)).StartAsync());
                return null;
            case Verb.StopSilo:
                await Task.Run(() => _hosts[silo].StopAsync());
                _hosts[silo].Dispose();
                return null;
            case Verb.RunLoad:
                await (_loads[silo] = new SiloLoad(argument.Deserialize<Order>()!, _hosts[silo].Services)).Completion;
                return null;
            case Verb.EndLoad:
                _loads[silo].End();
                return null;
            case Verb.TakeTally:
                return _loads[silo].Take();
            case Verb.GetUsage:
                return new Usage(
                    Environment.CpuUsage.TotalTime.TotalMilliseconds,
                    Environment.WorkingSet,
                    GC.GetTotalMemory(forceFullCollection: false),
                    GC.GetTotalAllocatedBytes(),
                    ThreadPool.CompletedWorkItemCount,
                    Interlocked.Read(ref _snapshots)
                )
                {
                    Written = ReadCounter("write_bytes"),
                    FileReads = ReadCounter("syscr"),
                };
            case Verb.GetGroups:
                return (await ManagementOf(silo).GetGroupsAsync())
                    .Select(static group => new GroupView(
                        $"{group.Name}/{group.Index}",
                        group.IsWhole,
                        [.. group.Replicas.Select(static replica => replica.Silo)]
                    ))
                    .ToArray();
            case Verb.AddSilo:
                return await ManagementOf(silo).AddSiloAsync(argument.GetString()!);
            case Verb.Split:
                await SplitAsync(silo, argument.GetString()!);
                return null;
            case Verb.RunStep:
                var (type, number) = argument.Deserialize<StepOrder>()!;
                _steps ??= (IWorkerSteps)Activator.CreateInstance(Type.GetType(type)!, _hosts[silo].Services)!;
                return await Task.Run(() => _steps.TakeAsync(number));
            default:
                throw new ArgumentOutOfRangeException(nameof(verb), verb, null);
        }
    }

    private static long ReadCounter(string name) =>
        OperatingSystem.IsLinux()
            ? long.Parse(
                File.ReadLines("/proc/self/io")
                    .First(line => line.StartsWith(name, StringComparison.Ordinal))
                    .Split(' ')[1]
            )
            : 0;

    private async Task SplitAsync(string silo, string family)
    {
        var target = await ManagementOf(silo).SplitGroupAsync(family, 0);
        var groups = (RaftGroupFactory)_hosts[silo].Services.GetRequiredService<IRaftGroupFactory>();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (groups.Find(family) is not { } known || known.Count <= target || known.Unfinished.Any())
        {
            await pace.WaitForNextTickAsync();
        }
    }

    private IRaftManagementGrain ManagementOf(string silo) =>
        _hosts[silo].Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);

    private IHost Build(string name, SiloSettings settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection(settings.Configuration);
        builder
            .Logging.AddConsole(static console => console.LogToStandardErrorThreshold = LogLevel.Trace)
            .AddSimpleConsole(static console => (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss "))
            .AddProvider(new SnapshotCounter(this))
            .SetMinimumLevel(LogLevel.Error)
            .AddFilter<ConsoleLoggerProvider>("Orleans.Raft", LogLevel.Warning)
            .AddFilter<SnapshotCounter>("Orleans.Raft", LogLevel.Information);
        builder.UseOrleans(silo =>
        {
            silo.Configure<SiloOptions>(options => options.SiloName = name);
            silo.ConfigureEndpoints(IPAddress.Loopback, settings.Port, gatewayPort: 0);
            var listening = new IPEndPoint(IPAddress.Parse(settings.ListensOn), settings.Port);
            silo.Configure<EndpointOptions>(options => options.SiloListeningEndpoint = listening);
            if (settings.PrimaryPort is { } primary)
            {
                silo.UseDevelopmentClustering(new IPEndPoint(IPAddress.Loopback, primary));
            }
            else
            {
                AddRaft(silo, settings);
            }

            silo.Services.AddSingleton<PlacementStrategy, RandomPlacement>();
            foreach (var storage in settings.Storages)
            {
                storage.AddTo(silo);
            }
        });
        return builder.Build();
    }

    private static void AddRaft(ISiloBuilder silo, SiloSettings settings)
    {
        silo.UseRaftClustering(options =>
            (options.Voters, options.BindAddress) = (settings.Voters, settings.ListensOn)
        );
        silo.AddRaft(options =>
        {
            options.DataDirectory = settings.Directory;
            options.HoldsReplicas = true;
            options.Autopilot = settings.IsOnlyAdvised ? RaftAutopilotMode.Advise : null;
        });
        if (settings.CacheBytes is { } bytes)
        {
            silo.Configure<RaftEngineOptions>(options => options.StateMemoryBytes = bytes);
        }
    }

    /// <summary>Counts the snapshots that replicas install, by their log event.</summary>
    private sealed class SnapshotCounter(SiloWorker worker) : ILoggerProvider, ILogger
    {
        private const int SnapshotInstalled = 181007;

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (eventId.Id == SnapshotInstalled)
            {
                Interlocked.Increment(ref worker._snapshots);
            }
        }

        public void Dispose() { }
    }
}
