using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Conformance;

/// <content>What payloads hold in memory: they are slices of the messages that brought them.</content>
public abstract partial class LogStoreConformance
{
    private protected const int MessageBytes = 100_000;

    /// <summary>How many messages of <see cref="MessageBytes"/> the store may keep for the entries in them.</summary>
    private protected virtual int MaxMessages => 0;

    [Fact]
    public async Task Small_entries_keep_no_more_large_messages_in_memory_than_the_store_may_have()
    {
        var log = await OpenAsync(Orders);
        var messages = new List<WeakReference>();
        for (var index = 1; index <= 40; index++)
        {
            messages.Add(new WeakReference(null));
            await AppendFromAsync(messages[^1], log, index, 100);
        }

        Assert.Equal(MaxMessages, await CountKeptAsync(log, messages));
        Assert.Equal(
            Enumerable.Range(1, messages.Count),
            LogText.Read(log.Reader).Select(static entry => (int)entry.Data.Span[99])
        );
    }

    private protected async Task<int> CountKeptAsync(GroupLog log, List<WeakReference> messages)
    {
        // The store may hold its latest write until the next one.
        await WriteAsync(batch => batch.SetHardState(log, new HardState(1, default, 0)));
        GC.Collect();
        return messages.Count(static message => message.IsAlive);
    }

    /// <summary>Appends an entry that is a slice of a message, filled with its index.</summary>
    // Neither async nor inlined, or the frame that waits would hold the message.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private protected ValueTask AppendFromAsync(WeakReference message, GroupLog log, long index, int size)
    {
        var bytes = (byte[]?)message.Target ?? new byte[MessageBytes];
        message.Target = bytes;
        var data = bytes.AsMemory((int)(index * size % (MessageBytes - size)), size);
        data.Span.Fill((byte)index);
        var batch = new WriteBatch();
        batch.Append(log, [new Entry(1, index, EntryType.EntryNormal, data)]);
        return Store.WriteAsync(batch);
    }
}
