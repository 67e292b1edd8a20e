using System.IO.Compression;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>What a user installs: the packages, and the README's way to use them.</summary>
public sealed partial class PackageTests
{
    [Fact]
    [Trait("Suite", "Slow")]
    public async Task The_READMEs_quick_start_runs_word_for_word_in_a_new_project_and_counts_on_the_second_time()
    {
        using var workshop = new Workshop();
        var project = await MakeQuickStartAsync(workshop);
        var port = FreePort();
        Assert.Contains(
            "ConfigurationSchema.json",
            await workshop.RunAsync("dotnet msbuild -getItem:JsonSchemaSegment", project),
            StringComparison.Ordinal
        );
        for (var run = 1; run <= 2; run++)
        {
            Assert.Contains(
                $"Run number {run}.",
                await workshop.RunAsync($"dotnet run -- --Orleans:Endpoints:SiloPort={port}", project),
                StringComparison.Ordinal
            );
        }

        // The default directory, so the count survives when the reader drops the line that sets it.
        Assert.True(File.Exists(Path.Combine(project, "raft-data", "silo", "identity")));
        await RunFromSettingsAloneAsync(workshop, project, port);
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task Packages_hold_readme_licence_notices_and_documentation_and_need_each_other_in_their_own_version()
    {
        using var workshop = new Workshop();
        await workshop.RunAsync(BuiltAlready + "dotnet pack src/Orleans.Raft.Admin -o ~/made", Workshop.Repository);

        var (raft, raftNeeds) = Read(workshop, "Orleans.Raft.0.8.0.nupkg");
        var (client, clientNeeds) = Read(workshop, "Orleans.Raft.Client.0.8.0.nupkg");
        var (storage, storageNeeds) = Read(workshop, "Orleans.Raft.Storage.0.8.0.nupkg");
        string[] papers = ["LICENSE", "README.md", "THIRD-PARTY-NOTICES.txt"];
        Assert.Superset(papers.Append("lib/net11.0/Orleans.Raft.xml").ToHashSet(), raft);
        Assert.Superset(papers.Append("lib/net11.0/Orleans.Raft.Client.xml").ToHashSet(), client);
        Assert.Contains("ConfigurationSchema.json", client);
        Assert.Superset(papers.Append("lib/net11.0/Orleans.Raft.Storage.xml").ToHashSet(), storage);
        Assert.True(File.Exists(Path.Combine(workshop.Home, "made", "Orleans.Raft.Storage.0.8.0.snupkg")));
        Assert.Equal("[10.3.1, 11.0.0)", raftNeeds["Microsoft.Orleans.Server"]);
        var (_, engineNeeds) = Read(workshop, "Orleans.Raft.Engine.0.8.0.nupkg");
        Assert.EndsWith(")", engineNeeds["RocksDB"], StringComparison.Ordinal);

        Assert.Equal(
            ["Google.Protobuf", "Microsoft.Extensions.Diagnostics.HealthChecks", "Microsoft.Orleans.Server"],
            raftNeeds.Keys
        );
        Assert.Equal(["Microsoft.Orleans.Streaming", "Orleans.Raft"], clientNeeds.Keys);
        Assert.Equal(
            [
                "Microsoft.Orleans.EventSourcing",
                "Microsoft.Orleans.Transactions",
                "Orleans.Raft.Clustering",
                "Orleans.Raft.Streams",
            ],
            storageNeeds.Keys
        );
        var (admin, adminNeeds) = Read(workshop, "Orleans.Raft.Admin.0.8.0.nupkg");
        Assert.Superset(papers.Append("lib/net11.0/Orleans.Raft.Admin.xml").ToHashSet(), admin);
        Assert.Equal(["Orleans.Raft.Storage"], adminNeeds.Keys);
        string[] ours =
        [
            adminNeeds["Orleans.Raft.Storage"],
            storageNeeds["Orleans.Raft.Clustering"],
            storageNeeds["Orleans.Raft.Streams"],
            engineNeeds["Orleans.Raft"],
            clientNeeds["Orleans.Raft"],
        ];
        Assert.All(ours, version => Assert.Equal("[0.8.0]", version));
    }

    [Theory]
    [Trait("Suite", "Nightly")]
    [InlineData("S3", "AWSSDK.S3 AWSSDK.SecurityToken")]
    [InlineData("Azure", "Azure.Storage.Blobs")]
    public async Task The_package_of_an_object_store_needs_only_its_vendors_SDK_and_the_storage(
        string store,
        string sdk
    )
    {
        using var workshop = new Workshop();
        var name = $"Orleans.Raft.Backup.{store}";
        await workshop.RunAsync(BuiltAlready + $"dotnet pack src/{name} -o ~/made", Workshop.Repository);
        var (files, needs) = Read(workshop, $"{name}.0.8.0.nupkg");
        Assert.Superset(new HashSet<string> { "LICENSE", "README.md", $"lib/net11.0/{name}.xml" }, files);
        Assert.Equal([.. sdk.Split(' '), "Orleans.Raft.Storage"], needs.Keys);
        Assert.Equal("[0.8.0]", needs["Orleans.Raft.Storage"]);
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task The_tool_is_installed_from_a_folder_and_inspects_a_data_directory()
    {
        using var workshop = new Workshop();
        await workshop.RunAsync(BuiltAlready + "dotnet pack src/Orleans.Raft.Tool -o ~/made", Workshop.Repository);
        var (files, needs) = Read(workshop, "Orleans.Raft.Tool.0.8.0.nupkg");
        Assert.Superset(new HashSet<string> { "LICENSE", "README.md", "THIRD-PARTY-NOTICES.txt" }, files);
        Assert.Empty(needs);

        var data = Path.Combine(workshop.Home, "raft-data", "s1");
        await using (var silos = new LocalSilos(1) { Service = "shop" })
        {
            await silos.StartAsync([0], (silo, _) => silo.AddRaft(raft => raft.DataDirectory = data).AddRaftEngine());
            await silos.StopAsync(0);
        }

        var printed = await workshop.RunAsync(
            """
            dotnet tool install Orleans.Raft.Tool --tool-path ~/tools --source ~/made
            ~/tools/orleans-raft --version
            ~/tools/orleans-raft inspect status raft-data/s1
            """,
            workshop.Home
        );
        Assert.Contains("\n0.8.0\n", printed, StringComparison.Ordinal);
        Assert.Contains("silo 's1' of service 'shop'", printed, StringComparison.Ordinal);
        Assert.EndsWith("\nclean\n", printed, StringComparison.Ordinal);
    }

    /// <summary>The README's commands and its program.</summary>
    internal static async Task<(string Commands, string Program)> ReadQuickStartAsync()
    {
        var readme = await File.ReadAllTextAsync(Path.Combine(Workshop.Repository, "README.md"));
        var quickStart = readme[readme.IndexOf("\n## Quick start\n", StringComparison.Ordinal)..];
        return (Block(quickStart, "bash"), Block(quickStart, "csharp"));
    }

    /// <summary>Makes the README's project, and returns its folder.</summary>
    internal static async Task<string> MakeQuickStartAsync(Workshop workshop)
    {
        var (commands, program) = await ReadQuickStartAsync();
        await workshop.RunAsync(BuiltAlready + commands, Workshop.Repository);
        var project = Path.Combine(workshop.Home, "counter");
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), program);
        return project;
    }

    /// <summary>Packing takes what the tests' own build has made, where that was a release build.</summary>
    public static string BuiltAlready =>
#if DEBUG
        "";
#else
        "export NoBuild=true\n";
#endif

    // The providers are in several packages, of which the program then names no type.
    private static async Task RunFromSettingsAloneAsync(Workshop workshop, string project, int port)
    {
        const string Report = """
            var clustering = host.Services.GetRequiredService<IMembershipTable>().GetType().Assembly.GetName().Name;
            var reminders = host.Services.GetRequiredService<IReminderTable>().GetType().Assembly.GetName().Name;
            var streams = host.Services.GetRequiredKeyedService<Orleans.Streams.IStreamProvider>("events");
            await streams.GetStream<int>(StreamId.Create("runs", "all")).OnNextAsync(1);
            Console.WriteLine($"{clustering}, {reminders}");
            await host.StopAsync();
            """;
        Directory.Delete(Path.Combine(project, "raft-data"), recursive: true);
        var (_, program) = await ReadQuickStartAsync();
        await File.WriteAllTextAsync(
            Path.Combine(project, "Program.cs"),
            program.Replace("silo => silo.UseRaft()", "_ => { }").Replace("await host.StopAsync();", Report)
        );
        await File.WriteAllTextAsync(
            Path.Combine(project, "appsettings.json"),
            $$"""
            {
              "Orleans": {
                "Name": "s1",
                "Endpoints": { "AdvertisedIPAddress": "127.0.0.1", "SiloPort": {{port}}, "GatewayPort": {{port
                + 100}} },
                "Raft": { "DataDirectory": "configured/s1" },
                "Clustering": { "ProviderType": "Raft", "Voters": "s1=127.0.0.1:{{port + 200}}" },
                "GrainDirectory": { "Default": { "ProviderType": "RaftSingleActivation" } },
                "GrainStorage": { "Default": { "ProviderType": "Raft" } },
                "Reminders": { "ProviderType": "Raft" },
                "Streaming": { "events": { "ProviderType": "Raft" } }
              }
            }
            """
        );
        var printed = await workshop.RunAsync("dotnet run", project);
        Assert.Contains(
            "Run number 1.\nOrleans.Raft.Clustering, Orleans.Raft.Streams",
            printed,
            StringComparison.Ordinal
        );
    }

    private static (HashSet<string> Files, SortedDictionary<string, string> Needs) Read(Workshop workshop, string file)
    {
        using var package = ZipFile.OpenRead(Path.Combine(workshop.Home, "made", file));
        using var about = package
            .Entries.Single(entry => entry.Name.EndsWith(".nuspec", StringComparison.Ordinal))
            .Open();
        var description = XDocument.Load(about);
        Assert.Equal("MIT", description.Descendants().First(element => element.Name.LocalName == "license").Value);
        var needs = description
            .Descendants()
            .Where(element => element.Name.LocalName == "dependency")
            .ToDictionary(element => element.Attribute("id")!.Value, element => element.Attribute("version")!.Value);
        return (
            [.. package.Entries.Select(entry => entry.FullName)],
            new SortedDictionary<string, string>(needs, StringComparer.Ordinal)
        );
    }

    internal static string Block(string page, string language) =>
        CodeBlock().Matches(page).First(block => block.Groups[1].Value == language).Groups[2].Value;

    // The program takes the port after it for clients and the one after that for clustering, each 100 further on.
    public static int FreePort() => LoopbackPorts.TakeAt([0, 100, 200]);

    [GeneratedRegex(@"```(\w+)\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex CodeBlock();
}
