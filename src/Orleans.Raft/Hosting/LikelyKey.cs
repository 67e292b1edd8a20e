namespace Orleans.Configuration;

/// <summary>Guesses which setting a key was meant to be: one with a similar name, perhaps in another section.</summary>
internal static class LikelyKey
{
    // The settings that are most often looked for in the wrong section.
    private static readonly string[] Elsewhere =
    [
        "Orleans:Name",
        "Orleans:ServiceId",
        "Orleans:ClusterId",
        "Orleans:Clustering:Voters",
        "Orleans:Clustering:Secret",
        "Orleans:GrainStorage:NAME:Groups",
        "Orleans:GrainStorage:NAME:ReplicationFactor",
        .. typeof(RaftOptions).GetProperties().Select(static one => $"{RaftSectionValidator.RaftSection}:{one.Name}"),
    ];

    /// <summary>The path of that setting; null if no name is similar.</summary>
    /// <param name="key">The last part of the unknown key.</param>
    /// <param name="siblings">The paths of the settings in its section.</param>
    public static string? Find(string key, IEnumerable<string> siblings) =>
        (
            from path in siblings.Concat(Elsewhere)
            let name = path[(path.LastIndexOf(':') + 1)..]
            let distance = Distance(key.ToUpperInvariant(), name.ToUpperInvariant())
            where distance <= name.Length / 3 || IsPart(key, name) || IsPart(name, key)
            orderby distance
            select path
        ).FirstOrDefault();

    private static bool IsPart(string part, string whole) =>
        part.Length >= 4 && whole.Contains(part, StringComparison.OrdinalIgnoreCase);

    // Levenshtein's: how many letters must be added, removed or replaced.
    private static int Distance(string one, string other)
    {
        var row = Enumerable.Range(0, other.Length + 1).ToArray();
        foreach (var letter in one)
        {
            var diagonal = row[0]++;
            for (var i = 1; i < row.Length; i++)
            {
                var replaced = diagonal + (letter == other[i - 1] ? 0 : 1);
                diagonal = row[i];
                row[i] = Math.Min(replaced, Math.Min(row[i], row[i - 1]) + 1);
            }
        }

        return row[^1];
    }
}
