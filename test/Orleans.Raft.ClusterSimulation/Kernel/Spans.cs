namespace Orleans.Raft.ClusterSimulation;

/// <summary>Short ways to write and to draw spans of time, and other draws.</summary>
internal static class Spans
{
    public static TimeSpan Millis(double count) => TimeSpan.FromMilliseconds(count);

    public static TimeSpan Seconds(double count) => TimeSpan.FromSeconds(count);

    /// <summary>A span between two, in which each doubling is about as likely as any other.</summary>
    public static TimeSpan Between(this Random random, TimeSpan least, TimeSpan most)
    {
        // Whole numbers only: logarithms may differ in the last bit between machines.
        var low = least.Ticks << random.Next((int)long.Log2((most.Ticks - 1) / least.Ticks) + 1);
        return new TimeSpan(low + (long)(random.NextDouble() * (Math.Min(2 * low, most.Ticks) - low)));
    }

    public static bool Percent(this Random random, int percent) => percent > 0 && random.Next(100) < percent;

    public static T OneOf<T>(this Random random, params ReadOnlySpan<T> choices) =>
        choices[random.Next(choices.Length)];

    /// <summary>One of the items, or the default if there is none.</summary>
    public static T? Pick<T>(this Random random, IEnumerable<T> items) =>
        items.ToArray() is { Length: > 0 } all ? all[random.Next(all.Length)] : default;
}
