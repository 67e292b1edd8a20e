namespace Orleans.Raft.Cluster;

/// <summary>Parts of messages.</summary>
internal static class MessageText
{
    private const int MostNamed = 5;

    public static string Count(long count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    public static string List<T>(IEnumerable<T> names) =>
        string.Join(", ", names.Take(MostNamed))
        + (names.Count() - MostNamed is > 0 and var more ? $" and {more} more" : "");
}
