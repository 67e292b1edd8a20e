using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Package.Tests;

/// <summary>What Linux can show of Windows: a build for it under Wine, and the commands for its shell.</summary>
[Trait("Suite", "Nightly")]
public sealed class WindowsTests(ITestOutputHelper output)
{
    [SkippableFact]
    public async Task A_build_for_Windows_splits_copies_backs_up_and_restores_in_a_path_that_is_not_ASCII()
    {
        Requires.Command("wine", "wine wine64");
        using var workshop = new Workshop();
        var project = await PackageTests.MakeQuickStartAsync(workshop);
        var program = Path.Combine(Workshop.Repository, "test/Orleans.Raft.Package.Tests/Windows/Program.cs");
        File.Copy(program, Path.Combine(project, "Program.cs"), overwrite: true);

        // Wine's first start would offer to download Mono and Gecko. Its server outlives the program unless it is ended.
        var printed = await workshop.RunAsync(
            $"""
            dotnet publish --runtime win-x64 --self-contained -p:UseSharedCompilation=false -o ~/windows
            export LC_ALL=C.UTF-8 WINEPREFIX=~/wine WINEDEBUG=-all
            trap 'wineserver --kill || true; wineserver --wait' EXIT
            WINEDLLOVERRIDES='mscoree,mshtml=' wine wineboot --init
            wine ~/windows/counter.exe {string.Join(' ', LoopbackPorts.Take(6))}
            """,
            project
        );
        output.WriteLine(printed);
        string[] expected =
        [
            "Windows: True",
            "Split into raft/1: 400 intact",
            "is installed.",
            "Equal replicas: 2",
            "Large table file: True",
            "Restored: 400 intact",
        ];
        Assert.All(expected, line => Assert.Contains(line, printed, StringComparison.Ordinal));
        Assert.True(File.Exists(Path.Combine(project, "données-数据", "s2", "state", "CURRENT")));
    }

    [SkippableFact]
    public async Task The_commands_of_the_quick_start_and_of_Getting_started_run_in_PowerShell()
    {
        Requires.That(
            (Environment.GetEnvironmentVariable("PATH") ?? "")
                .Split(Path.PathSeparator)
                .Any(static folder => File.Exists(Path.Combine(folder, "pwsh"))),
            "the command 'pwsh' (the package powershell of conda-forge)"
        );
        using var workshop = new Workshop();
        var (commands, program) = await PackageTests.ReadQuickStartAsync();
        await RunAsync(commands, Workshop.Repository);
        workshop.Write("counter/Program.cs", program);
        var counted = await RunAsync(
            $"dotnet run -- --Orleans:Endpoints:SiloPort={PackageTests.FreePort()}",
            Path.Combine(workshop.Home, "counter")
        );
        Assert.Contains("Run number 1.", counted, StringComparison.Ordinal);

        // The page says to leave that line out after the quick start.
        var page = await File.ReadAllTextAsync(Path.Combine(Workshop.Repository, "docs/getting-started.md"));
        var lines = PackageTests.Block(page, "bash").Split('\n');
        await RunAsync(
            string.Join('\n', lines.Where(static line => !line.Contains("add source", StringComparison.Ordinal))),
            Workshop.Repository
        );
        Assert.True(File.Exists(Path.Combine(workshop.Home, ".dotnet", "tools", "orleans-raft")));
        Assert.Contains(
            "Orleans.Raft.Admin",
            await File.ReadAllTextAsync(Path.Combine(workshop.Home, "tickets", "tickets.csproj")),
            StringComparison.Ordinal
        );

        Task<string> RunAsync(string script, string folder)
        {
            // On Linux, PowerShell expands it for other programs. On Windows, not all versions do.
            Assert.DoesNotContain('~', script);
            workshop.Write(
                "steps.ps1",
                $"$ErrorActionPreference = 'Stop'; $PSNativeCommandUseErrorActionPreference = $true\n{script}"
            );
            return workshop.RunAsync(
                (folder == Workshop.Repository ? PackageTests.BuiltAlready : "")
                    + "POWERSHELL_TELEMETRY_OPTOUT=1 POWERSHELL_UPDATECHECK=Off pwsh -NoProfile -File ~/steps.ps1",
                folder
            );
        }
    }
}
