using System.Text.RegularExpressions;

namespace Orleans.Raft.Cluster;

/// <summary>What an operator does about a finding. Each comes from <see cref="Remedies"/>, here or on another silo.</summary>
/// <param name="Kind">Names the remedy for programs, and never changes.</param>
/// <param name="Text">The advice. Each command in it stands between apostrophes.</param>
/// <param name="Silo">The silo that it concerns, if that is one.</param>
/// <param name="Group">The group that it concerns, if that is one.</param>
internal sealed partial record Remedy(string Kind, string Text, string? Silo = null, string? Group = null)
{
    /// <summary>The text without its last period, for a message that is continued.</summary>
    public string Clause => Text.TrimEnd('.');

    /// <summary>The commands in the text, in order.</summary>
    public string[] FindCommands() => [.. Command().Matches(Text).Select(static match => match.Groups[1].Value)];

    /// <inheritdoc/>
    public override string ToString() => Text;

    [GeneratedRegex("'(orleans-raft [^']+)'")]
    private static partial Regex Command();
}
