using System.Net;
using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>Files of the sample's import as editors, spreadsheets and other systems save them.</summary>
[Collection(nameof(SharedSample))]
public sealed class ImportTests(SharedSample shared) : IDisposable
{
    private static readonly (string Key, string Value)[] Records =
    [
        ("0ad", "Real-time strategy game of ancient warfare"),
        ("json", "\"Quoted, as a JSON text is\""),
        ("größe", "日本, 🙂; and an end\\\\"),
        ("empty", ""),
    ];

    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task However_a_text_was_saved_its_records_are_stored_or_nothing_is_and_one_message_says_why()
    {
        await using var sample = await SampleProcess.StartAsync(_data.Path);
        var utf8 = new UTF8Encoding(false);
        (string Told, Func<string, byte[]> Save)[] forms =
        [
            ("/s\n", utf8.GetBytes),
            ("/s\n", text => utf8.GetBytes(text.TrimEnd('\n'))),
            ("/s\n", text => utf8.GetBytes(text.Replace("\n", "\n\n   \n\t\n", StringComparison.Ordinal))),
            ("end as on Windows", text => utf8.GetBytes(Windows(text))),
            ("end as on Windows", text => utf8.GetBytes(text + Windows(text))),
            ("carriage return", text => utf8.GetBytes(text.Replace('\n', '\r'))),
            ("byte order mark", text => [.. Encoding.UTF8.Preamble, .. utf8.GetBytes(text)]),
            ("UTF-16", text => [.. Encoding.Unicode.Preamble, .. Encoding.Unicode.GetBytes(Windows(text))]),
            ("UTF-16", text => [.. Encoding.BigEndianUnicode.Preamble, .. Encoding.BigEndianUnicode.GetBytes(text)]),
            ("UTF-16", Encoding.Unicode.GetBytes),
            ("UTF-16", Encoding.BigEndianUnicode.GetBytes),
        ];
        for (var form = 0; form < forms.Length; form++)
        {
            // Keys of its own, so that none of an earlier form is taken for one of this.
            var text = string.Concat(Records.Select(record => $"{form}-{record.Key}\t{record.Value}\n"));
            var (status, answer) = await ImportAsync(sample, forms[form].Save(text));
            Assert.Equal((form, HttpStatusCode.OK), (form, status));
            Assert.Contains(forms[form].Told, answer, StringComparison.Ordinal);
            Assert.Contains("failed 0,", answer, StringComparison.Ordinal);
            foreach (var (key, value) in Records)
            {
                Assert.Equal(
                    (form, value.Replace("\\\\", "\\", StringComparison.Ordinal)),
                    (form, await sample.Client.GetStringAsync($"/kv/{Uri.EscapeDataString($"{form}-{key}")}"))
                );
            }
        }

        await AssertRefusedAsync(sample);
        await AssertRawAsync(sample);
        await AssertCodePagesAsync(sample);
        await AssertFailuresAsync(sample);
        Assert.DoesNotContain("error", sample.Process.Output, StringComparison.Ordinal);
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

    private static async Task AssertRefusedAsync(SampleProcess sample)
    {
        foreach (
            var (text, cause) in new[]
            {
                ("no-a,one\nno-b,two\n", "commas"),
                ("no-a;one\nno-b;two, three\n", "semicolons"),
                ("Name\tDescription\nno-a\tone\n", "title"),
                ("Report of May\nno-a\tone\n", "title"),
                ("Report of May\t\n\t\nno-a\tone\n", "title"),
                ("\"no-a\"\t\"one\"\n\"no-b\"\t\"two\"\n", "quotes"),
                ("no-a\t\"the \"\"one\"\"\"\nno-b\ttwo\n", "quotes"),
                ("no-a\t\"one\nmore\"\nno-b\ttwo\n", "quotes"),
                ("no-a\t\"one\tmore\"\nno-b\ttwo\n", "quotes"),
                ("no-a\tone\tchecked\nno-b\ttwo\tchecked\n", "3 columns"),
            }
        )
        {
            var (status, answer) = await ImportAsync(sample, Encoding.UTF8.GetBytes(text));
            Assert.Equal((text, HttpStatusCode.BadRequest), (text, status));
            Assert.Contains(cause, answer, StringComparison.Ordinal);
            Assert.DoesNotContain("no-", await sample.Client.GetStringAsync("/export"), StringComparison.Ordinal);
        }
    }

    private static async Task AssertRawAsync(SampleProcess sample)
    {
        var (_, answer) = await ImportAsync(sample, "key\tvalue\r\nraw\tone\r\n"u8.ToArray(), "?raw=1");
        Assert.Contains("imported 2, failed 0,", answer, StringComparison.Ordinal);
        Assert.Equal("one\r", await sample.Client.GetStringAsync("/kv/raw"));

        // An export says it so that every import understands it.
        var export = await sample.Client.GetByteArrayAsync("/export");
        Assert.Contains("raw\tone\\r\n", Encoding.UTF8.GetString(export), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await ImportAsync(sample, export)).Status);
        Assert.Equal(export, await sample.Client.GetByteArrayAsync("/export"));
    }

    private static async Task AssertCodePagesAsync(SampleProcess sample)
    {
        byte[] file = [.. "plain\ttea\ncoded\tcaf"u8, 0xe9, (byte)' ', 0x80, .. "2\n"u8];
        var (status, answer) = await ImportAsync(sample, file);
        Assert.Equal(HttpStatusCode.BadRequest, status);
        Assert.Contains("Line 2 has the byte 0xE9", answer, StringComparison.Ordinal);
        Assert.DoesNotContain("plain", await sample.Client.GetStringAsync("/export"), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.BadRequest, (await ImportAsync(sample, file, "?encoding=none")).Status);

        (_, answer) = await ImportAsync(sample, file, "?encoding=windows-1252");
        Assert.Contains("read as windows-1252", answer, StringComparison.Ordinal);
        Assert.Equal("café €2", await sample.Client.GetStringAsync("/kv/coded"));

        // An export with binary values is no text.
        (status, answer) = await ImportAsync(sample, [.. "binary\t"u8, 1, 0xff, 0xe9, (byte)'\n']);
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Contains("from line 1 on, are not UTF-8", answer, StringComparison.Ordinal);
        Assert.Equal([1, 0xff, 0xe9], await sample.Client.GetByteArrayAsync("/kv/binary"));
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

    private static string Windows(string text) => text.Replace("\n", "\r\n", StringComparison.Ordinal);

    private static async Task<(HttpStatusCode Status, string Answer)> ImportAsync(
        SampleProcess sample,
        byte[] file,
        string query = ""
    )
    {
        using var response = await sample.Client.PostAsync($"/import{query}", new ByteArrayContent(file));
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
