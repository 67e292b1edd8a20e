using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

public sealed class OneProcessPerNodeTests(ITestOutputHelper output)
{
    private const int Keys = 30;

    // What the README promises, and as much again for a machine that does other work.
    private static readonly TimeSpan KilledLimit = TimeSpan.FromSeconds(6) * 2;
    private static readonly TimeSpan PausedLimit = TimeSpan.FromSeconds(10) * 2;

    // Less than the half minute that a message to a dead silo may wait.
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(15) * 1.6;

    [Fact]
    [Trait("Pace", "Alone")]
    [Trait("Verdict", "Safety")]
    public async Task Keys_of_a_killed_and_of_a_paused_node_are_served_by_the_others_and_the_last_node_ends_in_time()
    {
        await using var nodes = new SampleNodes();
        await nodes.StartAsync();
        for (var key = 0; key < Keys; key++)
        {
            await PutAsync(nodes[key % 3], key, "first");
        }

        // No option is set, so the provider has one group.
        var groups = await nodes[0].Client.GetFromJsonAsync<JsonArray>("/raft/groups");
        Assert.Single(groups!, static group => $"{group!["group"]}".StartsWith("raft/", StringComparison.Ordinal));

        await nodes[0].Process.KillAsync();
        output.WriteLine(
            $"after SIGKILL all keys are served after {await TimeUntilServedAsync(nodes, [1, 2], "first", KilledLimit)}"
        );
        await nodes.Start(0).WaitUntilRunningAsync();
        Assert.Equal("first", await nodes[0].Client.GetStringAsync("/kv/key0"));

        // The node that is paused leads the group.
        var console = $"{nodes.AddressOf(1)}admin";
        await Child.RunAsync(Programs.Tool, "group", "transfer", "raft/0", "--to", "n2", "--url", console);

        // Requests that are on their way when it is paused, and when it is declared dead, are answered, too.
        using var enough = new CancellationTokenSource();
        var asking = Enumerable
            .Range(0, 4)
            .Select(client => AskAsync(nodes[client % 2 * 2], client, enough.Token))
            .ToArray();
        await nodes[1].Process.PauseAsync();
        output.WriteLine(
            $"after SIGSTOP all keys are served after "
                + $"{await TimeUntilServedAsync(nodes, [0, 2], "second", PausedLimit)}"
        );
        await nodes[1].Process.ResumeAsync();
        await enough.CancelAsync();
        output.WriteLine(
            $"the slowest of the requests meanwhile was answered after {(await Task.WhenAll(asking)).Max()}"
        );

        // It finds out that it was declared dead and starts again by itself.
        await Until.AsyncTrue(() => StatusAsync(nodes[1], "/kv/key1"), status => status == HttpStatusCode.OK);
        Assert.False(nodes[1].Process.HasExited, nodes[1].Process.Output);

        var refused = 0;
        foreach (var node in new[] { 2, 0, 1 })
        {
            // The last one has no majority any more: what it was asked before is answered, too.
            var asked =
                node == 1
                    ? new[] { nodes[1].Client.GetAsync("/kv/key1"), nodes[1].Client.DeleteAsync("/kv/key2") }
                    : [];
            var clock = Stopwatch.StartNew();
            await nodes[node].Process.SignalAsync("TERM");
            refused += await AssertRefusesFromNowOnAsync(nodes[node]);
            var exitCode = await nodes[node].Process.WaitForExitAsync();
            Assert.True(exitCode == 0, $"n{node + 1} ended with {exitCode}: {nodes[node].Process.Output}");
            output.WriteLine($"n{node + 1} ended {clock.Elapsed} after SIGTERM");
            Assert.InRange(clock.Elapsed, TimeSpan.Zero, TimeSpan.FromSeconds(10));
            foreach (var response in await Task.WhenAll(asked))
            {
                await AssertUnavailableAsync(response);
            }
        }

        Assert.True(refused > 0, "no request was refused by a process that was ending");
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_founder_that_lost_its_folder_serves_at_once()
    {
        await using var nodes = new SampleNodes();
        await nodes.StartAsync();
        await PutAsync(nodes[0], 1, "kept");
        await nodes[1].Process.KillAsync();
        nodes.Wipe(1);

        await nodes.Start(1).WaitUntilRunningAsync();
        Assert.Equal("kept", await nodes[1].Client.GetStringAsync("/kv/key1"));
    }

    /// <summary>
    /// Requests are answered 503 until nobody listens any more; at most the first ones may still have been taken, and a
    /// process that ends at once refuses by being gone.
    /// </summary>
    private static async Task<int> AssertRefusesFromNowOnAsync(SampleProcess node)
    {
        var refused = 0;
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        while (true)
        {
            await pace.WaitForNextTickAsync();
            try
            {
                using var response = await node.Client.GetAsync("/kv/key0");
                if (response.StatusCode == HttpStatusCode.ServiceUnavailable)
                {
                    await AssertUnavailableAsync(response);
                    refused++;
                }
                else
                {
                    Assert.Equal((HttpStatusCode.OK, 0), (response.StatusCode, refused));
                }
            }
            catch (HttpRequestException)
            {
                // Nobody listens any more.
                return refused;
            }
        }
    }

    private static async Task AssertUnavailableAsync(HttpResponseMessage response)
    {
        var body = await response.Content.ReadAsStringAsync();
        Assert.True(response.StatusCode == HttpStatusCode.ServiceUnavailable, $"{response.StatusCode} {body}");
        Assert.NotNull(response.Headers.RetryAfter);
        Assert.Equal("application/problem+json", response.Content.Headers.ContentType?.MediaType);
        var problem = JsonNode.Parse(body)!;
        Assert.Equal(503, problem["status"]!.GetValue<int>());
        Assert.DoesNotMatch("Exception|\\n|   at ", $"{problem["detail"]}");

        // What was not done is not done; of a change that was on its way nobody knows.
        Assert.Contains(
            $"{problem["outcome"]}",
            response.RequestMessage!.Method == HttpMethod.Get ? ["failed"] : new[] { "failed", "unknown" }
        );
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_fourth_node_joins_and_takes_the_place_of_another()
    {
        await using var nodes = new SampleNodes();
        await nodes.StartAsync();
        await PutAsync(nodes[0], 1, "value");
        await nodes.Join().WaitUntilRunningAsync();
        Assert.Equal("value", await nodes[3].Client.GetStringAsync("/kv/key1"));
        await PutAsync(nodes[3], 2, "from the fourth");
        Assert.Equal("from the fourth", await nodes[0].Client.GetStringAsync("/kv/key2"));

        // It takes the place of the third.
        var console = $"{nodes.AddressOf(0)}admin";
        await Child.RunAsync(Programs.Tool, "silo", "add", "n4", "--url", console);
        await Child.RunAsync(Programs.Tool, "silo", "drain", "n3", "--yes", "--url", console);
        await PutAsync(nodes[2], 3, "after the move");
        Assert.Equal("after the move", await nodes[3].Client.GetStringAsync("/kv/key3"));
        await Until.AsyncTrue(() => nodes[1].Client.GetFromJsonAsync<JsonArray>("/raft/groups")!, AreOnThree);
        await Child.RunAsync(Programs.Tool, "group", "verify", "--url", console);
    }

    /// <summary>Reads and writes keys again and again; gives the longest time that one request took.</summary>
    private static async Task<TimeSpan> AskAsync(SampleProcess node, int seed, CancellationToken enough)
    {
        var (random, slowest) = (new Random(seed), TimeSpan.Zero);
        while (!enough.IsCancellationRequested)
        {
            var target = $"/kv/key{random.Next(Keys)}";
            var clock = Stopwatch.StartNew();
            using var response =
                random.Next(2) == 0
                    ? await node.Client.GetAsync(target)
                    : await node.Client.PutAsync(target, new StringContent("second"));
            slowest = clock.Elapsed > slowest ? clock.Elapsed : slowest;
            if (response.StatusCode == HttpStatusCode.ServiceUnavailable)
            {
                await AssertUnavailableAsync(response);
            }
        }

        Assert.InRange(slowest, TimeSpan.Zero, AnswerLimit);
        return slowest;
    }

    private static async Task<TimeSpan> TimeUntilServedAsync(
        SampleNodes nodes,
        int[] alive,
        string value,
        TimeSpan limit
    )
    {
        var clock = Stopwatch.StartNew();
        for (var key = 0; key < Keys; key++)
        {
            var node = nodes[alive[key % alive.Length]];
            while (true)
            {
                using var response = await node.Client.PutAsync($"/kv/key{key}", new StringContent(value));
                if (response.StatusCode == HttpStatusCode.NoContent)
                {
                    break;
                }

                Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
                Assert.True(
                    clock.Elapsed < limit,
                    $"key{key} is not served after {clock.Elapsed}: " + await response.Content.ReadAsStringAsync()
                );
            }
        }

        Assert.InRange(clock.Elapsed, TimeSpan.Zero, limit);
        return clock.Elapsed;
    }

    private static bool AreOnThree(JsonArray? groups) =>
        groups!.All(group =>
            string.Join(' ', group!["replicas"]!.AsArray().Select(replica => $"{replica!["silo"]}").Order())
            == "n1 n2 n4"
        );

    private static async Task PutAsync(SampleProcess node, int key, string value)
    {
        using var response = await node.Client.PutAsync($"/kv/key{key}", new StringContent(value));
        Assert.True(response.StatusCode == HttpStatusCode.NoContent, await response.Content.ReadAsStringAsync());
    }

    private static async Task<HttpStatusCode> StatusAsync(SampleProcess node, string target)
    {
        using var response = await node.Client.GetAsync(target);
        return response.StatusCode;
    }
}
