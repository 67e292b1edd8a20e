using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>The sample's start, its health, and its groups over HTTP.</summary>
public sealed class RaftOverHttpTests : IDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("key-value-raft-").FullName;

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Fact]
    public async Task A_file_is_imported_at_the_start_and_the_groups_and_the_console_are_served()
    {
        var file = Path.Combine(_data, "import.tsv");
        await File.WriteAllTextAsync(file, "\uFEFFimported\\tkey\tfirst\r\n\nno tab\nimported\\tkey\tfrom a file\r\n");
        await using var sample = await SampleProcess.StartAsync(_data, $"--import \"{file}\"");
        await sample.Process.WaitForLineAsync("imported 1, failed 1");
        Assert.Contains("line 3: no tab", sample.Process.Output, StringComparison.Ordinal);
        Assert.Equal("from a file", await sample.Client.GetStringAsync("/kv/imported%09key"));
        Assert.Equal(HttpStatusCode.OK, (await AskAsync(sample, HttpMethod.Get, "/health/live")).Status);
        await Until.AsyncTrue(
            () => AskAsync(sample, HttpMethod.Get, "/health/ready"),
            answer => answer.Status == HttpStatusCode.OK
        );
        Assert.Matches(
            "(?m)^# TYPE \\S+ (counter|gauge|histogram|summary)$",
            await sample.Client.GetStringAsync("/admin/api/v1/metrics")
        );
        for (var key = 0; key < 40; key++)
        {
            using var put = await sample.Client.PutAsync($"/kv/key{key}", new StringContent("value"));
            Assert.Equal(HttpStatusCode.NoContent, put.StatusCode);
        }

        var groups = await Until.AsyncTrue(
            async () => (await sample.Client.GetFromJsonAsync<JsonArray>("/raft/groups"))!,
            list =>
                list.Count > 1
                && list.All(group => group!["leader"] is not null && group["replicas"]!.AsArray().Count == 3)
        );
        Assert.All(groups, group => AssertFields(group!, "group", "leader", "term", "commit", "applied", "replicas"));
        Assert.All(groups.SelectMany(group => group!["replicas"]!.AsArray()), replica =>
            AssertFields(replica!, "silo", "replica", "role", "match", "applied", "state", "lag")
        );
        Assert.Equal("value", await sample.Client.GetStringAsync("/kv/key7"));
    }

    // The others wait for it, and would for ever.
    [Fact]
    public async Task A_silo_that_can_not_start_on_its_folder_ends_the_start_with_the_reason()
    {
        Directory.CreateDirectory(Path.Combine(_data, "n1"));
        await File.WriteAllTextAsync(Path.Combine(_data, "n1", "clustering"), "no folder");
        var ports = SampleProcess.FreePorts();
        var (code, output) = await SampleProcess.RunToEndAsync(
            $"--data \"{_data}\" --urls http://127.0.0.1:{ports.Http} --silo-port {ports.Silo}"
        );
        Assert.Equal(1, code);
        Assert.Contains(Path.Combine("n1", "clustering"), output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_file_that_can_not_be_read_is_named_and_the_silos_run()
    {
        var file = Path.Combine(_data, "wide.tsv");
        await File.WriteAllTextAsync(file, "key\tvalue\n", System.Text.Encoding.Unicode);
        await using var sample = await SampleProcess.StartAsync(_data, $"--import \"{file}\"");
        await sample.Process.WaitForLineAsync("wide.tsv: The text is UTF-16");
        await Until.AsyncTrue(
            () => AskAsync(sample, HttpMethod.Get, "/health/ready"),
            answer => answer.Status == HttpStatusCode.OK
        );
    }

    private static void AssertFields(JsonNode node, params string[] names) =>
        Assert.Empty(names.Except(node.AsObject().Select(field => field.Key)));

    private static async Task<(HttpStatusCode Status, string Allow)> AskAsync(
        SampleProcess sample,
        HttpMethod method,
        string target
    )
    {
        using var request = new HttpRequestMessage(method, target);
        using var response = await sample.Client.SendAsync(request);
        return (response.StatusCode, string.Join(", ", response.Content.Headers.Allow));
    }
}
