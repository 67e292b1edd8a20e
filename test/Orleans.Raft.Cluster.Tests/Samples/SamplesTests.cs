using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Samples;

public sealed class SamplesTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task The_demo_loses_no_write_when_a_silo_crashes_and_the_checklist_names_that_silo()
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.TakeAt([0])}";
        await using var demo = SampleRun.Start("Demo", $"--urls {url} --silo-port {SampleRun.FreePorts()}", _data.Path);
        await demo.WaitForLineAsync($"Open {url}");
        using var http = new HttpClient { BaseAddress = new Uri(url) };
        await ExpectAsync(HttpMethod.Get, "/", "Stop a silo");
        await ExpectAsync(HttpMethod.Post, "/counters/a", "^[1-9]");
        var visit = await ExpectAsync(HttpMethod.Post, "/visits", "^[1-9]");
        await ExpectAsync(HttpMethod.Put, "/crashed/s1", "^$");
        await ExpectAsync(HttpMethod.Get, $"/visits?from={visit}", $@"^\[{visit}\]$");
        await ExpectAsync(
            HttpMethod.Get,
            "/admin/api/v1/status",
            @"effect\W+Reads and writes succeed without s1.+Start s1 again"
        );
        await ExpectAsync(HttpMethod.Get, "/counters/a", "^[1-9]");
        await ExpectAsync(HttpMethod.Post, "/counters/a", "^[1-9]");
        await ExpectAsync(HttpMethod.Get, "/admin/api/v1/checklist", @"s1\W+reason\W+It does not answer");

        // Orleans may reject a call just after a silo has left.
        async Task<string> ExpectAsync(HttpMethod method, string path, string pattern)
        {
            var text = "";
            await Until.TrueAsync(
                async () =>
                {
                    using var request = new HttpRequestMessage(method, path);
                    using var answer = await http.SendAsync(request);
                    text = await answer.Content.ReadAsStringAsync();
                    return answer.IsSuccessStatusCode && Regex.IsMatch(text, pattern, RegexOptions.Singleline);
                },
                () => $"{method} {path}\n{text}\n{demo}"
            );
            return text;
        }
    }

    [Fact]
    public async Task The_replicated_counter_goes_on_where_it_ended()
    {
        Assert.Contains(
            "The silos read 3000, 3000, 3000.",
            await SampleRun.ToEndAsync("ReplicatedCounter", Arguments()),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "The silos read 6001, 6001, 6001.",
            await SampleRun.ToEndAsync("ReplicatedCounter", Arguments()),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_tutorial_prints_what_its_page_shows()
    {
        var page = await File.ReadAllTextAsync(Path.Combine(Programs.Repository, "docs", "getting-started.md"));
        var url = $"http://127.0.0.1:{LoopbackPorts.TakeAt([0])}";
        var voters = $"s1=127.0.0.1:{SampleRun.FreePorts() + 200}";
        await using var silo = SampleRun.Start(
            "Tickets",
            $"--Orleans:Name s1 --urls {url} --Orleans:Clustering:Voters {voters} --environment Development "
                + $"--contentRoot \"{Path.GetDirectoryName(Programs.Sample("Tickets"))}\"",
            _data.Path
        );
        await silo.WaitForLineAsync("Application started");

        using var http = new HttpClient { BaseAddress = new Uri(url) };
        var oneSilo = page[..page.IndexOf("Grow to three silos", StringComparison.Ordinal)];
        var calls = Regex.Matches(oneSilo, @"\$ curl (?<post>-X POST )?localhost:8001(?<path>\S+)\n(?<answer>.+\n)");
        Assert.NotEmpty(calls);
        foreach (Match call in calls)
        {
            var method = call.Groups["post"].Success ? HttpMethod.Post : HttpMethod.Get;
            using var request = new HttpRequestMessage(method, call.Groups["path"].Value);
            using var answer = await http.SendAsync(request);
            Assert.Equal(call.Groups["answer"].Value, await answer.Content.ReadAsStringAsync());
        }

        var report = await SampleRun.ToEndAsync("Tickets", $"report {voters}");
        Assert.Contains($"-- report s1=127.0.0.1:11311\n{report.Trim()}\n```", page, StringComparison.Ordinal);
        Assert.Contains(
            "The seat was paid once.",
            await SampleRun.ToEndAsync("Tickets", "test"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task A_lost_cluster_comes_back_as_it_was_before_a_mistake()
    {
        var output = await SampleRun.ToEndAsync("PointInTime", Arguments());
        Assert.Contains("After the restore, the price is 120.", output, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [InlineData(false)]
    public async Task A_note_is_read_after_two_of_its_three_rows_in_the_other_store_were_deleted(bool isOnRedis)
    {
        await using var redis = isOnRedis ? await DatabaseServer.StartAsync("redis") : null;
        var store = redis is null ? "" : $"--redis {redis.Connection}";
        var output = await SampleRun.ToEndAsync(
            "BackingStorage",
            $"--data \"{_data.Path}\" --port {SampleRun.FreePorts()} {store}"
        );
        Assert.Equal(6, Regex.Count(output, @"(?m)^  \S*orleans-raft-row"));
        Assert.Contains("alice still reads: Buy tea.", output, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task A_note_is_read_after_two_of_its_three_rows_in_Redis_were_deleted() =>
        A_note_is_read_after_two_of_its_three_rows_in_the_other_store_were_deleted(true);

    private string Arguments() => $"\"{_data.Path}\" {SampleRun.FreePorts()}";
}
