using System.Diagnostics;
using Xunit;

namespace Orleans.Raft.Package.Tests;

[Trait("Suite", "Nightly")]
public sealed class AspireTests
{
    [Fact]
    public async Task One_call_in_an_app_host_runs_three_healthy_silos_that_a_client_reaches()
    {
        const string Lines = """
            dotnet build samples/Aspire -c Release -m:1 -v q
            dotnet run -c Release --project test/Aspire/Host -- 11460
            """;
        var start = new ProcessStartInfo("bash", ["-e", "-c", Lines]) { WorkingDirectory = Workshop.Repository };
        await using var shell = new Child(Programs.ForBuild(start)) { Limit = TimeSpan.FromMinutes(10) };
        var printed = await shell.WaitForSuccessAsync();
        string[] expected =
        [
            "'shop' and 'other' would share ports. Pass firstPort: 11472 or more.",
            "The client has found 3 silos.",
            "The counter is 1.",
            "In a test, the counter is 0.",
            "Without a health path, 3 silos have an endpoint.",
            "The silos run in Development.",
            "The console answers OK.",
            "3 silos have a directory.",
        ];
        Assert.All(expected, line => Assert.Contains(line, printed, StringComparison.Ordinal));
    }
}
