namespace Orleans.Raft.Replication;

/// <summary>
/// The network's share of a round trip, and how much further it opens a window.
/// </summary>
/// <remarks>
/// Commands, entries, rounds of reads and batches each pass a small window: a few are unanswered at once, and what comes
/// meanwhile shares the next one. Between near silos that wait is short, and saves much work. Between zones, each window
/// would add half a round trip to a call, in which no silo is busy. So a window to a distant silo has some more places.
/// They are taken at even intervals, because a burst would otherwise take them all, and leave the same wait behind it.
/// No timer is needed: whatever is held back leaves with the next arrival or the next answer.
/// </remarks>
/// <param name="RoundTrip">The shortest recent round trip; zero if it is not known.</param>
internal readonly record struct NetworkDelay(TimeSpan RoundTrip)
{
    /// <summary>Places that a window gains at most, for each round trip that its answers take.</summary>
    public const int MostPlaces = 6;

    // Busy silos on one machine measure up to about half of this.
    private static readonly TimeSpan Far = TimeSpan.FromMilliseconds(0.9);
    private static readonly TimeSpan ShortestInterval = TimeSpan.FromMilliseconds(0.5);

    /// <summary>The places that a window gains; none for a near silo.</summary>
    public int Places => RoundTrip < Far ? 0 : (int)Math.Min(RoundTrip / ShortestInterval, MostPlaces);

    /// <summary>Whether one more may leave, although the window is full.</summary>
    /// <param name="beyond">How many are unanswered beyond the window.</param>
    /// <param name="sinceLast">The time since the last one left.</param>
    /// <param name="roundTrips">The round trips that an answer takes.</param>
    public bool Admits(int beyond, TimeSpan sinceLast, int roundTrips = 1) =>
        Places is > 0 and var places && beyond < places * roundTrips && sinceLast >= RoundTrip / (places + 1);
}
