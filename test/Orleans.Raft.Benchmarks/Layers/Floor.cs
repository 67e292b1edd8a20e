using System.Buffers;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Benchmarks.Layers;

/// <summary>
/// The least that a replicated write needs: its messages and its syncs. The first of three silos leads for good, and
/// has one entry open. The second gets each entry at once, and the third gets many in one message. An entry is
/// committed when the first two have synced it. Nothing is repeated, checked or applied.
/// </summary>
internal sealed class Floor
{
    private const int Leader = 0;
    private const int Needed = 1;
    private const int Spare = 2;
    private const int RunEntries = 32;

    private readonly Lock _gate = new();
    private readonly int _self;
    private readonly Queue<TaskCompletionSource> _proposed = new();
    private readonly ArrayBufferWriter<byte> _gathered = new();
    private readonly ArrayBufferWriter<byte> _run = new();
    private List<int> _gatheredFrom = [];
    private List<int> _openFrom = [];
    private int _missingSyncs;

    public Floor(int self, IFloorLog log, IFloorLinks links)
    {
        _self = self;
        Log = log;
        Links = links;
        links.Received = Receive;
    }

    private enum Kind : byte
    {
        Propose,
        Append,
        Synced,
        Committed,
    }

    public IFloorLog Log { get; }

    public IFloorLinks Links { get; }

    public long Entries { get; private set; }

    public Task CommitAsync(byte[] batch)
    {
        var committed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            _proposed.Enqueue(committed);
            Send(Leader, Kind.Propose, batch);
        }

        return committed.Task;
    }

    private void Send(int to, Kind kind, ReadOnlySpan<byte> body)
    {
        byte[] message = [(byte)kind, .. body];
        if (to == _self)
        {
            Receive(_self, message);
        }
        else
        {
            Links.Send(to, message);
        }
    }

    private void Receive(int from, ReadOnlyMemory<byte> message)
    {
        lock (_gate)
        {
            switch ((Kind)message.Span[0])
            {
                case Kind.Propose:
                    _gathered.Write(message.Span[1..]);
                    _gatheredFrom.Add(from);
                    break;
                case Kind.Append:
                    Log.Append(message[1..], OnSynced);
                    break;
                case Kind.Synced when from != Spare && --_missingSyncs == 0:
                    Commit();
                    break;
                case Kind.Committed:
                    _proposed.Dequeue().SetResult();
                    break;
            }

            if (_missingSyncs == 0 && _gatheredFrom.Count > 0)
            {
                OpenEntry();
            }
        }
    }

    private void OnSynced() => Send(Leader, Kind.Synced, []);

    private void Commit()
    {
        var proposers = _openFrom;
        _openFrom = [];
        foreach (var silo in proposers)
        {
            Send(silo, Kind.Committed, []);
        }
    }

    private void OpenEntry()
    {
        _missingSyncs = 2;
        _openFrom = _gatheredFrom;
        _gatheredFrom = [];
        Send(Needed, Kind.Append, _gathered.WrittenSpan);
        Log.Append(_gathered.WrittenSpan.ToArray(), OnSynced);
        _run.Write(_gathered.WrittenSpan);
        _gathered.ResetWrittenCount();
        if (++Entries % RunEntries == 0)
        {
            Send(Spare, Kind.Append, _run.WrittenSpan);
            _run.ResetWrittenCount();
        }
    }
}

/// <summary>Joins the writes that a silo's grains make at about the same time, and commits them as one.</summary>
internal sealed class WriteBatcher(Func<byte[], Task> commit)
{
    private const int MostOpen = 4;

    private readonly Lock _gate = new();
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private TaskCompletionSource? _next;
    private int _open;

    public Task WriteAsync(byte[] write)
    {
        lock (_gate)
        {
            _bytes.Write(write);
            if (_next is null)
            {
                _next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                PostFlush();
            }

            return _next.Task;
        }
    }

    private void PostFlush() =>
        FlushQueue.Shared.Post(on: null, static batcher => _ = ((WriteBatcher)batcher!).FlushAsync(), this);

    private async Task FlushAsync()
    {
        TaskCompletionSource written;
        byte[] batch;
        lock (_gate)
        {
            if (_next is null || _open == MostOpen)
            {
                return;
            }

            written = _next;
            batch = _bytes.WrittenSpan.ToArray();
            _next = null;
            _bytes.ResetWrittenCount();
            _open++;
        }

        var committing = commit(batch);
        await committing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        written.SetFromTask(committing);
        lock (_gate)
        {
            if (_open-- == MostOpen)
            {
                PostFlush();
            }
        }
    }
}
