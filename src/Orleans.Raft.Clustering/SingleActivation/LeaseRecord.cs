using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// A silo's lease as recorded in the <c>FaultZone</c> field of its membership row, which Orleans stores and copies but
/// does not use. A positive value is a time in milliseconds. A negative value is the negated time: the silo was declared
/// dead and may serve until its lease is over. 0 means that the silo uses no lease.
/// </summary>
/// <remarks>
/// Silos of release 0.1.0 write the lease's length, and wait 1.05 times the value that they read. That is too little
/// for <see cref="ClockRates.MaxRatio"/>, so this release writes a value that is padded by the rest, and such a silo
/// waits long enough for it. A padded value is odd. An even value is a plain length, to which the reader applies the
/// whole allowance.
/// </remarks>
/// <param name="Value">The field.</param>
internal readonly record struct LeaseRecord(int Value)
{
    // The factor that a reader of any release applies to a padded value.
    private const double ReaderFactor = 1.05;

    /// <summary>Extra wait that allows for the resolution of clocks.</summary>
    public static readonly TimeSpan Resolution = TimeSpan.FromMilliseconds(50);

    /// <summary>True for a silo that uses a lease, and so refuses calls once the lease is over.</summary>
    public bool HasLease => Value != 0;

    /// <summary>True for a silo that was declared dead, and gets no further lease.</summary>
    public bool IsDeclaredDead => Value < 0;

    /// <summary>This record, changed to say that the silo was declared dead.</summary>
    public LeaseRecord DeclaredDead => new(-Math.Abs(Value));

    /// <summary>
    /// How long the silo may still serve after it was declared dead, by another silo's clock. Only after this time do
    /// other silos set its status to <c>Dead</c>, which frees its grains.
    /// </summary>
    public TimeSpan Hold =>
        (
            TimeSpan.FromMilliseconds(Math.Abs((double)Value))
            * (int.IsOddInteger(Value) ? ReaderFactor : ClockRates.MaxRatio)
        ) + Resolution;

    /// <summary>The record of a live silo with a lease of this length.</summary>
    public static LeaseRecord Of(TimeSpan lease) =>
        new((int)Math.Ceiling(lease.TotalMilliseconds * ClockRates.MaxRatio / ReaderFactor) | 1);
}
