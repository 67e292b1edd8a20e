using System.Net;
using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>Files of the sample's import as editors save them.</summary>
[Collection(nameof(SharedSample))]
public sealed class ImportTests(SharedSample shared)
{
    private static readonly (string Key, string Value)[] Records =
    [
        ("0ad", "Real-time strategy game of ancient warfare"),
        ("json", "\"Quoted, as a JSON text is\""),
        ("größe", "日本, 🙂; and an end\\\\"),
        ("empty", ""),
    ];

    [Fact]
    public async Task A_byte_order_mark_Windows_line_ends_and_empty_lines_are_skipped_and_UTF_16_is_refused()
    {
        var sample = await shared.GetAsync();
        Func<string, string>[] forms =
        [
            text => text,
            text => text.TrimEnd('\n'),
            text => text.Replace("\n", "\n\n", StringComparison.Ordinal),
            text => '\uFEFF' + text.Replace("\n", "\r\n", StringComparison.Ordinal),
        ];
        for (var form = 0; form < forms.Length; form++)
        {
            // Keys of its own, so that none of an earlier form is taken for one of this.
            var text = string.Concat(Records.Select(record => $"{form}-{record.Key}\t{record.Value}\n"));
            var (status, answer) = await ImportAsync(sample, Encoding.UTF8.GetBytes(forms[form](text)));
            Assert.Equal((form, HttpStatusCode.OK), (form, status));
            Assert.Contains("imported 4, failed 0,", answer, StringComparison.Ordinal);
            foreach (var (key, value) in Records)
            {
                Assert.Equal(
                    (form, value.Replace("\\\\", "\\", StringComparison.Ordinal)),
                    (form, await sample.Client.GetStringAsync($"/kv/{Uri.EscapeDataString($"{form}-{key}")}"))
                );
            }
        }

        var refused = await ImportAsync(sample, Encoding.Unicode.GetBytes("\uFEFFwide\tvalue\n"));
        Assert.Equal(HttpStatusCode.BadRequest, refused.Status);
        Assert.Contains("Save it as UTF-8", refused.Answer, StringComparison.Ordinal);
        await ImportAsync(sample, [.. "binary\t"u8, 1, 0xff, .. "\\r\n"u8]);
        Assert.Equal([1, 0xff, 13], await sample.Client.GetByteArrayAsync("/kv/binary"));
        await AssertFailuresAsync(sample);
    }

    [Fact]
    public async Task Who_waits_for_the_answer_to_a_line_before_sending_the_next_gets_it()
    {
        var sample = await shared.GetAsync();
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, sample.Client.BaseAddress!.Port);
        await using var stream = client.GetStream();
        using var answers = new StreamReader(stream);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await stream.WriteAsync("POST /import HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"u8.ToArray());
        await stream.WriteAsync("7\r\nkey\t\\x\n\r\n"u8.ToArray());
        while ((await answers.ReadLineAsync(limit.Token))!.StartsWith("\tline 1 ", StringComparison.Ordinal) is false)
        { }

        for (var line = 0; line < 5; line++)
        {
            await stream.WriteAsync(Encoding.ASCII.GetBytes($"7\r\nkey{line}\tv\n\r\n"));
            while (await answers.ReadLineAsync(limit.Token) != $"key{line}") { }
        }
    }

    private static async Task AssertFailuresAsync(SampleProcess sample)
    {
        var (status, answer) = await ImportAsync(sample, "no tab\nnor here\n"u8.ToArray());
        Assert.Equal(HttpStatusCode.BadRequest, status);
        Assert.Contains("\tline 2 no tab", answer, StringComparison.Ordinal);
        Assert.Contains("imported 0, failed 2,", answer, StringComparison.Ordinal);

        (status, answer) = await ImportAsync(sample, "bad\t\\x\ngood\tvalue\n"u8.ToArray());
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Contains("\tline 1 a backslash", answer, StringComparison.Ordinal);
        Assert.Contains("imported 1, failed 1,", answer, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await ImportAsync(sample, [])).Status);
    }

    private static async Task<(HttpStatusCode Status, string Answer)> ImportAsync(SampleProcess sample, byte[] file)
    {
        using var response = await sample.Client.PostAsync("/import", new ByteArrayContent(file));
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
