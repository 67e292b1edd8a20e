using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Rows that are written but not yet in the database. Reads see them at once, so a replica need not wait for the
/// database. The store's thread gathers changes for up to 250 ms and writes only each row's last value. A crash loses
/// nothing: the changes are applied again from the log.
/// </summary>
internal sealed class StateOverlay
{
    /// <summary>Default of <see cref="MaxBytes"/>.</summary>
    public const long DefaultMaxBytes = 32 << 20;

    /// <summary>Once this many bytes wait, they are written without further gathering.</summary>
    private const long GatheredBytes = 4 << 20;

    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan GatherTime = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan BulkGatherTime = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<long, PendingGeneration> _generations = new();
    private readonly object _signal = new();
    private readonly List<(long Number, TaskCompletionSource Done)> _drains = [];
    private long _added;
    private long _taken;
    private long _written;
    private long _bytes;
    private bool _isUrgent;

    // The rows of a restore become table files, which should be large. So they gather up to MaxBytes, and as many again
    // while those are written.
    private bool _hasBulk;
    private long _takenBulkBytes;
    private bool _isIdle;
    private bool _isClosed;

    // _isEnded: the writer has stopped. _failure: the reason, unless it stopped after writing everything.
    private bool _isEnded;
    private Exception? _failure;
    private TaskCompletionSource? _room;

    /// <summary>Bytes that may wait; beyond, a write completes only when there is room again.</summary>
    public long MaxBytes { get; init; } = DefaultMaxBytes;

    /// <summary>True once it takes no more changes.</summary>
    public bool IsClosed => Volatile.Read(ref _isClosed);

    private long EnoughBytes => _hasBulk ? MaxBytes - (MaxBytes / 8) : GatheredBytes;

    /// <summary>
    /// Makes a batch visible. False once the overlay is closed; the task completes when more may be written.
    /// </summary>
    public bool TryAdd(StateBatch batch, out ValueTask room) => TryChange(batch.Generation, batch, out room);

    /// <summary>Hides all that a generation holds. False once the overlay is closed.</summary>
    public bool TryDelete(long generation, out ValueTask room) => TryChange(generation, batch: null, out room);

    /// <summary>A generation's pending changes; null if it has none.</summary>
    public PendingGeneration? Find(long generation) =>
        _generations.TryGetValue(generation, out var pending) ? pending : null;

    /// <summary>All generations with pending changes.</summary>
    public IEnumerable<KeyValuePair<long, PendingGeneration>> Generations => _generations;

    /// <summary>Completes when everything that was added before the call is in the database.</summary>
    public Task DrainAsync()
    {
        lock (_signal)
        {
            if (_failure is not null)
            {
                return Task.FromException(_failure);
            }

            if (_written == _added)
            {
                return Task.CompletedTask;
            }

            var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _drains.Add((_added, done));
            _isUrgent = true;
            Monitor.PulseAll(_signal);
            return done.Task;
        }
    }

    /// <summary>
    /// Waits for changes and takes all that there are; they stay visible until <see cref="Written"/>. False once the
    /// overlay is closed and empty.
    /// </summary>
    public bool TryTake(List<FlushingRows> into)
    {
        lock (_signal)
        {
            // After QuietTime without changes the loop ends, so that the cached last-written rows are dropped below.
            for (var isQuiet = false; _added == _taken && !isQuiet; )
            {
                if (_isClosed)
                {
                    // A closed store answers nothing from memory either.
                    _generations.Clear();
                    _isEnded = true;
                    return false;
                }

                _isIdle = true;
                isQuiet = !Monitor.Wait(_signal, _generations.IsEmpty ? Timeout.InfiniteTimeSpan : QuietTime);
                _isIdle = false;
            }

            var began = Environment.TickCount64;
            while (!_isUrgent && !_isClosed && _added > _taken && _bytes < EnoughBytes)
            {
                var waited = TimeSpan.FromMilliseconds(Environment.TickCount64 - began);
                var left = (_hasBulk ? BulkGatherTime : GatherTime) - waited;
                if (left <= TimeSpan.Zero)
                {
                    break;
                }

                Monitor.Wait(_signal, left);
            }

            // Rows are added before they are counted, so all that is counted here is taken below.
            _taken = _added;
            _isUrgent = false;
            _takenBulkBytes = _hasBulk ? Math.Min(_bytes, MaxBytes) : 0;
            _hasBulk = false;
        }

        foreach (var (generation, pending) in _generations)
        {
            if (pending.TryTake() is { } rows)
            {
                into.Add(new FlushingRows(generation, rows));
            }
            else
            {
                _generations.TryRemove(new(generation, pending));
            }
        }

        return true;
    }

    /// <summary>Called when the taken changes are in the database.</summary>
    public void Written(List<FlushingRows> taken)
    {
        var bytes = 0L;
        foreach (var (generation, rows) in taken)
        {
            bytes += rows.Bytes;
            _generations[generation].OnWritten();
        }

        taken.Clear();
        TaskCompletionSource? room = null;
        lock (_signal)
        {
            _written = _taken;
            _bytes = _bytes - bytes;
            _takenBulkBytes = 0;
            if (_bytes <= MaxBytes / 2 || _hasBulk)
            {
                room = _room;
                _room = null;
            }

            foreach (var (number, done) in _drains)
            {
                if (number <= _written)
                {
                    done.SetResult();
                }
            }

            _drains.RemoveAll(drain => drain.Number <= _written);
        }

        room?.SetResult();
    }

    /// <summary>Takes nothing more; what waits is still to be written.</summary>
    public void Close()
    {
        lock (_signal)
        {
            _isClosed = true;
            Monitor.PulseAll(_signal);
        }
    }

    /// <summary>The database takes nothing more: all waiting calls fail with the reason.</summary>
    public void Abort(Exception failure)
    {
        lock (_signal)
        {
            _isClosed = true;
            _isEnded = true;
            _failure = failure;
            _room?.SetException(failure);
            _room = null;
            _drains.ForEach(drain => drain.Done.SetException(failure));
            _drains.Clear();
        }
    }

    // Without a batch the generation is deleted.
    private bool TryChange(long generation, StateBatch? batch, out ValueTask room)
    {
        room = ValueTask.CompletedTask;
        if (IsClosed)
        {
            return false;
        }

        long bytes;
        do
        {
            // Retries if the writer is just dropping this PendingGeneration, which then accepts no changes.
            var pending = _generations.GetOrAdd(generation, static _ => new PendingGeneration());
            bytes = batch is null ? pending.Delete() : pending.Add(batch);
        } while (bytes < 0);

        lock (_signal)
        {
            if (_isEnded)
            {
                // The writer has stopped and will never take this change; a drain would wait for it for ever.
                return false;
            }

            _added++;
            _bytes += bytes;
            _hasBulk |= batch is { IsBulk: true };
            if (_isIdle || (_bytes >= EnoughBytes && _bytes - bytes < EnoughBytes))
            {
                Monitor.PulseAll(_signal);
            }

            if (_bytes > MaxBytes + _takenBulkBytes && !_isClosed)
            {
                _room ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                room = new ValueTask(_room.Task);
            }

            return true;
        }
    }
}

/// <summary>Changes of one generation on their way to the database.</summary>
internal readonly record struct FlushingRows(long Generation, PendingRows Rows);
