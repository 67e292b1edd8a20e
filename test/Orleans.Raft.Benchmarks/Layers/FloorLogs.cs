using System.Buffers;
using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Benchmarks.Layers;

/// <summary>Where a <see cref="Floor"/> makes its entries durable.</summary>
internal interface IFloorLog
{
    long Syncs { get; }

    /// <summary>Calls <paramref name="synced"/> once the entry is durable. One call at a time.</summary>
    void Append(ReadOnlyMemory<byte> entry, Action synced);
}

/// <summary>A thread that writes what waits into a file of a fixed size, round and round, and syncs it.</summary>
internal sealed class FileLog : IFloorLog
{
    private const int FileBytes = 16 << 20;
    private const int PageBytes = 4096;

    private readonly Queue<(ReadOnlyMemory<byte> Entry, Action Synced)> _waiting = new();
    private readonly IFile _file;

    public FileLog(string path)
    {
        // A sync is cheaper where the blocks exist already.
        _file = PhysicalFileSystem.Instance.Create(path);
        for (var offset = 0; offset < FileBytes; offset += PageBytes)
        {
            _file.Write(offset, new byte[PageBytes]);
        }

        _file.SyncData();
        new Thread(Run) { IsBackground = true }.Start();
    }

    public long Syncs { get; private set; }

    public void Append(ReadOnlyMemory<byte> entry, Action synced)
    {
        lock (_waiting)
        {
            _waiting.Enqueue((entry, synced));
            Monitor.Pulse(_waiting);
        }
    }

    private void Run()
    {
        var bytes = new ArrayBufferWriter<byte>();
        var callbacks = new List<Action>();
        var offset = 0;
        while (true)
        {
            lock (_waiting)
            {
                while (_waiting.Count == 0)
                {
                    Monitor.Wait(_waiting);
                }

                while (_waiting.TryDequeue(out var next))
                {
                    bytes.Write(next.Entry.Span);
                    callbacks.Add(next.Synced);
                }
            }

            if (offset + bytes.WrittenCount > FileBytes)
            {
                offset = 0;
            }

            _file.Write(offset, bytes.WrittenSpan);
            _file.SyncData();
            Syncs++;
            offset += ((bytes.WrittenCount / PageBytes) + 1) * PageBytes;
            callbacks.ForEach(static synced => synced());
            callbacks.Clear();
            bytes.ResetWrittenCount();
        }
    }
}

/// <summary>The product's log.</summary>
internal sealed class EngineLog(ILogStore store, GroupLog log) : IFloorLog
{
    private long _lastIndex;

    public long Syncs => store.DurableSequence!.Value;

    public static async Task<EngineLog> OpenAsync(string directory)
    {
        var engine = new StorageEngine(new RaftEngineOptions());
        var store = await engine.OpenAsync(new LogStoreSettings(directory, "layers", "silo"), default);
        return new EngineLog(store, await store.OpenAsync(new RaftGroupId("floor", 0), default));
    }

    public void Append(ReadOnlyMemory<byte> entry, Action synced)
    {
        var batch = new WriteBatch { IsHandedOn = true };
        batch.Append(log, [new Entry(1, ++_lastIndex, EntryType.EntryNormal, entry)]);
        _ = WriteAsync(batch, synced);
    }

    private async Task WriteAsync(WriteBatch batch, Action synced)
    {
        await store.WriteAsync(batch).ConfigureAwait(false);
        synced();
    }
}
