using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>
/// The declaration that states expire. Add it to <c>RaftGrainStorageOptions.Indexes</c>. It is
/// kept as an index on a time, under the name <c>expiry:GRAINTYPE:STATENAME</c>.
/// </summary>
public sealed class RaftExpiry : RaftIndex
{
    private readonly TimeSpan _span;
    private readonly Func<object, DateTimeOffset?>? _selector;
    private readonly Func<RaftStateRecord, object?> _read;

    internal RaftExpiry(
        IndexedState target,
        int version,
        RaftIndexColumn time,
        TimeSpan span,
        Func<object, DateTimeOffset?>? selector,
        Func<RaftStateRecord, object?> read
    )
        : base(target, name: null, version, [time])
    {
        _span = span;
        _selector = selector;
        _read = read;
    }

    internal override IEnumerable<Delegate> Selectors => _selector is null ? [] : [_selector];

    internal override TimeSpan? Lifetime => _span;

    internal override bool CountsFromLastWrite => _selector is null;

    /// <summary>Sets the version, which is 1 by default. Raise it whenever you change what is selected.</summary>
    /// <param name="version">1 or more.</param>
    public RaftExpiry Version(int version)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(version, 1);
        return new(Target, version, Columns[0], _span, _selector, _read);
    }

    // A member that was never set has the default value, and must not make its state two thousand years overdue.
    internal override byte[][] IndexKeysOf(object state) =>
        _selector?.Invoke(state) is { UtcTicks: > 0 } time ? [IndexKey.OfInstant(time)] : [];

    internal override object? StateOf(RaftStateRecord record) => _read(record);
}
