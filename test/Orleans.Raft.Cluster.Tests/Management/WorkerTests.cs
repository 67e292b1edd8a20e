using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

/// <summary>Holders beside workers that come and go, on real disks.</summary>
[Trait("Pace", "Waiting")]
public sealed class WorkerTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();
    private bool _hasOrders;

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Workers_get_no_replicas_at_the_first_start_or_of_a_later_family_and_are_forgotten_when_they_leave()
    {
        await using var silos = NewSilos("s1 s2 s3 web-a s4");
        await silos.StartAsync(0, 1, 2, 3, 4);
        await silos.BecomeWholeAsync();
        _hasOrders = true;
        foreach (var silo in (int[])[4, 3, 2, 1, 0])
        {
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
            await UntilAsync(silos[silo], "raft-ready", HealthStatus.Healthy);
        }

        for (var group = 0; group < 4; group++)
        {
            await SiloSet.SetAsync(Orders(silos[3], group), "k", $"v{group}");
        }

        Assert.Equal(
            ["s1 True 9", "s2 True 9", "s3 True 9", "s4 False 0", "web-a False 0"],
            (await silos.Management(0).GetSilosAsync())
                .Select(static silo => $"{silo.Silo} {silo.IsHolder} {silo.Replicas}")
                .Order()
        );

        await silos.StopAsync(4, 3);
        await Until.AsyncTrue(silos.Management(1).GetSilosAsync, static found => found.Length == 3);
        foreach (var silo in silos.Running)
        {
            var raft = silos[silo].GetRequiredService<LocalRaft>().Opened;
            await Until.AsyncTrue(() => Task.FromResult(raft.Channels.Senders.Count()), static count => count == 2);
            await Until.AsyncTrue(
                () => Task.FromResult(Observe(silos[silo], "orleans-raft-lane-up")),
                static up => up is [1, 1]
            );
            await UntilAsync(silos[silo], "raft", HealthStatus.Healthy);
        }

        Assert.Equal(0, await silos.Management(0).RemoveSiloAsync("web-a"));
        await Assert.ThrowsAsync<RaftException>(() => silos.Management(0).RemoveSiloAsync("typo"));

        // A forgotten worker may return, with the directory that it had.
        await silos.StartAsync(3);
        for (var group = 0; group < 4; group++)
        {
            Assert.Equal($"v{group}", await SiloSet.GetAsync(Orders(silos[3], group), "k"));
        }

        await UntilAsync(silos[3], "raft-ready", HealthStatus.Healthy);
    }

    private static IRaftGroup Orders(IServiceProvider silo, int index) =>
        silo.GetRequiredService<IRaftGroupFactory>().GetGroup("orders", index);

    private static async Task<HealthReportEntry> UntilAsync(
        IServiceProvider silo,
        string check,
        HealthStatus status,
        string text = ""
    )
    {
        var checks = silo.GetRequiredService<HealthCheckService>();
        var entry = default(HealthReportEntry);
        await Until.AsyncTrue(
            async () =>
            {
                entry = (await checks.CheckHealthAsync(known => known.Name == check)).Entries[check];
                return entry.Description!;
            },
            description => entry.Status == status && description.Contains(text, StringComparison.Ordinal)
        );
        return entry;
    }

    private static List<double> Observe(IServiceProvider silo, string gauge)
    {
        var (values, scope) = (new List<double>(), silo.GetRequiredService<IMeterFactory>());
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == scope && instrument.Name == gauge)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => values.Add(value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }

    // The first three found the cluster. Every silo has a configured directory, as where all share one settings file.
    private SiloSet NewSilos(string names) =>
        new(
            names.Split(' ').Length,
            (orleans, silo) =>
            {
                var name = names.Split(' ')[silo];
                orleans
                    .Configure<SiloOptions>(options => options.SiloName = name)
                    .AddRaft(options =>
                    {
                        options.InitialSilos = SiloSet.Names(3);
                        options.DataDirectory = Path.Combine(_data.Path, name);
                        options.ReplacementDelay = TimeSpan.FromSeconds(2);
                    })
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 4)
                    .ConfigureServices(services => services.AddHealthChecks().AddRaft());
                if (_hasOrders)
                {
                    orleans.AddRaftGroup<KeyValueMachine>("orders", options => options.Groups = 4);
                }
            },
            canRestartFirst: true
        );
}
