using Orleans.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>An operator looks for the grain that causes the load, and for what takes the space.</summary>
[Trait("Pace", "Light")]
public sealed class UsageTests
{
    [Fact]
    public async Task The_tool_names_the_busiest_and_the_largest_state_but_not_to_a_viewer()
    {
        await using var scene = new AdminScene(1, 1);
        await scene.StartAsync(0);
        var text = new Random(1).GetHexString(200_000);
        await scene.Grains.GetGrain<IBasketGrain>("heavy").AddAsync(text);
        await scene.Grains.GetGrain<IBasketGrain>("heavy").AddAsync("patched");
        await Task.WhenAll(
            Enumerable.Range(0, 20).Select(key => scene.Grains.GetGrain<IBasketGrain>($"{key}").AddAsync("pen"))
        );
        var usage = await Until.AsyncTrue(
            async () =>
            {
                for (var cents = 0; cents < 50; cents++)
                {
                    await scene.Grains.GetGrain<ITillGrain>(7).SetAsync(cents);
                }

                return (await scene.ExpectAsync("usage --json")).Json;
            },
            static found =>
                found.Items("busiest") is [var first, ..]
                && first["state"]!.Text("type") == "till"
                && found.Items("types").Sum(static kind => kind.Number("states")) == 22
        );

        Assert.Equal("7", usage["busiest"]![0]!["state"]!.Text("programKey"));
        Assert.Equal("till", usage["loads"]![0]!.Text("type"));
        Assert.Equal("heavy", usage["largest"]![0]!["state"]!.Text("key"));
        Assert.Equal(
            [("basket", 21L), ("till", 1L)],
            usage.Items("types").Select(static kind => (kind.Text("type"), kind.Number("states") ?? 0))
        );
        Assert.Equal(("shop", "states"), (usage["parts"]![0]!.Text("family"), usage["parts"]![0]!.Text("part")));
        Assert.InRange(usage["parts"]![0].Number("bytes") ?? 0, 100_000, 110_000);
        Assert.InRange(usage["parts"]![0].Number("rows") ?? 0, 22, 30);
        Assert.InRange(usage["disks"]![0].Number("log") ?? 0, 1, long.MaxValue);
        await scene.ExpectAsync("usage", text: "heavy");
        Assert.InRange(usage["largest"]![0].Number("bytes") ?? 0, 200_000, 201_000);
        foreach (var command in (string[])["state get basket heavy", "state export basket"])
        {
            var shown = await scene.ExpectAsync(command, text: "patched");
            Assert.Contains(text, shown.Output, StringComparison.Ordinal);
        }

        foreach (var form in (string[])["usage", "usage --json"])
        {
            var viewed = await scene.ExpectAsync($"{form} --token {AdminScene.ViewToken}", text: "basket");
            Assert.DoesNotContain("heavy", viewed.Output, StringComparison.Ordinal);
            Assert.DoesNotContain("\"id\"", viewed.Output, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Transactional_and_event_sourced_states_are_shown_with_their_values()
    {
        await using var scene = new AdminScene(1, 1, groups: 1, static (orleans, _) =>
            orleans
                .UseTransactions()
                .AddRaftGrainStorage("deleting")
                .AddRaftGrainStorageAsDefault()
                .AddStateStorageBasedLogConsistencyProvider()
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<Provider.IAccountGrain>("alice").Add(4711);
        var shown = await scene.ExpectAsync("state get account alice", text: "4711");
        Assert.DoesNotContain("CommittedState", shown.Output, StringComparison.Ordinal);
        await scene.Grains.GetGrain<Provider.ISumGrain>("total").Add(815);
        await scene.ExpectAsync("state get sum total", text: "\"Sum\": 815");

        var line = (await scene.ExpectAsync("state export sum")).Output;
        Assert.Contains("\"version\":1", line, StringComparison.Ordinal);
        await scene.ExpectAsync(
            "state import - --mode replace --yes",
            0,
            "1 written",
            line.Replace("\"version\":1", "\"version\":57", StringComparison.Ordinal)
        );
        await scene.ExpectAsync("state export sum", text: "\"version\":57");
    }

    [Fact]
    public void A_type_whose_calls_are_spread_over_many_states_has_all_of_them()
    {
        var hotStates = new HotStateTracker();
        hotStates.Take();
        Parallel.For(0, 30_000, call =>
            hotStates.Record(new("shop", GrainId.Create("visit", $"{call}"), "s"), call % 3 == 0)
        );
        Assert.Equal(("shop", GrainType.Create("visit"), 20_000L, 10_000L), Assert.Single(hotStates.TakeTypes()));
        Assert.Empty(hotStates.TakeTypes());
    }

    [Fact]
    public void A_state_with_one_percent_of_the_calls_is_found_among_a_million()
    {
        var (hotStates, hot) = (new HotStateTracker(), new ProviderStateId("shop", GrainId.Create("till", "hot"), "s"));
        hotStates.Take();
        for (var call = 0; call < 1_000_000; call++)
        {
            hotStates.Record(
                call % 100 == 99 ? hot : hot with { Grain = GrainId.Create("till", $"{call}") },
                isRead: false
            );
        }

        var counts = hotStates.Take();
        Assert.InRange(counts.Count, 1, HotStateTracker.Capacity);
        Assert.Equal(hot, counts.MaxBy(static one => one.Value.Writes).Key);
        Assert.InRange(counts[hot].Writes, 9_000, 10_000);
    }
}
