using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>What the status says of groups with fewer copies than configured, and of a paused autopilot.</summary>
[Trait("Pace", "Light")]
public sealed class DrainAndPauseTests
{
    [Fact]
    [Trait("Remedy", "drained: silo add")]
    [Trait("Remedy", "drained: silo remove")]
    public async Task A_drain_without_a_successor_is_refused_and_degrades_the_cluster_until_the_silo_is_added_or_removed()
    {
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1, static (orleans, _) =>
            orleans.Services.AddHealthChecks().AddRaft()
        );
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0, 1, 2);
        await person.BecomeHealthyAsync();
        await Until.AsyncTrue(
            () => person.RunAsync("silo drain s3"),
            static run => run.Code == 1 && run.Errors.Contains("--accept-loss 3", StringComparison.Ordinal)
        );
        await person.ExpectAsync("silo drain s3 --accept-loss 2", 1, "Nothing was changed");

        // The silo refuses that itself, for callers other than the tool.
        var requests = scene.Silos[0].GetRequiredService<LocalRaft>().Opened.Requests;
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            requests.DrainAsync("s3", acceptedLoss: 2, default)
        );
        Assert.Contains("--accept-loss 3", refusal.Message, StringComparison.Ordinal);
        await person.BecomeHealthyAsync();

        await person.ExpectAsync("silo drain s3 --accept-loss 3", 0, "s3 holds no replicas");
        var drained = await person.FindAsync("drained", "3 groups have fewer copies than configured");
        await person.ExpectAsync("status", 1, "3 in all, 3 under-replicated, 3 with fewer copies than configured");
        await person.ExpectAsync("autopilot events", 0, "has drained s3; each of $meta/0, ");
        await Until.AsyncTrue(
            () => scene.Silos[1].GetRequiredService<HealthCheckService>().CheckHealthAsync(),
            static report =>
                report.Entries["raft"] is { Status: HealthStatus.Degraded, Description: { } text }
                && text.Contains("because s3 was drained", StringComparison.Ordinal)
        );
        await person.FollowAsync(drained, "silo add");
        await person.BecomeHealthyAsync();

        await person.ExpectAsync("group remove-replica shop/0 s2", 0, "");
        var pinned = await person.FindAsync("pinned", "1 group has fewer copies");
        await person.FollowAsync(pinned, "group unpin", ("GROUP", pinned.Text("group")));
        await person.FollowAsync(await person.FindAsync("few-copies", "s2"), "silo add");
        await person.BecomeHealthyAsync();

        // The drained silo also counts after it has stopped.
        await person.ExpectAsync("silo drain s3 --accept-loss 3", 0, "s3 holds no replicas");
        await scene.Silos.StopAsync(2);
        await person.FollowAsync(await person.FindAsync("drained"), "silo remove");
        Assert.Equal(2, (await person.BecomeHealthyAsync()).Items("silos").Length);
    }

    [Fact]
    public async Task A_pause_outlasts_a_restart_and_holds_the_autopilot_back_but_not_a_drain_onto_a_fourth_silo()
    {
        await using var scene = new AdminScene(silos: 4, founders: 3, groups: 4, static (orleans, _) =>
            orleans.Configure<RaftOptions>(static raft => raft.SettleTime = TimeSpan.FromSeconds(1))
        );
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0, 1, 2);
        await person.ExpectAsync("autopilot pause --minutes 0", 1, "from 1 to 10080");
        await Until.AsyncTrue(() => person.RunAsync("autopilot pause --minutes 30"), static run => run.Code == 0);
        await scene.Silos.StopTogetherAsync(0, 1, 2);
        await scene.StartAsync(0, 1, 2, 3);
        var status = await person.AwaitAsync(static now => now["autopilotPausedUntil"] is not null);
        var left = (DateTimeOffset)status["autopilotPausedUntil"]! - (DateTimeOffset)status["time"]!;
        Assert.InRange(left.TotalMinutes, 20, 30);

        // The new holder's share is only advised.
        var plan = await Until.AsyncTrue(
            () => person.RunAsync("autopilot plan --json"),
            static run => run.Code == 0 && run.Json.Items("advised") is [_, ..]
        );
        Assert.Equal("advise", plan.Json.Text("mode"));
        Assert.Empty((await person.RunAsync("group list --silo s4 --json")).Json.Items("groups"));

        await person.ExpectAsync("silo drain s3", 0, "s3 holds no replicas");
        await person.ExpectAsync("autopilot events", 0, "moves from s3 to s4");
        await person.ExpectAsync("autopilot events", 0, "has become the leader of");
        await person.ExpectAsync("autopilot resume", 0, "not paused");
        await person.AwaitAsync(static now => now["autopilotPausedUntil"] is null && now.Text("verdict") == "healthy");
        await Until.AsyncTrue(
            () => person.RunAsync("autopilot plan"),
            static run => run.Output.StartsWith("Autopilot: on", StringComparison.Ordinal)
        );
    }
}
