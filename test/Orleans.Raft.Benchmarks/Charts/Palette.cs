namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>The charts' colors. All have a medium brightness, so that they can be read on light and dark pages.</summary>
internal static class Palette
{
    public const string Ink = "#767d86";
    public const string Blue = "#2f81f7";
    public const string Orange = "#d9730d";
    public const string Purple = "#b45fd6";
    public const string Green = "#2a9d5c";
}
