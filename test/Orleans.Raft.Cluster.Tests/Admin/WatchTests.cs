using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

[Trait("Pace", "Light")]
public sealed class WatchTests
{
    [Fact]
    public async Task A_watch_waits_for_the_cluster_repeats_its_status_and_ends_only_on_a_signal_or_a_wrong_token()
    {
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1);
        await using var watch = new Child(
            Programs.Command(
                Programs.Tool,
                "status --watch",
                [new(RemoteCommands.UrlVariable, scene.Url(0)), new(RemoteCommands.TokenVariable, AdminScene.ViewToken)]
            )
        );
        await watch.NextLineAsync("does not answer");
        await scene.StartAsync(0);
        await watch.NextLineAsync("HEALTHY");
        await watch.NextLineAsync("HEALTHY");
        Assert.Equal(ExitCode.Interrupted, await watch.TerminateAsync());
        Assert.DoesNotContain("\u001b", $"{watch}", StringComparison.Ordinal);

        await scene.ExpectAsync("status --watch --token a-token-that-is-wrong", 3, "needs a valid token");
    }
}
