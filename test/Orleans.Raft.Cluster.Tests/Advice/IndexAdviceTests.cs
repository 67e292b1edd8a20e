using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>An operator who follows the status after a deployment has broken an index and lost an expiry.</summary>
[Trait("Pace", "Light")]
public sealed class IndexAdviceTests
{
    [Fact]
    [Trait("Remedy", "index-failing: index list")]
    [Trait("Remedy", "expiry-undeclared: index drop")]
    public async Task A_selector_that_fails_and_an_expiry_that_no_silo_declares_degrade_the_health_status()
    {
        var passes = RaftIndex.For<Pass>(GrainType.Create("pass"), "pass");
        RaftIndex declared = passes.ExpireAfter(TimeSpan.FromDays(1));
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions storage) => storage.Indexes.Add(declared))
        );
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IPassGrain>("open-ended").SetAsync(null);
        var management = scene.Silos[0].GetRequiredKeyedService<IRaftIndexManagement>("shop");
        await Until.AsyncTrue(() => management.ListAsync(), static all => all.All(static index => index.IsReady));
        await person.BecomeHealthyAsync();

        var preview = await management.PreviewAsync(passes.On("by-end", static pass => pass.ValidUntil!.Value));
        Assert.Equal((1, 1), (preview.States, preview.WrongStates));
        var misnamed = RaftIndex.For<Pass>(GrainType.Create("pass"), "Pass").ExpireAfter(TimeSpan.FromDays(1));
        await Assert.ThrowsAsync<ArgumentException>(() => management.PreviewAsync(misnamed));

        declared = passes.On("by-end", static pass => pass.ValidUntil!.Value);
        await scene.Silos.StopAsync(0);
        await scene.StartAsync(0);
        var failing = await person.FindAsync("index-failing", "a selector fails on a stored state");
        var undeclared = await person.FindAsync("expiry-undeclared", "The states 'pass' of the grain type pass");
        var health = await scene.Silos[0].GetRequiredService<LocalRaft>().GetHealthWithClusterAsync(default);
        Assert.Contains(failing.Text("message"), health.Advise(), StringComparison.Ordinal);
        Assert.DoesNotContain("open-ended", health.Advise(), StringComparison.Ordinal);
        Assert.Contains("open-ended", await person.FollowAsync(failing, "index list"), StringComparison.Ordinal);

        await scene.Grains.GetGrain<IPassGrain>("open-ended").SetAsync(DateTimeOffset.UnixEpoch);
        await person.FollowAsync(undeclared, "index drop");
        await person.BecomeHealthyAsync();
    }

    [Fact]
    [Trait("Remedy", "index-duplicates: index list")]
    public async Task Stored_states_with_one_value_degrade_the_health_status_until_one_of_them_changes()
    {
        RaftIndex[] declared = [];
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions storage) =>
                Array.ForEach(declared, storage.Indexes.Add)
            )
        );
        var person = new Operator(scene.Url(0));
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IPassGrain>("first").SetAsync(DateTimeOffset.UnixEpoch);
        await scene.Grains.GetGrain<IPassGrain>("second").SetAsync(DateTimeOffset.UnixEpoch);

        declared =
        [
            RaftIndex.For<Pass>(GrainType.Create("pass"), "pass").On("by-end", pass => pass.ValidUntil).Unique(),
        ];
        await scene.Silos.StopAsync(0);
        await scene.StartAsync(0);
        var finding = await person.FindAsync("index-duplicates", "stored states have the same value");
        var list = await person.FollowAsync(finding, "index list");
        Assert.Contains("pass/first", list, StringComparison.Ordinal);
        Assert.Contains("pass/second", list, StringComparison.Ordinal);

        await scene.Grains.GetGrain<IPassGrain>("second").SetAsync(null);
        await person.BecomeHealthyAsync();
        var management = scene.Silos[0].GetRequiredKeyedService<IRaftIndexManagement>("shop");
        await Until.AsyncTrue(() => management.ListAsync(), static all => all[0].IsUnique);
        await scene.ExpectAsync("index list", 0, "It is unique.");
    }

    [Fact]
    public async Task The_status_of_expiry_counts_the_states_on_which_its_selector_fails()
    {
        RaftIndex[] declared = [];
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 2, (orleans, _) =>
            orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions storage) =>
                Array.ForEach(declared, storage.Indexes.Add)
            )
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IPassGrain>("open-ended").SetAsync(null);

        declared =
        [
            RaftIndex
                .For<Pass>(GrainType.Create("pass"), "pass")
                .ExpireAfter(TimeSpan.Zero, static pass => (DateTimeOffset?)pass.ValidUntil!.Value),
        ];
        await scene.Silos.StopAsync(0);
        await scene.StartAsync(0);
        var expiry = scene.Silos[0].GetRequiredService<IRaftExpiryManagement>();
        await Until.AsyncTrue(
            () => expiry.GetStatusAsync(),
            static status => status.Expiries is [{ Total: 0, Failed: 1 }]
        );
        await scene.ExpectAsync("expiry status", 0, "1 more states 'pass' of the grain type 'pass' never expire");
    }
}
