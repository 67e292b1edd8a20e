namespace Orleans.Raft.Storage.Expiry;

/// <summary>What the clocks of several silos say about the time.</summary>
/// <param name="Earliest">A majority of the clocks shows this time or a later one.</param>
/// <param name="Latest">A majority of the clocks shows this time or an earlier one.</param>
internal readonly record struct ClockBounds(DateTimeOffset Earliest, DateTimeOffset Latest)
{
    private static readonly TimeSpan Agreement = TimeSpan.FromSeconds(1);

    /// <summary>Whether more answers could hardly improve the bounds.</summary>
    public bool AreClose => Latest - Earliest <= Agreement;

    /// <summary>The bounds of some readings; null if these are no majority.</summary>
    /// <param name="readings">The times of the silos that have answered.</param>
    /// <param name="majority">More than half of the silos that were asked.</param>
    public static ClockBounds? Of(IEnumerable<DateTimeOffset> readings, int majority)
    {
        var sorted = readings.Order().ToArray();
        return sorted.Length >= majority
            ? new ClockBounds(Earliest: sorted[^majority], Latest: sorted[majority - 1])
            : null;
    }

    /// <summary>Adds a span to a time, and stops at the first and the last time that can be represented.</summary>
    public static DateTimeOffset Add(DateTimeOffset time, TimeSpan span) =>
        new(Math.Clamp(time.UtcTicks + span.Ticks, 0, DateTimeOffset.MaxValue.UtcTicks), TimeSpan.Zero);

    /// <summary>The bounds some time later.</summary>
    public ClockBounds After(TimeSpan span) => new(Add(Earliest, span), Add(Latest, span));

    /// <summary>How far a time is outside the bounds; negative if it is before them.</summary>
    public TimeSpan ErrorOf(DateTimeOffset time)
    {
        if (time < Earliest)
        {
            return time - Earliest;
        }

        return time > Latest ? time - Latest : TimeSpan.Zero;
    }
}
