namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>Time that goes on when the test says so, the same for all clocks that are made of it.</summary>
internal sealed class HandClock
{
    private TimeSpan _now = TimeSpan.FromHours(1);

    public void Advance(TimeSpan time) => _now += time;

    /// <summary>A clock that runs faster or slower than the time.</summary>
    public TimeProvider AtRate(double rate) => new Clock(this, rate);

    private sealed class Clock(HandClock hand, double rate) : TimeProvider
    {
        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => (long)(hand._now.Ticks * rate);
    }
}
