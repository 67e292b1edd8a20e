using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

[Trait("Pace", "Light")]
public sealed class SlowSiloTests
{
    [Fact]
    public async Task A_silo_that_reports_too_late_degrades_the_verdict_and_one_without_the_package_does_not()
    {
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1);
        await scene.StartAsync(0, 1, 2);
        await scene.ExpectAsync("status --wait 60");

        var host = scene.Silos[1].GetRequiredService<LocalRaft>();
        var released = new TaskCompletionSource();
        host.Answers.Set(PeerRequest.QuestionOneofCase.Admin, async _ =>
        {
            await released.Task;
            return new PeerAnswer();
        });
        try
        {
            await scene.ExpectAsync("status", 1, "The silo s2 did not report its condition in time");
        }
        finally
        {
            released.SetResult();
        }

        // From now on the silo answers at once and with nothing, as one without the package does.
        await scene.ExpectAsync("status --wait 60", 0, "HEALTHY");
    }
}
