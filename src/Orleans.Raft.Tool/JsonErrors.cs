using System.Text;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary>
/// Makes every failure under <c>--json</c> end with JSON on the output. It watches a command's two streams, so that no
/// command has to think of it: if one fails without having printed a result, its last message becomes the result.
/// </summary>
internal static class JsonErrors
{
    /// <summary>Runs a command with watched streams.</summary>
    /// <returns>Its exit code.</returns>
    public static async Task<int> RunAsync(Terminal terminal, Func<Terminal, Task<int>> run)
    {
        using var output = new Watched(terminal.Output);
        using var errors = new Watched(terminal.Errors);
        var code = await run(terminal with { Output = output, Errors = errors });
        if (code != ExitCode.Done && output.Last is null)
        {
            var message = code == ExitCode.Interrupted ? "The command was interrupted." : errors.Last ?? "";
            var failure = new JsonObject
            {
                ["error"] = message.Replace("orleans-raft: ", "", StringComparison.Ordinal).Trim(),
                ["outcome"] = code is ExitCode.Unknown or ExitCode.Interrupted ? "unknown" : "failed",
                ["exitCode"] = code,
            };
            await terminal.Output.WriteLineAsync(failure.Print());
        }

        return code;
    }

    private sealed class Watched(TextWriter inner) : TextWriter
    {
        /// <summary>The last text that was not blank; null if there was none.</summary>
        public string? Last { get; private set; }

        public override Encoding Encoding => inner.Encoding;

        public override void Write(char value) => Write($"{value}");

        public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

        public override void Write(string? value)
        {
            Last = string.IsNullOrWhiteSpace(value) ? Last : value;
            inner.Write(value);
        }

        public override void WriteLine(string? value) => Write(value + inner.NewLine);

        public override void Flush() => inner.Flush();
    }
}
