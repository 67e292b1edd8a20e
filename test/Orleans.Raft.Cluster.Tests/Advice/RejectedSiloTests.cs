using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who has restarted one of three silos with a wrong secret.</summary>
public sealed class RejectedSiloTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Both_sides_name_the_rejection_and_neither_calls_the_other_down()
    {
        await using var silos = AdviceRig.Create(output);
        silos.Launch(1, 2, 3);
        await silos.OperatorAt(3).BecomeHealthyAsync();
        await silos[3].StopAsync();
        silos.Settings["Orleans:Clustering:Secret"] = Security.Ends.Second;
        silos.Launch(3);
        foreach (var (silo, verdict, text) in new[] { (3, "unavailable", "s1, s2 run,"), (1, "degraded", "s3 runs,") })
        {
            var status = await silos
                .OperatorAt(silo)
                .AwaitAsync(now => now.Text("summary").Contains(text, StringComparison.Ordinal));
            output.WriteLine($"{status}");
            Assert.Equal(verdict, status.Text("verdict"));
            Assert.Contains("secret", status.Text("summary"), StringComparison.Ordinal);
            Assert.DoesNotContain(status.Items("silos"), static one => one.Text("state") is "dead" or "suspect");
            Assert.All(status.Items("problems"), static one =>
                Assert.DoesNotMatch("recover|empty|remove", one.Text("remedy"))
            );
        }
    }
}
