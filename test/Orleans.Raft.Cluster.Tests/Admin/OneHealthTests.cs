using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

[Trait("Pace", "Light")]
public sealed class OneHealthTests
{
    [Fact]
    public async Task Each_kind_of_finding_reaches_the_status_the_check_and_the_gauge_of_another_silo()
    {
        var feature = new Feature();
        await using var scene = new AdminScene(silos: 3, founders: 3, groups: 1, (orleans, silo) =>
            orleans.Services.AddSingleton<IHealthFindings>(silo == 1 ? feature : new Feature())
        );
        await scene.StartAsync(0, 1, 2);
        await scene.ExpectAsync("status --wait 60");

        // The silo answers as one without the package Admin does.
        scene
            .Silos[1]
            .GetRequiredService<LocalRaft>()
            .Answers.Set(PeerRequest.QuestionOneofCase.Admin, static _ => Task.FromResult(new PeerAnswer()));
        var admin = AdminSilo.Of(scene.Silos[0]);

        // A silent link is shown only while it is the only finding, and deleted files hide the others from the check.
        string[] apart = [Remedies.LinkSilent().Kind, Remedies.FilesGone("").Kind];
        foreach (var remedies in RemedyTests.All.GroupBy(one => Array.IndexOf(apart, one.Kind)))
        {
            feature.Found =
            [
                .. remedies.Select(static one => Finding.Degraded("Key 42.", one) with { WithoutKeys = "A key." }),
            ];
            await Until.AsyncTrue(
                async () => (await scene.RunAsync(["status", "--json"])).Json.Items("problems"),
                shown =>
                    remedies.All(one =>
                        shown.Any(found => (found.Text("kind"), found.Text("message")) == (one.Kind, "Key 42."))
                    )
            );
            await Until.AsyncTrue(
                () => Task.FromResult(admin.Metrics.Write()),
                text => remedies.All(one => text.Contains($"kind=\"{one.Kind}\"", StringComparison.Ordinal))
            );
            var check = await Until.AsyncTrue(
                async () => (await admin.Local.GetHealthWithClusterAsync(default)).Advise(),
                text => remedies.All(one => text.Contains(one.Text, StringComparison.Ordinal))
            );
            Assert.DoesNotContain("Key 42", check, StringComparison.Ordinal);
        }

        feature.Found = [];
        await scene.ExpectAsync("status --wait 60", 0, "HEALTHY");
    }

    [Fact]
    [Trait("Remedy", "state-unreadable: state clear")]
    public async Task A_state_that_cannot_be_read_is_named_and_its_grain_works_once_it_is_cleared()
    {
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1);
        await scene.StartAsync(0);
        var grain = scene.Grains.GetGrain<IBasketGrain>("alice");
        var storage = scene.Silos[0].GetRequiredKeyedService<IGrainStorage>("shop");
        await storage.WriteStateAsync("contents", grain.GetGrainId(), new GrainState<long>(-1));
        await Until.AsyncTrue(
            async () =>
            {
                await Assert.ThrowsAnyAsync<Exception>(() =>
                    storage.ReadStateAsync("contents", grain.GetGrainId(), new GrainState<Basket>())
                );
                return (await scene.RunAsync(["status"])).Output;
            },
            static text => text.Contains("the key alice", StringComparison.Ordinal)
        );

        var command = Operator.CommandIn(Remedies.StateUnreadable("s1").FindCommands(), "state clear");
        await scene.ExpectAsync(command.Replace("TYPE KEY", "basket alice --yes", StringComparison.Ordinal));
        Assert.Equal(0, await grain.CountAsync());
    }

    private sealed class Feature : IHealthFindings
    {
        public Finding[] Found { get; set; } = [];

        public IEnumerable<Finding> Find() => Found;
    }
}
