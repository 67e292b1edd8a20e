namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// A generation's pending changes as they were at one moment. It copies nothing: it reads the same
/// <see cref="PendingRows"/> that writes change, and these keep the values that it needs until it is disposed.
/// </summary>
internal sealed class PendingView : IDisposable
{
    private readonly Lock _gate;

    // The later changes first.
    private readonly (PendingRows Rows, int Moment)[] _layers;
    private bool _isDisposed;

    /// <summary>Call it while holding <paramref name="gate"/>, which guards all changes of the rows.</summary>
    public PendingView(Lock gate, PendingRows? earlier, PendingRows? later)
    {
        _gate = gate;
        _layers = (earlier, later) switch
        {
            (null, null) => [],
            (_, null) => [(earlier, earlier.OpenView())],
            (null, _) or (_, { HidesStored: true }) => [(later, later.OpenView())],
            _ => [(later, later.OpenView()), (earlier, earlier.OpenView())],
        };
        Applied = later?.VisibleApplied ?? earlier?.VisibleApplied;
    }

    /// <summary>The applied record; null if the database has the answer.</summary>
    public AppliedState? Applied { get; }

    /// <summary>False if the database has the answer. The value is null if the row was deleted.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, out byte[]? value)
    {
        foreach (var (rows, moment) in _layers)
        {
            if (TryGet(rows, moment, key, out value) || rows.HidesStored)
            {
                return true;
            }
        }

        value = null;
        return false;
    }

    /// <summary>Rows in the order of their keys, in which the changed ones replace those that are stored.</summary>
    public IEnumerable<StateRow> Scan(
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to,
        IEnumerable<StateRow> stored,
        bool isBackward = false
    )
    {
        for (var layer = _layers.Length - 1; layer >= 0; layer--)
        {
            var (rows, moment) = _layers[layer];
            stored = Overlay(rows, moment, from, to, rows.HidesStored ? [] : stored, isBackward);
        }

        return stored;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _isDisposed = true;
                Array.ForEach(_layers, static layer => layer.Rows.CloseView());
            }
        }
    }

    private IEnumerable<StateRow> Overlay(
        PendingRows rows,
        int moment,
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to,
        IEnumerable<StateRow> below,
        bool isBackward
    )
    {
        ArenaKeys keys;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            keys = rows.Keys;
        }

        using var stored = below.GetEnumerator();
        var hasStored = stored.MoveNext();

        // The keys are those of the last fraction of a second, and are only referred to.
        var (ordered, sign) = isBackward ? (keys.InOrder(from, to).Reverse(), -1) : (keys.InOrder(from, to), 1);
        foreach (var key in ordered)
        {
            for (
                ;
                hasStored && sign * Math.Sign(key.Span.SequenceCompareTo(stored.Current.Key)) > 0;
                hasStored = stored.MoveNext()
            )
            {
                yield return stored.Current;
            }

            if (!TryGet(rows, moment, key.Span, out var value))
            {
                continue;
            }

            if (value is not null)
            {
                yield return new StateRow(key.ToArray(), value);
            }

            if (hasStored && key.Span.SequenceEqual(stored.Current.Key))
            {
                hasStored = stored.MoveNext();
            }
        }

        for (; hasStored; hasStored = stored.MoveNext())
        {
            yield return stored.Current;
        }
    }

    private bool TryGet(PendingRows rows, int moment, ReadOnlySpan<byte> key, out byte[]? value)
    {
        lock (_gate)
        {
            // After the disposal, the rows' memory may be in use for other changes.
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return rows.TryGetAt(moment, key, out value);
        }
    }
}
