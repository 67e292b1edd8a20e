using System.Globalization;
using System.Text.RegularExpressions;
using Orleans.Raft;

namespace Orleans.Configuration;

/// <summary>
/// Recognizes values that .NET accepts with another meaning than the intended one. Each function returns the end of a
/// sentence that begins with the setting's name, or null if the value is fine or not set.
/// </summary>
internal static partial class AmbiguousSettingValues
{
    /// <summary>Finds what a shell would have removed or replaced, and a file of variables passes on.</summary>
    public static string? FindInDirectory(string? path)
    {
        // URLs have a check of their own, which does not repeat their passwords.
        var flaw = path switch
        {
            null => null,
            _ when LocalFiles.IsUrl(path) => null,
            "" => "is empty",
            _ when Quote().IsMatch(path) => "has quotes",
            _ when Blank().IsMatch(path) => "has a stray blank, a control character or a comment",
            _ when Variable().IsMatch(path) => "has a variable that nothing has expanded",
            [_, ':', '\\' or '/', ..] when !Path.IsPathRooted(path) => "names a drive of Windows",
            _ => null,
        };
        return flaw is null
            ? null
            : (
                $"is '{path}', which {flaw}, so it means the folder '{Path.Combine(Environment.CurrentDirectory, path!)}'. "
                + "Write the plain, full path."
            ).ReplaceLineEndings(@"\n");
    }

    /// <summary>Finds a duration whose first number is read as days, although it is not written as days.</summary>
    public static string? FindInDuration(string? text) =>
        TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var read)
        && read.Days > 0
        && WithoutDays().IsMatch(text)
            ? $"is '{text.Trim()}', which .NET reads as {read.Days} days. Write "
                + $"{new TimeSpan(read.Days, read.Hours, read.Minutes)} if you mean hours, or {read} if you mean days."
            : null;

    /// <summary>Finds a switch that is neither true nor false.</summary>
    public static string? FindInSwitch(string? text) =>
        string.IsNullOrEmpty(text) || bool.TryParse(text, out _)
            ? null
            : $"is '{text}', which has no effect. Write true or false, without quotes.";

    [GeneratedRegex("""["\u201C\u201D]|(\A|[/\\])['`\u2018]""")]
    private static partial Regex Quote();

    [GeneratedRegex(@"(\A|[/\\])\s|\s(\z|[/\\]|#\s)|[\p{Cc}\u200B\uFEFF]")]
    private static partial Regex Blank();

    [GeneratedRegex(@"\$[{(A-Za-z_]|%[A-Za-z_]\w{2,}%|\{\{|\A~")]
    private static partial Regex Variable();

    [GeneratedRegex(@"\A\s*[0-9]+(:[0-9]+:[0-9.]+)?\s*\z")]
    private static partial Regex WithoutDays();
}
