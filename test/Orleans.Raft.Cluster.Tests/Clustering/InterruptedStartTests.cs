using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>SIGTERM in the stages of a silo's start, and an exit without a stop.</summary>
[Trait("Pace", "Light")]
public sealed class InterruptedStartTests(ITestOutputHelper output)
{
    private const int Aborted = 134;

    [Theory]
    [InlineData(ServiceLifecycleStage.RuntimeInitialize, "returns", 0)]
    [InlineData(ServiceLifecycleStage.RuntimeGrainServices - 1, "canceled", 0)]
    [InlineData(ServiceLifecycleStage.BecomeActive - 11, "lonely", 0)]
    [InlineData(ServiceLifecycleStage.Active - 1, "returns", 0)]
    [InlineData(ServiceLifecycleStage.RuntimeInitialize, "fails", Aborted)]
    public async Task The_process_ends_normally_unless_the_start_has_failed(int stage, string ending, int code)
    {
        using var folder = new TemporaryDirectory();
        var ports = LoopbackPorts.Take(2);
        await using var silo = new Child(
            Programs.Command(
                SiloPrograms.Clustering,
                $"stopped {ports[0]} {ports[1]} {stage} {ending}",
                folder: folder.Path
            )
        );
        await silo.WaitForAsync(static answer => answer == "waiting");
        var ended = await silo.TerminateAsync();
        output.WriteLine(silo.Output);
        Assert.Equal(code, ended);
        Assert.Equal(code != 0, silo.Output.Contains("Unhandled exception", StringComparison.Ordinal));
    }

    [SkippableFact]
    public async Task A_process_that_exits_while_its_silo_writes_ends_with_its_own_code()
    {
        Requires.That(OperatingSystem.IsLinux(), "Linux, whose C library can slow an exit down");
        using var folder = new TemporaryDirectory();
        var command = $"exiting {LoopbackPorts.Take(1)[0]} data";
        var printed = await Child.RunAsync(Programs.Command(SiloPrograms.Clustering, command, folder: folder.Path));
        Assert.DoesNotContain("Unhandled exception", printed, StringComparison.Ordinal);
    }
}
