namespace RigApplication;

/// <param name="Count">How many grains had work to do.</param>
/// <param name="Stored">How many of them have stored it.</param>
/// <param name="Time">From the start of the burst to its last work or answer.</param>
/// <param name="Calls">The client's calls that made the burst, if any.</param>
/// <param name="Errors">The silos' log lines about failed storage calls, also those that Orleans has repeated.</param>
internal sealed record BurstResult(int Count, int Stored, TimeSpan Time, Arrivals? Calls, string[] Errors)
{
    /// <summary>The grains without work, whose reminder was due before its registration had ended.</summary>
    public int Skipped { get; init; }

    public bool IsFlawless => Stored + Skipped == Count && Calls?.Succeeded == Calls?.Arrived && Errors is [];

    public override string ToString() =>
        $"{Stored} of {Count} grains stored their work in {Time.TotalSeconds:f1} s"
        + (Skipped == 0 ? "" : $"\n{Skipped} had registered too late for their first tick")
        + (Calls is null ? "" : $"\n{Calls}")
        + (Errors is [] ? "" : $"\n{Errors.Length} storage errors were logged, first: {Errors[0]}");
}
