using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>SIGTERM in the stages of a silo's start.</summary>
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
}
