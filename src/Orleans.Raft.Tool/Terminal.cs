using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Spectre.Console;

namespace Orleans.Raft.Tool;

/// <summary>The streams of a command. Colours, borders and progress bars are only for a real terminal.</summary>
internal sealed record Terminal(TextReader Input, TextWriter Output, TextWriter Errors)
{
    /// <summary>Whether the command line has <c>--json</c>, so that a failure must also print JSON.</summary>
    public bool IsJson { get; init; }

    /// <summary>Whether the output has a result, which then also stands for a failure.</summary>
    public bool HasResult { get; set; }

    /// <summary>Reports the failure that ends a command.</summary>
    /// <param name="code">The exit code, which it returns.</param>
    /// <param name="message">The cause and the remedy.</param>
    /// <param name="prefix">Begins the line on the error stream.</param>
    public int Fail(int code, string message, string prefix = "")
    {
        Errors.WriteLine(prefix + message);
        if (IsJson && !HasResult)
        {
            var outcome = code is ExitCode.Unknown or ExitCode.Interrupted ? "unknown" : "failed";
            Output.WriteLine(
                new JsonObject
                {
                    ["error"] = message,
                    ["outcome"] = outcome,
                    ["exitCode"] = code,
                }.Print()
            );
        }

        return code;
    }

    /// <summary>The screen behind a writer; null for a pipe or a file.</summary>
    public static IAnsiConsole? ScreenOf(TextWriter output) =>
        ReferenceEquals(output, Console.Out) && !Console.IsOutputRedirected && AnsiConsole.Profile.Capabilities.Ansi
            ? AnsiConsole.Console
            : null;

    /// <summary>The input. That of the process is not decoded, because it may be in any encoding.</summary>
    public Stream OpenInput() =>
        ReferenceEquals(Input, Console.In)
            ? Console.OpenStandardInput()
            : new MemoryStream(Encoding.UTF8.GetBytes(Input.ReadToEnd()));

    /// <summary>All of the input.</summary>
    public async Task<byte[]> ReadBytesAsync(CancellationToken interrupted)
    {
        await using var input = OpenInput();
        using var bytes = new MemoryStream();
        await input.CopyToAsync(bytes, interrupted).WaitAsync(interrupted);
        return bytes.ToArray();
    }

    /// <summary>Escapes the characters with which a grain key could control a terminal, or fake a line.</summary>
    public static string Printable(string text) =>
        text.AsSpan().ContainsAnyExceptInRange(' ', '~') && text.Any(IsControl)
            ? string.Concat(text.Select(one => IsControl(one) ? $"\\u{(int)one:x4}" : $"{one}"))
            : text;

    private static bool IsControl(char one) =>
        char.GetUnicodeCategory(one)
            is UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator;
}

/// <summary>A text that has a colour on a terminal.</summary>
internal sealed record ColouredText(string Text, Color Colour)
{
    /// <summary>A health status, or the state of a silo, group or job, in the colour of its meaning.</summary>
    public static ColouredText State(string word) =>
        new(
            word,
            word.ToLowerInvariant() switch
            {
                "healthy" or "live" or "succeeded" or "leader" or "follower" or "ready" => Color.Green,
                "unavailable" or "dead" or "failed" or "faulted" or "unknown" => Color.Red,
                "moving" or "running" or "building" => Color.Blue,
                _ => Color.Yellow,
            }
        );

    public override string ToString() => Text;
}

/// <summary>A text that is aligned like a number.</summary>
internal sealed record NumericText(string Text)
{
    private static readonly string[] Units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

    public static NumericText Of(long? number) => new(number?.ToString("N0", CultureInfo.InvariantCulture) ?? "-");

    public static NumericText Bytes(long? bytes)
    {
        var unit = bytes > 0 ? Math.Min((int)Math.Log2(bytes.Value) / 10, Units.Length - 1) : 0;
        var scaled = (bytes / Math.Pow(1024, unit))?.ToString(unit == 0 ? "0" : "0.0", CultureInfo.InvariantCulture);
        return new(scaled is null ? "-" : $"{scaled} {Units[unit]}");
    }

    public override string ToString() => Text;
}
