using System.Globalization;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Serialization;
using Orleans.Storage;

namespace RigApplication;

/// <summary>
/// A silo whose providers are in its settings file. It answers questions on its input, so that watching it needs no
/// gateway, and ends with that input, so that it never outlives the rig.
/// </summary>
internal static class SiloProgram
{
    private static async Task Main()
    {
        var builder = Host.CreateApplicationBuilder();
        builder.UseOrleans(silo =>
        {
            if (builder.Configuration["Orleans:GrainStorage:raft:ProviderType"] == "Raft")
            {
                silo.AddRaftAdmin();
            }

            if (builder.Configuration.GetSection("Orleans:Journaling").Exists())
            {
                silo.UseRaftDurableJobs();

                // As on a silo that has run for some minutes. Until then, Orleans runs only a few jobs at once.
                silo.Configure<DurableJobsOptions>(static jobs => jobs.ConcurrencySlowStartEnabled = false);
            }
        });
        builder.Services.AddHealthChecks().AddRaft().AddRaftMaintenance();
        if (builder.Configuration[TicketGrain.Setting] is not null)
        {
            builder.Services.Configure<RaftGrainStorageOptions>(WorkStore.Raft, static options =>
                options.Indexes.Add(TicketGrain.Open)
            );
        }

        if (builder.Configuration["Grains"] is { } grains)
        {
            builder.Services.AddSerializer(types => types.AddAssembly(Assembly.LoadFrom(grains)));
        }

        builder.Services.AddSingleton<WorkStore>();
        builder.Services.AddKeyedSingleton<IGrainStorage, LimitedStorage>(LimitedStorage.Name);
        builder.Services.AddPlacementDirector<LastSiloPlacement, LastSiloDirector>();
        var host = builder.Build();
        new Thread(() => Serve(host.Services)) { IsBackground = true }.Start();
        await host.RunAsync();
    }

    private static void Serve(IServiceProvider services)
    {
        while (Console.ReadLine() is { } line)
        {
            try
            {
                Console.WriteLine($"> {AnswerAsync(services, line.Split(' ')).GetAwaiter().GetResult()}");
            }
            catch (Exception exception)
            {
                Console.WriteLine($"> failed: {exception.Message.ReplaceLineEndings(" ")}");
            }
        }

        Environment.Exit(1);
    }

    private static async Task<object> AnswerAsync(IServiceProvider services, string[] question)
    {
        var store = services.GetRequiredService<WorkStore>();
        var management = services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var members = services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Members.Values;
        return question switch
        {
            ["resident-kib"] => (int)(Environment.WorkingSet >> 10),
            ["heap-kib"] => (int)(GC.GetTotalMemory(forceFullCollection: true) >> 10),
            ["processors"] => Environment.ProcessorCount,
            ["members"] => members.Count(static member => member.Status != SiloStatus.Dead),
            ["leads"] => LocalVoter.Leads(services) ? 1 : 0,
            ["weak-groups"] => (await management.GetGroupsAsync()).Count(static group => !group.IsWhole),
            ["check", var name] => await CheckAsync(name),
            ["backup", var name] => (await Backups().CreateAsync(name)).Name,
            ["restore", var name] => (await Backups().RestoreAsync(name)).Parts.Sum(static part => part.Records),
            ["die-restoring", var name] => await Backups().RestoreAsync(name, progress: new KillingProgress()),
            ["import", var first, var count] => await TicketGrain.ImportAsync(services, Number(first), Number(count)),
            ["time-writes"] => await store.TimeWritesAsync(),
            ["written", var batch] => store.CountWritten(batch),
            ["stored", var type, var batch, var count, var times] => await store.CountStoredAsync(
                type,
                batch,
                Number(count),
                Number(times)
            ),
            _ => throw new ArgumentException($"'{string.Join(' ', question)}' is no question.", nameof(question)),
        };

        async Task<string> CheckAsync(string name)
        {
            var report = await services
                .GetRequiredService<HealthCheckService>()
                .CheckHealthAsync(one => one.Name == name);
            return $"{report.Status}: {report.Entries[name].Description}".ReplaceLineEndings(" ");
        }

        IRaftBackups Backups() => services.GetRequiredService<IRaftBackups>();

        static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }
}
