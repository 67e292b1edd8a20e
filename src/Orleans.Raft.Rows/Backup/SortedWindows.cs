using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Gives a restore the records of a part in the order in which their groups take them fastest.</summary>
/// <remarks>
/// Sorting needs a temporary file, and the silo may not have room for the whole backup. So it sorts a <b>window</b> of
/// consecutive records at a time, which is as large as the free space allows. A later run may have another silo and
/// other groups. It can skip a part of a window only if it sorts the same records into the same order
/// (docs/safety/backups.md#resumed-restores).
/// </remarks>
/// <param name="records">The records in the order of the backup.</param>
/// <param name="order">The order within a window.</param>
/// <param name="directory">Gets the temporary file.</param>
/// <param name="cancellationToken">Ends the reading.</param>
internal sealed class SortedWindows(
    IAsyncEnumerable<RaftStateRecord> records,
    RestoreOrder order,
    string? directory,
    CancellationToken cancellationToken
) : IAsyncDisposable
{
    // A window takes this part of the free space. Its states need room too, three times if silos share the volume.
    private const int RoomPart = 5;

    // The states that an earlier run has written of its window have taken some of the room.
    private const int RoomPartIfBegun = 3;

    private const int ReportEvery = 1024;

    private readonly IAsyncEnumerator<RaftStateRecord> _source = records.GetAsyncEnumerator(cancellationToken);
    private bool? _hasNext;
    private RecordSorter? _sorter;

    private static int RunBytes =>
        Platform.Current.Limit((int)Math.Clamp(Platform.Current.MemoryBytes / 64, 4 << 20, 64 << 20));

    public async ValueTask<bool> HasNextAsync() => _hasNext ??= await _source.MoveNextAsync();

    /// <summary>Reads a window, and returns it with those of its records that are not written yet.</summary>
    /// <param name="begun">The window that an earlier run has begun at the same record; null if there is none.</param>
    /// <param name="onRead">Gets the number of records so far, from time to time.</param>
    public async Task<(RestoreWindow Window, IAsyncEnumerable<RaftStateRecord> Records)> SortNextAsync(
        RestoreWindow? begun,
        Action<long> onRead
    )
    {
        await FreeAsync();
        var runBytes = RunBytes;
        var sorter = _sorter = new RecordSorter(order, () => ScratchFile.Create(directory), runBytes);
        var room = PhysicalFileSystem.Instance.GetRoom(ScratchFile.FolderOf(directory)).Free;
        var maxBytes = Math.Min(sorter.MaxBytes, room / (begun is null ? RoomPart : RoomPartIfBegun));
        do
        {
            await sorter.AddAsync(_source.Current);
            _hasNext = null;
            if (sorter.Count % ReportEvery == 0)
            {
                onRead(sorter.Count);
            }
        } while (
            await HasNextAsync() && sorter.Count != begun?.Records && sorter.Bytes < Math.Max(maxBytes, runBytes / 2)
        );

        var written = begun?.Records == sorter.Count && begun.Order == order.Name ? begun.Written : 0;
        var skipped = 0L;
        var rest = (await sorter.ReadAsync()).SkipWhile(_ => IsWritten());
        return (new(sorter.Count, order.Name, written), rest.ToAsyncEnumerable());

        bool IsWritten()
        {
            cancellationToken.ThrowIfCancellationRequested();
            return skipped++ < written;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await using var source = _source;
        await FreeAsync();
    }

    private async ValueTask FreeAsync()
    {
        await using var sorter = _sorter;
        _sorter = null;
    }
}
