using System.Reflection;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Builds <c>test/ReleaseSilo</c> as a user would: outside the checkout, on the packages of this build, and with a version
/// of Orleans of its own choice. Its chains have a state in place of their journal.
/// </summary>
public sealed class PackagedSilos : IDisposable
{
    private static readonly string[] Packages = ["Server", "Connections.Security", "Reminders", "Streaming"];

    private readonly TemporaryDirectory _home = new();
    private readonly HashSet<string> _packed = [];

    /// <summary>The version that the packages are compiled against.</summary>
    public static string Oldest { get; } =
        typeof(PackagedSilos)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static one => one.Key == "OldestOrleans")
            .Value!;

    /// <summary>The version that the other tests run on. Only its build has durable jobs.</summary>
    public static string Tested { get; } = $"{OrleansVersions.Tested}";

    /// <summary>The same, unless the workflow names a later release or prerelease.</summary>
    public static string Newest { get; } = Environment.GetEnvironmentVariable("ORLEANS_RAFT_NEWEST_ORLEANS") ?? Tested;

    /// <summary>Returns the path of the program.</summary>
    /// <param name="orleans">The version of Orleans.</param>
    /// <param name="isMixed">
    /// It has the test cluster, and references only Orleans' server, so that the other packages stay at the oldest version.
    /// </param>
    public async Task<string> BuildAsync(string orleans, bool isMixed = false)
    {
        var folder = Path.Combine(_home.Path, isMixed ? $"{orleans}-mixed" : orleans);
        var program = Path.Combine(folder, "out", "ReleaseSilo.dll");
        var package = $"Orleans.Raft.{(isMixed ? "Testing" : "Journaling")}";
        if (!_packed.Contains(package))
        {
#if DEBUG
            const string Built = "";
#else
            const string Built = "-p:NoBuild=true";
#endif
            await RunAsync(Programs.Repository, $"pack src/{package} {Built} -o \"{_home.Path}/made\"");
            _packed.Add(package);
        }

        if (!File.Exists(program))
        {
            Directory.CreateDirectory(folder);
            await File.WriteAllTextAsync(Path.Combine(folder, "ReleaseSilo.csproj"), ProjectOf(orleans, isMixed));
            await RunAsync(folder, "build -c Release -o out -p:RunAnalyzers=false");
        }

        return program;
    }

    public void Dispose() => _home.Dispose();

    private static async Task RunAsync(string folder, string arguments)
    {
        var (code, output) = await SiloBuild.RunAsync(folder, "dotnet", $"{arguments} --nologo -v q -m:1");
        Assert.True(code == 0, output);
    }

    // The packages of this build go into a folder of their own, or the next build would find these in the user's cache.
    private string ProjectOf(string orleans, bool isMixed)
    {
        var hasJobs = orleans == Tested && !isMixed;
        var optional =
            hasJobs ? "JOBS"
            : isMixed ? "TESTING"
            : "";
        var ours = typeof(IRaftBackups).Assembly.GetName().Version!.ToString(3);
        var test = Path.Combine(Programs.Repository, "test");
        var cache = Environment.GetEnvironmentVariable("NUGET_PACKAGES")
            ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        var references = Packages
            .Take(isMixed ? 1 : Packages.Length)
            .Select(name => Reference($"Microsoft.Orleans.{name}", orleans))
            .Append(
                hasJobs
                    ? Reference("Orleans.Raft.Journaling", $"{ours}-alpha.1")
                    : Reference(isMixed ? "Orleans.Raft.Testing" : "Orleans.Raft.Storage", ours)
            );
        return $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <Nullable>enable</Nullable>
                <InvariantGlobalization>true</InvariantGlobalization>
                <NuGetAudit>false</NuGetAudit>
                <WarningsAsErrors>NU1605;NU1608</WarningsAsErrors>
                <NoWarn>ORLEANSEXP005</NoWarn>
                <DefineConstants>PACKAGED;NO_JOURNALS;VOUCHERS;HOLDS;{optional}</DefineConstants>
                <RestoreAdditionalProjectSources>{_home.Path}/made</RestoreAdditionalProjectSources>
                <RestorePackagesPath>{_home.Path}/packages</RestorePackagesPath>
                <RestoreAdditionalProjectFallbackFolders>{cache}</RestoreAdditionalProjectFallbackFolders>
              </PropertyGroup>
              <ItemGroup>
                {string.Concat(references)}
                <Compile Include="{test}/ReleaseSilo/*.cs" Exclude="{test}/ReleaseSilo/GoldenPatches.cs" />
                <Compile Remove="{test}/ReleaseSilo/GoldenAccounts.cs" />
                <Compile Include="{test}/ClusteringSilo/Note.cs;{test}/ClusteringSilo/ReminderCaller.cs" />
                <Compile Include="{test}/ClusteringSilo/SiloArguments.cs;{test}/ClusteringSilo/StorageCaller.cs" />
                <Compile Include="{test}/Orleans.Raft.TestSupport/LoopbackPorts.cs" />
                <Using Include="Orleans.Raft.Testing" />
              </ItemGroup>
            </Project>
            """;

        static string Reference(string name, string version) =>
            $"""<PackageReference Include="{name}" Version="{version}" />""";
    }
}
