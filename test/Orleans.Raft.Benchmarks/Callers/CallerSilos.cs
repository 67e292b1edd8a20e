using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Callers;

/// <summary>
/// Three processes of this program on a <see cref="SiloRig"/>, with .NET's default settings. They have all stores that
/// are compared, and give each Orleans' binary serializer.
/// </summary>
internal static class CallerSilos
{
    /// <summary>A store like <c>raft</c>, in a cluster of its own whose connections are plain.</summary>
    public const string WithoutSecret = "raft-no-secret";

    /// <summary>The Raft providers that differ from <c>raft</c> in one option.</summary>
    public static readonly Dictionary<string, (string Option, string Value)> Variants = new()
    {
        ["raft-16"] = ("Groups", "16"),
        ["raft-64"] = ("Groups", "64"),
        ["raft-plain"] = ("Packing", "None"),
        ["raft-compressed"] = ("Packing", "Compress"),
    };

    public static SiloRig Prepare(
        BenchmarkArguments arguments,
        string[] stores,
        IEnumerable<StorageSettings> others,
        string benchmark = "callers"
    )
    {
        var log = arguments.Option("--log");
        var rig = new SiloRig(text => File.AppendAllText(log ?? "/dev/null", text), arguments.DataDirectory)
        {
            Program = typeof(CallerSilos).Assembly.Location,
            Arguments = $"{benchmark} {IBenchmark.ChildFlag}",
            Variables = { ["DOTNET_TC_QuickJit"] = "1", ["DOTNET_TieredPGO"] = "1" },
        };
        foreach (var (name, (option, value)) in Variants.IntersectBy(stores, static one => one.Key))
        {
            rig.Settings[$"Orleans:GrainStorage:{name}:ProviderType"] = "Raft";
            rig.Settings[$"Orleans:GrainStorage:{name}:{option}"] = value;
        }

        if (stores.Contains(Documents.Placed))
        {
            rig.Settings[Documents.Placed] = "true";
        }

        foreach (var other in others)
        {
            rig.Settings[$"Stores:{other.Name}:{other.Kind}"] = other.Setting;
        }

        SetVariables(rig, arguments.Option("--runtime") ?? "");
        return rig;
    }

    /// <summary>Sets variables of the runtime, from a list such as <c>TieredPGO=0,TC_QuickJit=0</c>.</summary>
    public static void SetVariables(SiloRig rig, string list)
    {
        foreach (var pair in list.Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            rig.Variables[$"DOTNET_{pair.Split('=')[0]}"] = pair.Split('=')[1];
        }
    }

    public static async Task StartAsync(SiloRig rig)
    {
        await rig.StartAsync(rig.Voters);
        await rig.ConnectAsync();
    }

    /// <summary>The cluster of <see cref="WithoutSecret"/>; null if that is not among the stores.</summary>
    public static async Task<SiloRig?> StartWithoutSecretAsync(BenchmarkArguments arguments, string[] stores)
    {
        if (!stores.Contains(WithoutSecret))
        {
            return null;
        }

        var rig = Prepare(arguments, [], []);
        rig.Settings.Remove("Orleans:Clustering:Secret");
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        rig.Settings[$"Orleans:GrainStorage:{WithoutSecret}:ProviderType"] = "Raft";
        await StartAsync(rig);
        return rig;
    }

    /// <summary>Runs one silo until its input ends.</summary>
    public static async Task ServeAsync(Action<ISiloBuilder>? configure = null)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.UseOrleans(silo =>
        {
            silo.Services.AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>();
            configure?.Invoke(silo);

            // These classes would give the provider a group for each silo.
            if (builder.Configuration[Documents.Placed] is null)
            {
                silo.Configure<GrainTypeOptions>(static types =>
                    types.Classes.ExceptWith([typeof(PlacedDocumentGrain), typeof(PlacedStateGrain)])
                );
            }

            silo.AddLogStorageBasedLogConsistencyProvider();
            foreach (var store in builder.Configuration.GetSection("Stores").GetChildren())
            {
                var kind = store.GetChildren().Single();
                new StorageSettings(Enum.Parse<StorageKind>(kind.Key), store.Key, kind.Value!).AddTo(silo);
            }
        });
        var input = Task.Factory.StartNew(
            Console.In.ReadToEnd,
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await await Task.WhenAny(builder.Build().RunAsync(), input);
    }
}
