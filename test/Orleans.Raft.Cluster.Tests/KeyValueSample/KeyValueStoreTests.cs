using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

[Collection(nameof(SharedSample))]
public sealed class KeyValueStoreTests(SharedSample shared) : IDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("key-value-store-").FullName;

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Every_record_acknowledged_before_a_kill_in_mid_import_is_there_after_the_next_start()
    {
        var records = await ReadRecordsAsync();
        HashSet<string> acknowledged;
        await using (var sample = await SampleProcess.StartAsync(_data))
        {
            await PutAsync(sample, "gone", "value");
            Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "gone", "first"));
            acknowledged = await PutUntilKilledAsync(sample, records);
        }

        Assert.InRange(acknowledged.Count, records.Count / 10, records.Count - 1);
        foreach (var directory in Directories("n1", "n2", "n3"))
        {
            // What the inspector says of a killed silo's directory: whole but for what was never acknowledged, and not
            // closed.
            var report = EngineInspector.Inspect(directory);
            Assert.True(
                report.Condition is EngineCondition.Clean or EngineCondition.TornTail,
                string.Join('\n', report.Problems)
            );
            Assert.False(report.IsCleanlyClosed);
            Assert.True(report.Groups.Count > 0 && report.Segments.Count > 0 && report.LastSequence > 0, directory);
        }

        await using (var sample = await SampleProcess.StartAsync(_data))
        {
            await AssertStoredAsync(sample, acknowledged, records);

            // A delete that is sent again is told what it was told before, also by processes that know of it from the
            // disk only.
            Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "gone", "first"));
            Assert.Equal(HttpStatusCode.NotFound, await DeleteAsync(sample, "gone", "second"));
        }

        await using (var sample = await SampleProcess.StartAsync(_data, $"--import \"{SampleProcess.DataFile}\""))
        {
            await sample.Process.WaitForLineAsync($"imported {records.Count}, failed 0");
            Assert.Equal(
                await File.ReadAllTextAsync(SampleProcess.DataFile),
                await sample.Client.GetStringAsync("/export")
            );
        }
    }

    [Fact]
    public async Task A_running_silos_directory_is_in_use_and_a_stopped_ones_is_whole()
    {
        await using var sample = await SampleProcess.StartAsync(_data);
        for (var i = 0; i < 50; i++)
        {
            await PutAsync(sample, $"key{i}", $"before {i}");
        }

        foreach (var directory in Directories("n1"))
        {
            var report = EngineInspector.Inspect(directory);
            Assert.Equal(EngineCondition.Unreadable, report.Condition);
            Assert.Contains("in use", Assert.Single(report.Problems), StringComparison.Ordinal);
        }

        Assert.Equal(0, await sample.Process.TerminateAsync());
        Assert.All(Directories("n1", "n2", "n3"), AssertWhole);
    }

    private static void AssertWhole(string directory)
    {
        var report = EngineInspector.Inspect(directory);
        Assert.True(
            report.Condition == EngineCondition.Clean && report.IsCleanlyClosed,
            string.Join('\n', report.Problems)
        );

        // The membership table is in its log until that is long enough to be cut.
        Assert.True(
            Path.GetFileName(directory) == "clustering"
                || report.Generations.Sum(static generation => generation.Rows) > 0,
            $"{directory} holds no rows"
        );
    }

    [Fact]
    public async Task Of_two_writers_with_one_ETag_one_wins()
    {
        var sample = await shared.GetAsync();
        for (var round = 0; round < 40; round++)
        {
            var etag = await PutAsync(sample, "contended", $"round {round}");
            var writers = await Task.WhenAll(
                Enumerable
                    .Range(0, 2)
                    .Select(async writer =>
                    {
                        var request = new HttpRequestMessage(HttpMethod.Put, "/kv/contended")
                        {
                            Content = new StringContent($"{round} by {writer}"),
                        };
                        request.Headers.IfMatch.Add(EntityTagHeaderValue.Parse(etag));
                        using var response = await sample.Client.SendAsync(request);
                        return response.StatusCode;
                    })
            );
            Assert.Equal([HttpStatusCode.NoContent, HttpStatusCode.PreconditionFailed], writers.Order());
            var winner = Array.IndexOf(writers, HttpStatusCode.NoContent);
            Assert.Equal($"{round} by {winner}", await sample.Client.GetStringAsync("/kv/contended"));
        }
    }

    [Fact]
    public async Task The_HTTP_rules_hold()
    {
        var sample = await shared.GetAsync();
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(sample, HttpMethod.Get, "/kv/nothing"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(sample, HttpMethod.Delete, "/kv/nothing"));
        Assert.Equal(
            HttpStatusCode.NoContent,
            await StatusAsync(sample, HttpMethod.Put, "/kv/a%252Fb", "escaped twice")
        );
        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync(sample, HttpMethod.Put, "/kv/a%2Fb", "a slash"));
        Assert.Equal("a slash", await sample.Client.GetStringAsync("/kv/a%2Fb"));
        Assert.Equal("escaped twice", await sample.Client.GetStringAsync("/kv/a%252Fb"));
        Assert.Equal("a slash", await ReadLocalAsync(sample, "a%2Fb", HttpStatusCode.OK));
        Assert.Equal(HttpStatusCode.BadRequest, await StatusAsync(sample, HttpMethod.Put, "/kv/a/b", "x"));
        Assert.Equal(HttpStatusCode.BadRequest, await StatusAsync(sample, HttpMethod.Put, "/kv/", "x"));
        Assert.Equal(
            HttpStatusCode.BadRequest,
            await StatusAsync(sample, HttpMethod.Put, "/kv/" + new string('k', 513), "x")
        );
        Assert.Equal(
            HttpStatusCode.NoContent,
            await StatusAsync(sample, HttpMethod.Put, "/kv/" + new string('k', 512), "x")
        );
        Assert.Equal(
            HttpStatusCode.RequestEntityTooLarge,
            await StatusAsync(sample, HttpMethod.Put, "/kv/large", new string('v', (1 << 20) + 1))
        );
        Assert.Equal(
            HttpStatusCode.NoContent,
            await StatusAsync(sample, HttpMethod.Put, "/kv/large", new string('v', 1 << 20))
        );
        Assert.Equal(HttpStatusCode.NoContent, await StatusAsync(sample, HttpMethod.Delete, "/kv/large"));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(sample, HttpMethod.Get, "/kv/large"));
        using (var patched = await sample.Client.PatchAsync("/kv/a", null))
        {
            Assert.Equal(HttpStatusCode.MethodNotAllowed, patched.StatusCode);
            Assert.Equal(["GET", "HEAD", "PUT", "DELETE"], patched.Content.Headers.Allow);
        }

        await AssertConditionsAsync(sample);
        await AssertHeadIsGetWithoutABodyAsync(sample);
        await AssertRepeatedRequestsAsync(sample);

        // A body whose length is not told in advance is measured while it comes.
        using (
            var chunked = new HttpRequestMessage(HttpMethod.Put, "/kv/large")
            {
                Content = new StringContent(new string('v', (1 << 20) + 1)),
            }
        )
        {
            chunked.Headers.TransferEncodingChunked = true;
            using var response = await sample.Client.SendAsync(chunked);
            Assert.Equal(HttpStatusCode.RequestEntityTooLarge, response.StatusCode);
        }

        const string Odd = "tab\tline\nback\\slash";
        Assert.Equal(
            HttpStatusCode.NoContent,
            await StatusAsync(sample, HttpMethod.Put, "/kv/" + Uri.EscapeDataString(Odd), Odd)
        );
        Assert.Contains(
            "tab\\tline\\nback\\\\slash\ttab\\tline\\nback\\\\slash\n",
            await sample.Client.GetStringAsync("/export"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Any_byte_but_0_may_stand_in_a_key_and_keys_are_exported_in_the_order_of_their_bytes()
    {
        await using var sample = await SampleProcess.StartAsync(_data);
        for (var value = 255; value > 0; value--)
        {
            Assert.Equal(
                HttpStatusCode.NoContent,
                await StatusAsync(sample, HttpMethod.Put, $"/kv/k%{value:x2}+", $"is {value}")
            );
            Assert.Equal($"is {value}", await sample.Client.GetStringAsync(Exact(sample, $"/kv/k%{value:X2}%2B")));
        }

        var lines = Encoding
            .Latin1.GetString(await sample.Client.GetByteArrayAsync("/export"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(
            Enumerable.Range(1, 255),
            lines.Select(line => int.Parse(line.Split(' ')[^1], System.Globalization.CultureInfo.InvariantCulture))
        );
    }

    [Fact]
    public async Task What_cannot_be_meant_is_refused_with_one_line_and_exit_code_2()
    {
        var file = Path.Combine(_data, "file");
        await File.WriteAllTextAsync(file, "");
        (string Arguments, string Told)[] cases =
        [
            ("--nonsense 1", "Unknown option"),
            ("positional", "Unknown argument"),
            ("--urls", "needs a value"),
            ("--urls ftp://x", "no http address"),
            ("--import /no/such/file", "no such file"),
            ("--silo-port 0", "no port"),
            ($"--data \"{file}\"", "can't be used"),
            ("--silo-port 21111 --urls http://127.0.0.1:21211", "one of the three ports of n1"),
            ($"--node a --cluster a=127.0.0.1:21111,b=127.0.0.1:21112 --data \"{_data}\"", "two founders, a,b"),
            (
                "--node a --cluster a=127.0.0.1:21111,b=localhost:21211,c=127.0.0.1:21113",
                "'b=localhost:21211' has the name, or one of the three ports, of a="
            ),
            ("--node a --cluster a=127.0.0.1:21111,A=127.0.0.2:21112", "has the name"),
            ("--node a --cluster a/b=127.0.0.1:21111", "'a/b=127.0.0.1:21111' is no NAME"),
            ("--node a --cluster a=[::1]:21111", "is no NAME"),
            ("--node a --cluster b=127.0.0.1:21111", "--node a is no name in"),
            ("--join --node d=127.0.0.1:21211 --cluster a=127.0.0.1:21111", "one of the three ports, of a="),
        ];
        var ends = await Task.WhenAll(cases.Select(each => SampleProcess.RunToEndAsync(each.Arguments)));
        Assert.All(cases.Zip(ends), each =>
        {
            Assert.Equal((each.First.Arguments, 2), (each.First.Arguments, each.Second.ExitCode));
            Assert.Contains(
                each.First.Told,
                Assert.Single(each.Second.Output.TrimEnd().Split('\n')),
                StringComparison.Ordinal
            );
        });

        var running = await shared.GetAsync();
        var taken = running.Client.BaseAddress!;
        var (code, text) = await SampleProcess.RunToEndAsync(
            $"--urls {taken.GetLeftPart(UriPartial.Authority)} --data \"{_data}-2\" --silo-port {taken.Port + 20_000}"
        );
        Assert.Equal(2, code);
        Assert.Single(text.TrimEnd().Split('\n'));
    }

    private static async Task AssertConditionsAsync(SampleProcess sample)
    {
        var etag = await PutAsync(sample, "conditions", "one");
        foreach (
            var (method, header, value, expected) in new[]
            {
                (HttpMethod.Get, "If-None-Match", etag, HttpStatusCode.NotModified),
                (HttpMethod.Get, "If-None-Match", $"\"x\", W/{etag}", HttpStatusCode.NotModified),
                (HttpMethod.Get, "If-Match", "\"x\"", HttpStatusCode.PreconditionFailed),
                (HttpMethod.Get, "If-Match", $"\"a,b\", {etag},", HttpStatusCode.OK),
                // A weak tag never makes a change safe, a quoted asterisk is a tag, and a header without any is no
                // permission.
                (HttpMethod.Put, "If-Match", $"W/{etag}", HttpStatusCode.PreconditionFailed),
                (HttpMethod.Put, "If-Match", "\"*\"", HttpStatusCode.PreconditionFailed),
                (HttpMethod.Put, "If-Match", "", HttpStatusCode.BadRequest),
                (HttpMethod.Put, "If-Match", ",", HttpStatusCode.BadRequest),
                (HttpMethod.Put, "If-None-Match", "x", HttpStatusCode.BadRequest),
                (HttpMethod.Put, "If-Match", $"{etag} {etag}", HttpStatusCode.BadRequest),
                (HttpMethod.Delete, "If-None-Match", "*", HttpStatusCode.PreconditionFailed),
                (HttpMethod.Put, "If-Match", $"\"x\",{etag}", HttpStatusCode.NoContent),
            }
        )
        {
            using var request = new HttpRequestMessage(method, "/kv/conditions")
            {
                Content = method == HttpMethod.Put ? new StringContent("two") : null,
            };
            Assert.True(request.Headers.TryAddWithoutValidation(header, value));
            using var response = await sample.Client.SendAsync(request);
            Assert.Equal((method, header, value, expected), (method, header, value, response.StatusCode));
        }

        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "conditions"));
    }

    private static async Task AssertHeadIsGetWithoutABodyAsync(SampleProcess sample)
    {
        // Else the silos could become ready between a GET and its HEAD.
        await Until.AsyncTrue(
            () => StatusAsync(sample, HttpMethod.Get, "/health/ready"),
            status => status == HttpStatusCode.OK
        );
        var etag = await PutAsync(sample, "head", "four");
        foreach (
            var target in new[] { "/kv/head", "/kv/none", "/export", "/raft/groups", "/health/live", "/health/ready" }
        )
        {
            using var get = await sample.Client.GetAsync(target);
            using var request = new HttpRequestMessage(HttpMethod.Head, target);
            using var head = await sample.Client.SendAsync(request);
            Assert.Equal(
                (target, get.StatusCode, get.Content.Headers.ContentType),
                (target, head.StatusCode, head.Content.Headers.ContentType)
            );
            Assert.Empty(await head.Content.ReadAsByteArrayAsync());
            if (target == "/kv/head")
            {
                Assert.Equal((etag, 4), (head.Headers.ETag!.ToString(), head.Content.Headers.ContentLength));
            }
        }

        // What is not there is missing, whatever its conditions say.
        foreach (var method in new[] { HttpMethod.Get, HttpMethod.Head, HttpMethod.Delete })
        {
            using var request = new HttpRequestMessage(method, "/kv/none");
            request.Headers.TryAddWithoutValidation("If-Match", "*");
            using var response = await sample.Client.SendAsync(request);
            Assert.Equal((method, HttpStatusCode.NotFound), (method, response.StatusCode));
        }

        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "head"));
    }

    private static async Task AssertRepeatedRequestsAsync(SampleProcess sample)
    {
        // Without a name nobody can tell a request that is sent again from another one.
        await PutAsync(sample, "named", "one");
        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "named"));
        Assert.Equal(HttpStatusCode.NotFound, await DeleteAsync(sample, "named"));

        // With one it is done once, whatever its conditions say of the state that it has made itself.
        var etag = await PutAsync(sample, "named", "two");
        Assert.Equal(HttpStatusCode.PreconditionFailed, await DeleteAsync(sample, "named", "a", "\"other\""));
        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "named", "a", etag));
        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "named", "a", etag));
        Assert.Equal(HttpStatusCode.NotFound, await DeleteAsync(sample, "named", "b", etag));
        Assert.Equal(HttpStatusCode.NotFound, await StatusAsync(sample, HttpMethod.Get, "/kv/named"));
        await ReadLocalAsync(sample, "named", HttpStatusCode.NotFound);
        Assert.DoesNotContain("named", await sample.Client.GetStringAsync("/export"), StringComparison.Ordinal);
        etag = await CreateAsync(sample, "named", "c");
        Assert.Equal(etag, await CreateAsync(sample, "named", "c"));
        await Assert.ThrowsAsync<HttpRequestException>(() => CreateAsync(sample, "named", "d"));
        Assert.Equal(HttpStatusCode.BadRequest, await DeleteAsync(sample, "named", new string('n', 129)));
        Assert.Equal(HttpStatusCode.NoContent, await DeleteAsync(sample, "named"));
    }

    /// <summary>Waits for the status: a follower learns of a commit up to a heartbeat after the writer.</summary>
    private static async Task<string> ReadLocalAsync(SampleProcess sample, string key, HttpStatusCode expected)
    {
        var (_, body) = await Until.AsyncTrue(
            async () =>
            {
                using var response = await sample.Client.GetAsync($"/kv/{key}?consistency=local");
                Assert.Contains(response.StatusCode, new[] { HttpStatusCode.OK, HttpStatusCode.NotFound });
                return (Status: response.StatusCode, Body: await response.Content.ReadAsStringAsync());
            },
            answer => answer.Status == expected
        );
        return body;
    }

    private static async Task<string> CreateAsync(SampleProcess sample, string key, string name)
    {
        using var request = new HttpRequestMessage(HttpMethod.Put, $"/kv/{key}")
        {
            Content = new StringContent("created"),
        };
        request.Headers.Add("Idempotency-Key", name);
        request.Headers.IfNoneMatch.Add(EntityTagHeaderValue.Any);
        using var response = await sample.Client.SendAsync(request);
        return response.EnsureSuccessStatusCode().Headers.ETag!.ToString();
    }

    private static async Task<HttpStatusCode> DeleteAsync(
        SampleProcess sample,
        string key,
        string? name = null,
        string? etag = null
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Delete, $"/kv/{key}");
        if (name is not null)
        {
            request.Headers.Add("Idempotency-Key", name);
        }

        if (etag is not null)
        {
            request.Headers.IfMatch.Add(EntityTagHeaderValue.Parse(etag));
        }

        using var response = await sample.Client.SendAsync(request);
        return response.StatusCode;
    }

    private static async Task<Dictionary<string, string>> ReadRecordsAsync() =>
        (await File.ReadAllLinesAsync(SampleProcess.DataFile))
            .Select(line => line.Split('\t'))
            .ToDictionary(parts => parts[0], parts => parts[1], StringComparer.Ordinal);

    /// <summary>Writes many records at once, and kills the process when a tenth of them are acknowledged.</summary>
    private static async Task<HashSet<string>> PutUntilKilledAsync(
        SampleProcess sample,
        Dictionary<string, string> records
    )
    {
        var acknowledged = new ConcurrentQueue<string>();
        var count = 0;
        await Assert.ThrowsAsync<HttpRequestException>(() =>
            Parallel.ForEachAsync(records, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (record, _) =>
            {
                await PutAsync(
                    sample,
                    Uri.EscapeDataString(record.Key),
                    record.Value.Replace("\\\\", "\\", StringComparison.Ordinal)
                );
                acknowledged.Enqueue(record.Key);
                await (
                    Interlocked.Increment(ref count) == records.Count / 10
                        ? sample.Process.KillAsync()
                        : Task.CompletedTask
                );
            })
        );
        return [.. acknowledged];
    }

    private static async Task AssertStoredAsync(
        SampleProcess sample,
        HashSet<string> acknowledged,
        Dictionary<string, string> records
    )
    {
        var stored = (await sample.Client.GetStringAsync("/export"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split('\t'))
            .ToDictionary(parts => parts[0], parts => parts[1], StringComparer.Ordinal);
        Assert.Equal(stored.Keys.Order(StringComparer.Ordinal), stored.Keys);
        Assert.All(stored, record => Assert.Equal(records[record.Key], record.Value));
        Assert.Empty(acknowledged.Except(stored.Keys));
        foreach (var key in acknowledged.Where((_, i) => i % 25 == 0))
        {
            Assert.Equal(
                records[key].Replace("\\\\", "\\", StringComparison.Ordinal),
                await sample.Client.GetStringAsync("/kv/" + Uri.EscapeDataString(key))
            );
        }
    }

    private static async Task<string> PutAsync(SampleProcess sample, string key, string value)
    {
        using var response = await sample.Client.PutAsync($"/kv/{key}", new StringContent(value));
        Assert.Equal(HttpStatusCode.NoContent, response.StatusCode);
        return response.Headers.ETag!.ToString();
    }

    private static async Task<HttpStatusCode> StatusAsync(
        SampleProcess sample,
        HttpMethod method,
        string target,
        string? value = null
    )
    {
        using var request = new HttpRequestMessage(method, Exact(sample, target))
        {
            Content = value is null ? null : new StringContent(value),
        };
        using var response = await sample.Client.SendAsync(request);
        return response.StatusCode;
    }

    /// <summary>All data directories of these silos: groups' and the clustering voter's.</summary>
    private IEnumerable<string> Directories(params string[] silos) =>
        silos.SelectMany(silo => new[] { Path.Combine(_data, silo), Path.Combine(_data, silo, "clustering") });

    /// <summary>The target as it is written; Uri would unescape and simplify what this is about.</summary>
    private static Uri Exact(SampleProcess sample, string target) =>
        new(
            sample.Client.BaseAddress!.GetLeftPart(UriPartial.Authority) + target,
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );
}
