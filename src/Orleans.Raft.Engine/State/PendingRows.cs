using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Changed rows of one generation, each once, with the last value that it got.</summary>
/// <remarks>
/// A row is normally overwritten in place. A <see cref="PendingView"/> must still see the value of its own moment, so
/// each row records the moment at which it was changed, and opening a view begins the next moment. A change of a row that
/// an open view can see keeps the former version, and links to it.
/// </remarks>
internal sealed class PendingRows
{
    // What a row takes beside its bytes, roughly.
    private const int Overhead = 100;

    private readonly RowArena _arena = new();
    private readonly Dictionary<ArenaSlice, PendingRow> _rows;
    private readonly Dictionary<ArenaSlice, PendingRow>.AlternateLookup<ReadOnlySpan<byte>> _byKey;
    private readonly List<PendingRow> _replaced = [];
    private int _moment;
    private int _views;

    public PendingRows()
    {
        _rows = new Dictionary<ArenaSlice, PendingRow>(_arena);
        _byKey = _rows.GetAlternateLookup<ReadOnlySpan<byte>>();
    }

    /// <summary>True if the rows in the database are deleted before these are written.</summary>
    public bool HidesStored { get; init; }

    /// <inheritdoc cref="StateBatch.IsBulk"/>
    public bool IsBulk { get; private set; }

    /// <summary>The applied record that goes with the rows; null to leave it as it is.</summary>
    public AppliedState? Applied { get; private set; }

    /// <summary>The applied record as reads see it; null if that is the stored one.</summary>
    public AppliedState? VisibleApplied => Applied ?? (HidesStored ? AppliedState.None : null);

    /// <summary>Bytes that all changes took, also those that others replaced.</summary>
    public long Bytes { get; set; }

    /// <summary>True if there is neither a row nor an applied record.</summary>
    public bool IsEmpty => _rows.Count == 0 && Applied is null;

    /// <summary>The keys of the changed rows, and perhaps others.</summary>
    public ArenaKeys Keys => _arena.Keys;

    /// <summary>The rows that the database must change.</summary>
    public IEnumerable<ChangedRow> Changes =>
        _rows
            .Where(static one => one.Value is not { Value: null, IsNew: true })
            .Select(static one => new ChangedRow(one.Key, one.Value.Value));

    /// <summary>Adds a batch's changes and returns their size in bytes.</summary>
    public long Add(StateBatch batch)
    {
        var bytes = 0L;
        foreach (var (key, value) in batch.Changes)
        {
            bytes += key.Count + value.Count + Overhead;
            ref var row = ref CollectionsMarshal.GetValueRefOrAddDefault(_byKey, key.AsSpan(), out var exists);
            var former = row;
            if (exists && _views > 0 && former.Moment < _moment)
            {
                _replaced.Add(former);
                former = former with { Value = null, Replaced = _replaced.Count };
            }

            if (value.Array is not null)
            {
                row = new(_arena.Put(value, former.Value), batch.IsWrittenOnce(key), _moment, former.Replaced);
                continue;
            }

            _arena.Release(former.Value);
            row = former with { Value = null, Moment = _moment };
            if (former.IsNew && (_views == 0 || former.Replaced == 0))
            {
                // The row was created and deleted between two database writes, so the database never sees it.
                _byKey.Remove(key);
            }
        }

        Applied = batch.Applied ?? Applied;
        IsBulk |= batch.IsBulk;
        Bytes += bytes;
        return bytes;
    }

    /// <summary>True if the row was changed or is hidden.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="mayShare">The caller does not change the value.</param>
    /// <param name="value">Its value; null if it was deleted.</param>
    public bool TryGet(ReadOnlySpan<byte> key, bool mayShare, out byte[]? value)
    {
        var isHere = _byKey.TryGetValue(key, out var row);
        value = row.Value is { } slice ? _arena.ToArray(slice, mayShare) : null;
        return isHere || HidesStored;
    }

    /// <summary>True if the row had been changed at the moment of an open view.</summary>
    /// <param name="moment">What <see cref="OpenView"/> has returned.</param>
    /// <param name="key">Its key.</param>
    /// <param name="value">Its value then; null if it was deleted.</param>
    public bool TryGetAt(int moment, ReadOnlySpan<byte> key, out byte[]? value)
    {
        var isHere = _byKey.TryGetValue(key, out var row);
        while (isHere && row.Moment > moment)
        {
            (isHere, row) = row.Replaced == 0 ? (false, default) : (true, _replaced[row.Replaced - 1]);
        }

        value = row.Value is { } slice ? _arena.ToArray(slice, mayShare: false) : null;
        return isHere;
    }

    /// <summary>Keeps the rows as they are now until <see cref="CloseView"/>, and returns their moment.</summary>
    public int OpenView()
    {
        _views++;
        return _moment++;
    }

    /// <summary>Ends one <see cref="OpenView"/>.</summary>
    public void CloseView() => _views--;

    /// <summary>Shows each row that the database must change.</summary>
    public void ForEach(RowVisitor visit)
    {
        foreach (var (key, row) in _rows)
        {
            if (row.Value is { } value)
            {
                visit(_arena.Key(key), _arena.Value(value).Span, isDeleted: false);
            }
            else if (!row.IsNew)
            {
                visit(_arena.Key(key), default, isDeleted: true);
            }
        }
    }

    public ReadOnlySpan<byte> KeyOf(ChangedRow row) => _arena.Key(row.Key);

    /// <summary>Empty if the row is deleted.</summary>
    public ReadOnlySpan<byte> ValueOf(ChangedRow row) => row.Value is { } value ? _arena.Value(value).Span : default;

    /// <summary>Drops all changes, unless a view needs them. False if this object must not be reused.</summary>
    public bool TryClear()
    {
        if (_views > 0)
        {
            return false;
        }

        _rows.Clear();
        _replaced.Clear();
        Applied = null;
        Bytes = 0;
        _moment = 0;
        var isWorthKeeping = _arena.TryClear(mayBeLarge: IsBulk) && !HidesStored;
        IsBulk = false;
        return isWorthKeeping;
    }

    /// <summary>A version of a changed row.</summary>
    /// <param name="Value">Its value; null if it is deleted.</param>
    /// <param name="IsNew">True if the database has never had a row of this key.</param>
    /// <param name="Moment">Views of this moment and later ones see it.</param>
    /// <param name="Replaced">The position of the version before it among the replaced ones, from 1; 0 for none.</param>
    private readonly record struct PendingRow(ArenaSlice? Value, bool IsNew, int Moment, int Replaced);
}

/// <summary>One of the <see cref="PendingRows"/>. Without a value, it is deleted.</summary>
internal readonly record struct ChangedRow(ArenaSlice Key, ArenaSlice? Value);

/// <summary>Looks at a changed row.</summary>
internal delegate void RowVisitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeleted);
