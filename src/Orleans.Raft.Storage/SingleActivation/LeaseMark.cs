namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// What a silo's row says of its lease, in the field <c>FaultZone</c>: Orleans stores and copies that field, and uses it
/// for nothing. A positive value is the length of the silo's lease in milliseconds. A negative one is the same of a silo
/// that was declared dead and may serve until its lease is over. 0 is a silo without a lease.
/// </summary>
/// <param name="Value">The field.</param>
internal readonly record struct LeaseMark(int Value)
{
    /// <summary>The others wait this part of a lease longer, since clocks run at different rates.</summary>
    public const double Drift = 0.05;

    /// <summary>What the resolution of a clock may add.</summary>
    public static readonly TimeSpan Resolution = TimeSpan.FromMilliseconds(50);

    /// <summary>True for a silo that refuses calls without a lease.</summary>
    public bool HasLease => Value != 0;

    /// <summary>True for a silo that was declared dead, and gets no further lease.</summary>
    public bool IsDeclaredDead => Value < 0;

    /// <summary>The same silo, declared dead.</summary>
    public LeaseMark DeclaredDead => new(-Math.Abs(Value));

    /// <summary>
    /// How long after the declaration the silo may serve, reckoned by another silo's clock: its status becomes
    /// <c>Dead</c>, and its grains free, no earlier.
    /// </summary>
    public TimeSpan Hold => HoldOf(TimeSpan.FromMilliseconds(Math.Abs((double)Value)));

    /// <summary>The mark of a silo with such a lease.</summary>
    public static LeaseMark Of(TimeSpan lease) => new((int)Math.Ceiling(lease.TotalMilliseconds));

    /// <summary>Lease, drift and resolution.</summary>
    public static TimeSpan HoldOf(TimeSpan lease) => (lease * (1 + Drift)) + Resolution;
}
