using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Conformance;

/// <summary>The store in memory; opening again returns the same store, as a restart would find a durable one.</summary>
public sealed class MemoryLogStoreTests : LogStoreConformance
{
    private readonly MemoryLogStore _store = new();

    private protected override Task<ILogStore> OpenStoreAsync() => Task.FromResult<ILogStore>(_store);
}

/// <summary>The durable log on the real disk.</summary>
public class WalLogStoreTests : LogStoreConformance
{
    private readonly TemporaryDirectory _directory = new();

    private protected virtual RaftEngineOptions Options => new() { SegmentBytes = 256 << 10 };

    // The default cache has room for all that the tests write.
    private protected override int MaxMessages => 40;

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        _directory.Dispose();
    }

    private protected override async Task<ILogStore> OpenStoreAsync() =>
        await new StorageEngine(Options).OpenAsync(new LogStoreSettings(_directory.Path, "service", "silo-1"), default);
}

/// <summary>
/// The durable log when nothing is kept in memory and segments are as small as can be: every read and every roll
/// happens.
/// </summary>
public sealed class WalLogStoreWithoutCacheTests : WalLogStoreTests
{
    private protected override RaftEngineOptions Options =>
        new()
        {
            SegmentBytes = 64 << 10,
            CacheBytes = 0,
            MaxBatchBytes = 4 << 10,
        };

    private protected override int MaxMessages => 0;
}

/// <summary>The durable log with room for a few messages in memory.</summary>
public sealed class WalLogStoreWithSmallCacheTests : WalLogStoreTests
{
    private protected override RaftEngineOptions Options =>
        new() { SegmentBytes = 256 << 10, CacheBytes = MaxMessages * (MessageBytes + 1000) };

    private protected override int MaxMessages => 10;

    [Fact]
    public async Task A_message_with_entries_of_many_groups_takes_its_room_once()
    {
        GroupLog[] logs = [await OpenAsync(Orders), await OpenAsync(Carts)];
        var messages = new List<WeakReference>();
        for (var index = 1; index <= 100; index++)
        {
            // Two messages at a time, whose entries come in by turns.
            if (index % 10 == 1)
            {
                messages.AddRange([new WeakReference(null), new WeakReference(null)]);
            }

            for (var i = 0; i < logs.Length; i++)
            {
                await AppendFromAsync(messages[^(1 + ((index + i) % 2))], logs[i], index, 100);
            }
        }

        Assert.Equal(MaxMessages, await CountKeptAsync(logs[0], messages));
    }
}
