namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// A silo's lease as recorded in the <c>FaultZone</c> field of its membership row, which Orleans stores and copies but
/// does not use. A positive value is the lease's length in milliseconds. A negative value is the negated length: the
/// silo was declared dead and may serve until its lease is over. 0 means that the silo uses no lease.
/// </summary>
/// <param name="Value">The field.</param>
internal readonly record struct LeaseMark(int Value)
{
    /// <summary>Other silos wait longer by this fraction of a lease, since clocks run at different rates.</summary>
    public const double Drift = 0.05;

    /// <summary>Extra wait that allows for the resolution of clocks.</summary>
    public static readonly TimeSpan Resolution = TimeSpan.FromMilliseconds(50);

    /// <summary>True for a silo that uses a lease, and so refuses calls once the lease is over.</summary>
    public bool HasLease => Value != 0;

    /// <summary>True for a silo that was declared dead, and gets no further lease.</summary>
    public bool IsDeclaredDead => Value < 0;

    /// <summary>This mark, changed to say that the silo was declared dead.</summary>
    public LeaseMark DeclaredDead => new(-Math.Abs(Value));

    /// <summary>
    /// How long the silo may still serve after it was declared dead, by another silo's clock. Only after this time do
    /// other silos set its status to <c>Dead</c>, which frees its grains.
    /// </summary>
    public TimeSpan Hold => HoldOf(TimeSpan.FromMilliseconds(Math.Abs((double)Value)));

    /// <summary>The mark of a live silo with a lease of this length.</summary>
    public static LeaseMark Of(TimeSpan lease) => new((int)Math.Ceiling(lease.TotalMilliseconds));

    /// <summary>The <see cref="Hold"/> for a lease: its length, plus the allowances for drift and resolution.</summary>
    public static TimeSpan HoldOf(TimeSpan lease) => (lease * (1 + Drift)) + Resolution;
}
