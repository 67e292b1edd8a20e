using System.Collections;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Silos that a scenario starts, stops and calls step by step. Unlike a <see cref="Story"/>, a scene has no callers, faults
/// or options of a mix. Silos are numbered from 0, so 0 is s1. Unless the scenario says otherwise, the first three are the
/// founders, and leaders are not balanced.
/// </summary>
/// <remarks>
/// A scenario runs outside the silos. It may look at a silo's objects, but whatever makes a silo work must run in that
/// silo's process, as the calls of this class do.
/// </remarks>
internal sealed class Scene : IDisposable
{
    private static readonly TimeSpan Limit = Seconds(60);

    private readonly World _world;

    /// <summary>Prepares the machines. The configuration is applied at each start of a silo.</summary>
    public Scene(World world, int count, Action<ISiloBuilder> configure, SimSink? sink = null, string prefix = "s")
    {
        _world = world;

        // Only the disks of a mix with this fault can be copied.
        var mix = new Mix { Silos = 0, Faults = Fault.RollBack };
        Cluster = new SimCluster(
            world,
            mix with
            {
                ConfigureMore = ReplaceMix + configure,
            },
            sink ?? new SimSink(world),
            prefix
        );
        while (Cluster.Machines.Count < count)
        {
            Cluster.AddMachine();
        }
    }

    public SimCluster Cluster { get; }

    /// <summary>The warnings and errors that the silos' Raft has logged.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>Whether a replica may fault, which is otherwise a violation.</summary>
    public bool ExpectsFaults { get; set; }

    public IEnumerable<int> Running => Cluster.Active.Select(static silo => silo.Machine.Number - 1);

    public SimSilo this[int silo] => Cluster.Machines[silo].Silo!;

    public static IList<string> Names(int count) => [.. Enumerable.Range(1, count).Select(static one => $"s{one}")];

    public Task StartAsync(params int[] silos)
    {
        Array.ForEach(silos, silo => Cluster.Machines[silo].Start());

        // A start that fails must not be hidden by the supervisor's next one.
        var started = Array.ConvertAll(silos, silo => this[silo]);
        return UntilAsync(() => started.All(static silo => silo.IsActive));
    }

    /// <summary>Shuts silos down in order, all at the same time.</summary>
    public Task StopAsync(params int[] silos) => Task.WhenAll(silos.Select(silo => Cluster.Machines[silo].StopAsync()));

    public void Dispose() => Cluster.Destroy();

    public T Service<T>(int silo)
        where T : class => Remote.To(this[silo], static own => own.Services.GetRequiredService<T>());

    public IRaftGroup Group(int silo, int index = 0, string family = Pairs.Family) =>
        Remote.To(this[silo], own => own.Services.GetRequiredService<IRaftGroupFactory>().GetGroup(family, index));

    // The guard belongs to the grain's call filter, which only Orleans invokes.
    public IRaftManagementGrain Management(int silo) =>
        Remote.To<IRaftManagementGrain>(this[silo], static own => new RaftManagementGrain(
            own.Local,
            guard: null!,
            ports: null!
        ));

    public Task<RaftGroupStatus> MetaStatusAsync(int silo) => Management(silo).GetGroupAsync("$meta", 0);

    public Task InAsync(int silo, Action<SimSilo> code) =>
        this[silo]
            .Process.CallAsync(() =>
            {
                code(this[silo]);
                return Task.CompletedTask;
            });

    /// <summary>Changes settings that only this silo reads.</summary>
    public Task ReloadAsync(int silo, IConfigurationRoot settings, string key, string value) => InAsync(silo, _ =>
        {
            settings[key] = value;
            settings.Reload();
        });

    public Task<RaftHealth> HealthAsync(int silo) =>
        this[silo].Process.CallAsync(() => this[silo].Local.GetHealthWithClusterAsync(default));

    public async Task<HealthReportEntry> CheckAsync(int silo, string name)
    {
        var own = this[silo];
        var report = await own.Process.CallAsync(() =>
            own.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(check => check.Name == name)
        );
        return report.Entries[name];
    }

    public async Task<List<double>> ObserveAsync(int silo, string gauge)
    {
        var (values, scope) = (new List<double>(), this[silo].Services.GetRequiredService<IMeterFactory>());
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter.Scope == scope && instrument.Name == gauge)
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => values.Add(value));
        listener.Start();
        await InAsync(silo, _ => listener.RecordObservableInstruments());
        return values;
    }

    /// <summary>Waits until each running silo knows the groups of a family, and finds all groups fully replicated.</summary>
    public Task BecomeWholeAsync(string family = Pairs.Family) =>
        Task.WhenAll(
            Running.Select(silo =>
                UntilAsync(Management(silo).GetGroupsAsync, groups =>
                    groups.Any(group => group.Name == family) && groups.All(static group => group.IsWhole)
                )
            )
        );

    public Task<HealthReportEntry> UntilCheckAsync(int silo, string name, HealthStatus status, string text = "") =>
        UntilAsync(
            () => CheckAsync(silo, name),
            check => check.Status == status && check.Description!.Contains(text, StringComparison.Ordinal),
            $"{name} is {status} with '{text}'"
        );

    public Task UntilAsync(Func<bool> isSo, [CallerArgumentExpression(nameof(isSo))] string what = "") =>
        UntilAsync(() => Task.FromResult(isSo()), static holds => holds, what);

    public Task UntilDoneAsync(Func<Task> call, [CallerArgumentExpression(nameof(call))] string what = "") =>
        UntilAsync(
            async () =>
            {
                await call();
                return true;
            },
            static _ => true,
            what
        );

    /// <summary>Asks until the answer is as desired, and also again after the errors that the manual names.</summary>
    public async Task<T> UntilAsync<T>(
        Func<Task<T>> ask,
        Func<T, bool> isSo,
        [CallerArgumentExpression(nameof(isSo))] string what = ""
    )
    {
        // The pauses do not grow, because some scenarios judge the first moment at which the answer is right.
        for (var end = _world.Now + Limit; ; await _world.WaitAsync(Millis(100)))
        {
            var call = ask();
            var isAnswered = await Outcomes.OfAsync(call) is Outcome.Done;
            if (isAnswered && isSo(await call))
            {
                return await call;
            }

            if (_world.Now >= end)
            {
                var last = isAnswered ? Describe(await call) : call.Exception?.Message;
                throw new ViolationException($"waited {Limit.TotalSeconds} s in vain for {what}; last: {last}");
            }
        }
    }

    private static string Describe(object? answer) =>
        answer switch
        {
            IEnumerable parts and not string => string.Join('\n', parts.Cast<object>()),
            HealthReportEntry check => $"{check.Status}: {check.Description}",
            _ => $"{answer}",
        };

    private void ReplaceMix(ISiloBuilder orleans)
    {
        var directory = $"/simulated/{_world.Running.Name}";
        orleans.Services.Clear();
        orleans.AddRaft(raft =>
            (raft.InitialSilos, raft.DataDirectory, raft.LeaderBalancing) = (Names(3), directory, false)
        );
        orleans.Services.AddHealthChecks().AddRaft().AddRaftMaintenance();
        orleans.Services.AddSingleton<ILogger<RaftHost>>(
            new WarningLog(new SimLogger(Cluster, nameof(RaftHost)), this)
        );
    }

    private sealed class WarningLog(ILogger log, Scene scene) : ILogger<RaftHost>
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => log.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (!scene.ExpectsFaults || (RaftEvent)eventId.Id is not RaftEvent.ReplicaFaulted)
            {
                log.Log(logLevel, eventId, state, exception, formatter);
            }

            if (logLevel >= LogLevel.Warning)
            {
                scene.Warnings.Add(formatter(state, exception));
            }
        }
    }
}
