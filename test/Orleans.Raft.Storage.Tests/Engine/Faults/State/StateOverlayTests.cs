using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>Rows that wait for a database that takes nothing more.</summary>
public sealed class StateOverlayTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    private readonly StateOverlay _overlay = new() { MaxBytes = 10 };
    private readonly MemoryStateStore _store = new();

    [Fact]
    public async Task All_who_wait_are_told_why_the_database_stopped_and_so_are_those_who_come_later()
    {
        var batch = new StateBatch(_store, 1);
        batch.Put([1], new byte[100]);
        Assert.True(_overlay.TryAdd(batch, out var room));
        var before = _overlay.DrainAsync();
        _overlay.Abort(new IOException("the disk is gone"));

        await Assert.ThrowsAsync<IOException>(() => before.WaitAsync(Patience));
        await Assert.ThrowsAsync<IOException>(() => room.AsTask().WaitAsync(Patience));
        await Assert.ThrowsAsync<IOException>(() => _overlay.DrainAsync().WaitAsync(Patience));
        Assert.False(_overlay.TryAdd(batch, out _));
        await Assert.ThrowsAsync<IOException>(() => _overlay.DrainAsync().WaitAsync(Patience));
    }
}
