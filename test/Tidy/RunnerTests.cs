using System.Diagnostics;
using Xunit;

namespace Orleans.Raft.Tidy;

/// <summary>The decisions of <c>test/run</c>, in a copy that has <c>fake-dotnet.sh</c> in place of the SDK.</summary>
public sealed class RunnerTests : IDisposable
{
    private const string Run = "bash test/run --no-build Sample";

    private readonly string _root = Directory.CreateTempSubdirectory("runner-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("pass pass", "", "", "2 passed, 0 failed, 0 skipped")]
    [InlineData("pass repeat", "pass", "t2", "2 passed, 0 failed, 0 skipped")]
    [InlineData("pass repeat", "repeat", "t2", "1 passed, 1 failed, 0 skipped")]
    [InlineData("repeat", "skip", "t1", "0 passed, 1 failed, 0 skipped")]
    [InlineData("repeat", "", "t1", "0 passed, 1 failed, 0 skipped")]
    [InlineData("repeat", "pass crash", "t1", "0 passed, 1 failed, 0 skipped")]
    [InlineData("final plain", "pass", "", "0 passed, 2 failed, 0 skipped")]
    [InlineData("final repeat", "pass", "t2", "1 passed, 1 failed, 0 skipped")]
    [InlineData("repeat final:1", "pass pass", "", "0 passed, 2 failed, 0 skipped")]
    [InlineData("repeat repeat:1", "pass pass", "t1", "2 passed, 0 failed, 0 skipped")]
    [InlineData("repeat crash", "pass", "t1", "1 passed, 1 failed, 0 skipped")]
    [InlineData("pass crash", "pass", "", "1 passed, 1 failed, 0 skipped")]
    [InlineData("repeat repeat", "pass", "t1 t2", "2 passed, 0 failed, 0 skipped")]
    [InlineData("repeat repeat repeat", "pass", "t1 t2 t3", "2 passed, 1 failed, 0 skipped")]
    [InlineData("repeat repeat repeat repeat repeat repeat", "pass", "", "0 passed, 6 failed, 0 skipped")]
    public async Task A_run_is_green_only_if_at_most_two_repeatable_failures_pass_when_they_are_repeated(
        string first,
        string again,
        string repeated,
        string sum
    )
    {
        var (code, lines) = await RunAsync($"FIRST='{first}' AGAIN='{again}' {Run}");

        Assert.Equal(sum, lines[^1]);
        Assert.Equal(sum.Contains(" 0 failed", StringComparison.Ordinal) ? 0 : 1, code);
        Assert.Equal(repeated, string.Join(' ', await File.ReadAllLinesAsync(Path.Combine(_root, "repeated"))));
    }

    [Fact]
    public async Task A_flaky_test_is_shown_with_its_first_log_and_blocks_a_release_until_it_has_a_cause()
    {
        var (_, lines) = await RunAsync($"export FIRST=repeat AGAIN=pass; {Run}; {Run}");
        Assert.Contains(lines, static line => line.StartsWith("FLAKY Sample.t1 ", StringComparison.Ordinal));
        Assert.Contains("  the log of t1", lines);

        (var code, lines) = await RunAsync("bash eng/pack.sh");
        Assert.Equal(1, code);
        Assert.Single(lines, static line => line.StartsWith("Sample.t1 | ", StringComparison.Ordinal));

        var list = Path.Combine(_root, "test/flaky.txt");
        await File.WriteAllTextAsync(list, $"{(await File.ReadAllTextAsync(list)).TrimEnd()} It read too early.\n");
        Assert.Equal(0, (await RunAsync("bash eng/check-flaky.sh")).Code);
    }

    [Fact]
    public async Task The_limit_on_flaky_tests_applies_to_all_runs_of_the_gate_together()
    {
        var (code, lines) = await RunAsync(
            $"export ORLEANS_RAFT_FLAKY_SO_FAR=so-far AGAIN=pass; FIRST='repeat repeat' {Run} && FIRST=repeat {Run}"
        );

        Assert.Contains("2 passed, 0 failed, 0 skipped", lines);
        Assert.Equal((1, "0 passed, 1 failed, 0 skipped"), (code, lines[^1]));
    }

    [Fact]
    public async Task Stress_counts_each_test_over_all_copies_repeats_none_and_keeps_the_logs_of_failures()
    {
        var (code, lines) = await RunAsync(
            "FIRST='pass repeat' bash test/run --no-build --stress SampleTests --copies 2 --minutes 0"
        );

        Assert.Equal((1, "2 passed, 2 failed, 0 skipped"), (code, lines[^1]));
        Assert.Contains("        2      0  Sample.t1", lines);
        Assert.Contains("        0      2  Sample.t2", lines);
        Assert.Equal(2, Directory.GetFiles(_root, "failure-2.log", SearchOption.AllDirectories).Length);
        Assert.Empty(await File.ReadAllLinesAsync(Path.Combine(_root, "repeated")));
    }

    private async Task<(int Code, string[] Lines)> RunAsync(string command)
    {
        const string Prepare = """
            exec 2>&1
            unset "${!ORLEANS_RAFT_@}"
            PATH=$PWD/bin:$PATH
            if [ ! -d test ]; then
              mkdir -p bin eng test/Tidy test/Orleans.Raft.{,Package.,Storage.,Cluster.}Tests test/Orleans.Raft.Simulation
              cp -r "$0"/test/{run,runner} test && cp "$0"/eng/{pack,check-flaky}.sh eng
              cp "$0/test/Tidy/fake-dotnet.sh" bin/dotnet && chmod +x bin/dotnet
              touch repeated test/flaky.txt test/Orleans.Raft.Tests/Orleans.Raft.Tests.csproj
              printf '[Fact]\npublic class SampleTests\n' >test/Orleans.Raft.Tests/SampleTests.cs
            fi
            """;
        var start = new ProcessStartInfo("bash", ["-c", $"{Prepare}\n{command}", Repository.Current.Root])
        {
            WorkingDirectory = _root,
            RedirectStandardOutput = true,
        };
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var process = Process.Start(start)!;
        var output = await process.StandardOutput.ReadToEndAsync(limit.Token);
        await process.WaitForExitAsync(limit.Token);
        return (process.ExitCode, output.Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }
}
