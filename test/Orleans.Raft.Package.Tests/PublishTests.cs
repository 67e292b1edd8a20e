using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>The README's quick start, published in the ways in which silos are deployed.</summary>
[Trait("Suite", "Nightly")]
public sealed class PublishTests
{
    [Fact]
    public async Task A_silo_runs_self_contained_and_as_a_single_file_and_says_so_when_its_native_library_is_missing()
    {
        using var workshop = new Workshop();
        var project = await PackageTests.MakeQuickStartAsync(workshop);
        await workshop.RunAsync(
            """
            publish() { dotnet publish --use-current-runtime --self-contained -p:UseSharedCompilation=false "$@"; }
            publish -o ~/folder
            publish -o ~/"beside it" -p:PublishSingleFile=true
            publish -o ~/made -p:PublishSingleFile=true -p:IncludeNativeLibrariesForSelfExtract=true
            mkdir ~/alone ~/lacking ~/work
            mv ~/made/counter ~/alone
            cp ~/"beside it"/counter ~/lacking
            """,
            project
        );

        Assert.Single(Directory.GetFiles(Path.Combine(workshop.Home, "folder"), "librocksdb*"));

        // One working directory, so that each program finds what the one before has written.
        var (work, port) = (Path.Combine(workshop.Home, "work"), PackageTests.FreePort());
        string[] folders = ["folder", "beside it", "alone"];
        foreach (var (run, folder) in folders.Index())
        {
            var printed = await workshop.RunAsync($"~/'{folder}'/counter --Orleans:Endpoints:SiloPort={port}", work);
            Assert.Contains($"Run number {run + 1}.", printed, StringComparison.Ordinal);
        }

        var refusal = await workshop.RunAsync($"! ~/lacking/counter --Orleans:Endpoints:SiloPort={port}", work);
        Assert.Contains("IncludeNativeLibrariesForSelfExtract=true", refusal, StringComparison.Ordinal);
    }
}
