using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Cluster.Tests.Failure;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who follows the status where the autopilot does not help. The health check must say the same.</summary>
[Trait("Pace", "Waiting")]
public sealed class RepairTests
{
    [Fact]
    [Trait("Remedy", "few-copies: silo add")]
    [Trait("Remedy", "few-copies: autopilot plan")]
    [Trait("Remedy", "not-holder: silo add")]
    [Trait("Remedy", "not-holder: silo drain")]
    [Trait("Remedy", "draining: silo drain")]
    [Trait("Remedy", "draining: autopilot plan")]
    [Trait("Remedy", "still-holder: silo drain")]
    [Trait("Remedy", "pinned: group unpin")]
    [Trait("Remedy", "majority-lost: group recover")]
    public async Task Replicas_get_to_the_right_silos_and_groups_without_a_majority_are_recovered()
    {
        var (url, declines) = ($"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}", false);
        await using var silos = new SiloSet(5, (orleans, silo) => WithConsole(orleans, silo, url)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft())
                .AddRaft(raft =>
                {
                    (raft.InitialSilos, raft.InMemory) = (SiloSet.Names(1), true);
                    (raft.Autopilot, raft.HoldsReplicas) = (RaftAutopilotMode.Advise, declines ? false : null);
                    raft.ReplacementDelay = TimeSpan.Zero;
                })
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 2));
        var person = new Operator(url);
        await silos.StartAsync(0);
        await SiloSet.SetAsync(silos.Group(0), "k", "v");
        await silos.StartAsync(1, 2);
        foreach (var silo in (string[])["s2", "s3"])
        {
            var few = await FindAsync(silos, person, "few-copies", $"silo add {silo}");
            Assert.NotEmpty(await person.FollowAsync(few, "autopilot plan"));
            await person.FollowAsync(few, "silo add");
        }

        await person.BecomeHealthyAsync();

        // A call can place a replica on a silo that is not a holder.
        await silos.StartAsync(3, 4);
        foreach (var (silo, words) in (ValueTuple<string, string>[])[("s4", "silo drain"), ("s5", "silo add")])
        {
            await Until.AsyncTrue(() => PlaceOnAsync(silos, silo), isDone => isDone);
            await person.FollowAsync(await FindAsync(silos, person, "not-holder", silo), words);
            await person.BecomeHealthyAsync();
        }

        declines = true;
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        var draining = await FindAsync(silos, person, "draining");
        Assert.Contains("s3", await person.FollowAsync(draining, "autopilot plan"), StringComparison.Ordinal);
        await person.FollowAsync(draining, "silo drain");
        await person.BecomeHealthyAsync();

        await person.ExpectAsync("silo add s4", 0, "s4 is a holder");
        await person.ExpectAsync("silo can-remove s4", 1, Remedies.StillHolder("s4").Clause);
        await person.ExpectAsync(Operator.CommandIn(Remedies.StillHolder("s4").FindCommands(), "silo drain"), 0, "");
        await Until.AsyncTrue(() => person.RunAsync("silo can-remove s4"), run => run.Code == 0);

        // Both groups are left on s1 and s2, and the catalog on s5 as well.
        await person.ExpectAsync("group remove-replica pairs s5", 0, "");
        await AwaitPlanAsync(person, isPinned: true);
        await person.ExpectAsync(
            Operator.CommandIn(Remedies.Pinned().FindCommands(), "group unpin", ("GROUP", "pairs")),
            0,
            ""
        );
        await AwaitPlanAsync(person, isPinned: false);
        await silos.StopAsync(1);
        var lost = await FindAsync(silos, person, "majority-lost", "2 groups");
        await person.ExpectAsync("silo remove s2", 1, lost.Text("remedy"));
        await Until.AsyncTrue(
            () => person.RunAsync("group recover"),
            run => run.Output.Split("continues from").Length == 3
        );
        await person.FollowAsync(lost, "group recover");
        await person.AwaitAsync(status => status.Text("verdict") != "unavailable");
        Assert.Equal("v", await SiloSet.GetAsync(silos.Group(0), "k"));
    }

    [Fact]
    [Trait("Remedy", "replica-damaged: group rebuild")]
    [Trait("Remedy", "faulted: status")]
    [Trait("Remedy", "disputed: autopilot events")]
    [Trait("Remedy", "disputed: group rebuild")]
    [Trait("Remedy", "command-throws: group skip")]
    [Trait("Remedy", "directory-damaged: silo can-stop")]
    public async Task Damaged_faulted_and_disputed_replicas_and_a_command_that_throws_are_repaired()
    {
        var url = $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}";
        await using var scene = new DamageScene(
            more: (orleans, silo) =>
                WithConsole(orleans, silo, url)
                    .AddRaft(raft =>
                        (raft.Autopilot, raft.ReplacementDelay) = (RaftAutopilotMode.Advise, TimeSpan.Zero)
                    )
        );
        await scene.StartAsync();
        var (person, silos) = (new Operator(url), scene.Silos);
        await scene.ChangeRowAsync(1, "k7", "wrong");
        await person.FollowAsync(await FindAsync(silos, person, "replica-damaged", "pairs/0 s2"), "group rebuild");
        await person.BecomeHealthyAsync();
        await scene.AssertAllOnAsync(1);

        // Only this replica throws on the next write, so the command must not be skipped.
        await silos.Management(0).TransferLeadershipAsync(SiloSet.Family, 0, "s1");
        await scene.ChangeRowAsync(2, "fresh", "!");
        await SiloSet.SetAsync(silos.Group(0), "fresh", "v");
        var faulted = await FindAsync(silos, person, "replica-damaged", "pairs/0 s3");
        await person.ExpectAsync(
            Operator.CommandIn(Remedies.Faulted("s3").FindCommands(), "status"),
            1,
            faulted.Text("command")
        );
        await person.FollowAsync(faulted, "group rebuild");
        await person.BecomeHealthyAsync();

        await Task.WhenAll(scene.ChangeRowAsync(0, "k8", "one"), scene.ChangeRowAsync(1, "k8", "another"));
        var disputed = await FindAsync(silos, person, "disputed");
        Assert.Contains("damaged", await person.FollowAsync(disputed, "autopilot events"), StringComparison.Ordinal);
        await person.ExpectAsync("group rebuild pairs/0 s1", 1, "--from");
        foreach (var wrong in (string[])["s1", "s2"])
        {
            await person.FollowAsync(disputed, "group rebuild", ("WRONG", wrong), ("RIGHT", "s3"));
        }

        await person.BecomeHealthyAsync();
        await scene.AssertAllOnAsync(0);

        using var giveUp = new CancellationTokenSource();
        var poison = silos.Group(0, 1).ProposeAsync(Encoding.UTF8.GetBytes("poison"), giveUp.Token).AsTask();
        var thrown = await FindAsync(silos, person, "command-throws");
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => poison);
        await person.FollowAsync(thrown, "group skip");
        await person.BecomeHealthyAsync();

        scene.FlipInLog(2);
        var canStop = Operator.CommandIn(await FindAsync(silos, person, "directory-damaged"), "silo can-stop");
        await Until.AsyncTrue(() => person.RunAsync(canStop), run => run.Code == 0);
        await silos.StopAsync(2);
        Directory.Delete(scene.PathOf(2), recursive: true);
        await silos.StartAsync(2);
        await person.BecomeHealthyAsync();
        await scene.AssertAllOnAsync(2);
    }

    private static Task<ToolRun> AwaitPlanAsync(Operator person, bool isPinned) =>
        Until.AsyncTrue(
            () => person.RunAsync("autopilot plan"),
            run => run.Code == 0 && run.Output.Contains(Remedies.Pinned().Clause, StringComparison.Ordinal) == isPinned
        );

    private static async Task<bool> PlaceOnAsync(SiloSet silos, string silo)
    {
        await silos.Management(0).AddReplicaAsync(SiloSet.Family, 0, silo);
        return true;
    }

    private static ISiloBuilder WithConsole(ISiloBuilder orleans, int silo, string url) =>
        orleans.AddRaftAdmin(admin => (admin.Url, admin.Token) = (silo == 0 ? url : null, AdminScene.Token));

    private static async Task<JsonNode> FindAsync(SiloSet silos, Operator person, string kind, string text = "")
    {
        var problem = await person.FindAsync(kind, text);
        var checks = silos[0].GetRequiredService<HealthCheckService>();
        await Until.AsyncTrue(
            async () => (await checks.CheckHealthAsync()).Entries["raft"],
            check => check.Description!.Contains(problem.Text("remedy"), StringComparison.Ordinal)
        );
        return problem;
    }
}
