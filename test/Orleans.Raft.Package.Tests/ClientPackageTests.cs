using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>Clients outside the checkout: one with the client's package alone, one with the silo's beside it.</summary>
public sealed class ClientPackageTests
{
    /// <summary>All projects take the packages from <c>~/made</c>.</summary>
    private const string Settings = """
        <Project>
          <PropertyGroup>
            <TargetFramework>net11.0</TargetFramework>
            <ImplicitUsings>enable</ImplicitUsings>
            <Nullable>enable</Nullable>
            <RestoreAdditionalProjectSources>$(MSBuildThisFileDirectory)made</RestoreAdditionalProjectSources>
          </PropertyGroup>
        </Project>
        """;

    private const string Contract = """
        namespace Contract;

        public interface IEcho : Orleans.IGrainWithStringKey
        {
            Task<string> Say(string text);
        }

        [Orleans.GenerateSerializer]
        public sealed class Said
        {
            [Orleans.Id(0)]
            public string Text { get; set; } = "";
        }
        """;

    /// <summary>Takes the voter's address from its second argument, else all of clustering from configuration.</summary>
    private const string Front = """
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;
        using Microsoft.Extensions.Logging;
        using Orleans;
        using Orleans.Hosting;
        using Orleans.Raft;

        internal static class Front
        {
            public static readonly RaftIndex<Contract.Said> ByText = RaftIndex.For<Contract.IEcho, Contract.Said>("said")
                .On("by-text", said => said.Text)
                .Include("length", said => said.Text.Length);

            public static async Task RunAsync(string[] args)
            {
                var builder = Host.CreateApplicationBuilder();
                builder.Logging.ClearProviders();
                builder.UseOrleansClient(client =>
                {
                    if (args.Length > 1)
                    {
                        client.UseRaftClustering(clustering => clustering.Voters["s1"] = args[1]);
                    }
                });
                using var host = builder.Build();
                await host.StartAsync();
                var grains = host.Services.GetRequiredService<IGrainFactory>();
                Console.WriteLine(await grains.GetGrain<Contract.IEcho>("e").Say(args[0]));
                var query = host.Services.GetRequiredService<IClusterClient>().GetRaftStateReader().Query(ByText);
                var found = await query.FirstOrDefaultAsync();
                Console.WriteLine($"Found {found!.State.Text} with {await query.SumAsync<int>("length")} letters.");
                await host.StopAsync();
            }
        }
        """;

    /// <summary>A silo if its argument is a port, else a client.</summary>
    private const string Silo = """
        using Microsoft.Extensions.Hosting;
        using Microsoft.Extensions.Logging;
        using Orleans;
        using Orleans.Configuration;
        using Orleans.Hosting;
        using Orleans.Runtime;

        if (!int.TryParse(args[0], out var port))
        {
            await Front.RunAsync(args);
            return;
        }

        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.UseOrleans(silo =>
            silo.Configure<SiloOptions>(options => options.SiloName = "s1")
                .ConfigureEndpoints(System.Net.IPAddress.Loopback, port, port + 100)
                .UseRaft(raft => raft.DataDirectory = "data")
                .AddRaftGrainStorageAsDefault(options =>
                {
                    options.Indexes.Add(Front.ByText);
                    options.OpenToClients(Front.ByText);
                })
        );
        using var host = builder.Build();
        await host.StartAsync();
        Console.WriteLine("started");
        Console.ReadLine();
        await host.StopAsync();

        public sealed class Echo([PersistentState("said")] IPersistentState<Contract.Said> said) : Grain, Contract.IEcho
        {
            public async Task<string> Say(string text)
            {
                said.State.Text = text;
                await said.WriteStateAsync();
                return $"The grain says {text}.";
            }
        }

        // The calls of silos and clients have one name, and must not be ambiguous.
        internal static class Earlier
        {
            public static void Configure(ISiloBuilder silo, IClientBuilder client)
            {
                silo.UseRaftClustering(Set).UseRaftClustering();
                client.UseRaftClustering(Set).UseRaftClustering();
            }

            private static void Set(RaftClusteringOptions options) => options.Secret = "secret";
        }
        """;

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_client_calls_and_queries_without_the_storage_engine_and_may_have_the_silos_package_as_well()
    {
        using var workshop = new Workshop();
        await workshop.RunAsync(
            PackageTests.BuiltAlready + "dotnet pack src/Orleans.Raft.Storage -o ~/made",
            Workshop.Repository
        );
        workshop.Write("Directory.Build.props", Settings);
        workshop.Write("contract/IEcho.cs", Contract);
        workshop.Write(
            "contract/contract.csproj",
            Project("Library", Package("Microsoft.Orleans.Sdk", Workshop.OrleansVersion))
        );
        workshop.Write("front/Front.cs", Front);
        workshop.Write("front/Program.cs", "await Front.RunAsync(args);");
        workshop.Write("both/Front.cs", Front);
        workshop.Write("both/Program.cs", Silo);

        // The contract's Orleans is newer than the runtime that our packages ask for.
        var references = Package("Orleans.Raft.Client") + Shared;
        workshop.Write("front/front.csproj", Project("WinExe", references));
        var refused = await workshop.RunAsync("! dotnet build front -v q", workshop.Home);
        Assert.Contains($"error ORLEANSRAFT002: {OrleansPackage("Server")}", refused, StringComparison.Ordinal);
        await workshop.RunAsync("dotnet build front -v q -p:NoWarn=ORLEANSRAFT002", workshop.Home);
        references += OrleansPackage("Server");
        workshop.Write("front/front.csproj", Project("Exe", references));
        references += Package("Orleans.Raft.Storage");
        workshop.Write("both/both.csproj", Project("Exe", references));

        var port = PackageTests.FreePort();
        var printed = await workshop.RunAsync(
            $$"""
            dotnet build front -o front/out -v q
            dotnet build both -o both/out -v q
            coproc SILO { dotnet both/out/both.dll {{port}}; }
            silo=$SILO_PID
            exec {ending}>&${SILO[1]}
            read -r started <&${SILO[0]}
            dotnet front/out/front.dll front 127.0.0.1:{{port + 200}}
            dotnet both/out/both.dll both 127.0.0.1:{{port + 200}}
            export Orleans__Clustering__ProviderType=Raft Orleans__Clustering__Voters__s1=127.0.0.1:{{port + 200}}
            export Orleans__GrainStorage__raft__ProviderType=Raft Orleans__Reminders__ProviderType=Raft
            export Orleans__GrainDirectory__Default__ProviderType=RaftSingleActivation
            dotnet front/out/front.dll front-configured
            dotnet both/out/both.dll both-configured
            echo >&$ending
            wait $silo
            """,
            workshop.Home
        );

        Assert.All(["front", "both", "front-configured", "both-configured"], text =>
        {
            Assert.Contains($"The grain says {text}.", printed, StringComparison.Ordinal);
            Assert.Contains($"Found {text} with {text.Length} letters.", printed, StringComparison.Ordinal);
        });
        Assert.DoesNotContain("ORLEANSRAFT002", printed, StringComparison.Ordinal);
        Assert.Empty(FilesOfTheEngine("front"));
        Assert.NotEmpty(FilesOfTheEngine("both"));

        IEnumerable<string> FilesOfTheEngine(string project) =>
            Directory
                .EnumerateFiles(Path.Combine(workshop.Home, project, "out"), "*", Everywhere)
                .Where(file => Path.GetFileName(file).Contains("rocksdb", StringComparison.OrdinalIgnoreCase));
    }

    private const string Shared = """<ProjectReference Include="../contract/contract.csproj" />""";

    private static EnumerationOptions Everywhere => new() { RecurseSubdirectories = true };

    private static string Package(string name, string version = "0.8.0") =>
        $"""<PackageReference Include="{name}" Version="{version}" />""";

    private static string OrleansPackage(string name) => Package($"Microsoft.Orleans.{name}", Workshop.OrleansVersion);

    private static string Project(string output, string references) =>
        $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup><OutputType>{output}</OutputType></PropertyGroup>
              <ItemGroup>{references}</ItemGroup>
            </Project>
            """;
}
