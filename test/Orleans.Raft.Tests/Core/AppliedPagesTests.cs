using Orleans.Raft.Core;

namespace Orleans.Raft.Tests.Core;

/// <summary>
/// Committed entries are handed out in pages; the limit is one of all that is handed out and not yet applied.
/// </summary>
public sealed class AppliedPagesTests
{
    private const int Small = 20;
    private static readonly int Size = EntrySize.Of(1, 1, Small);

    [Fact]
    public void The_next_page_has_room_for_what_was_applied_since_and_no_more()
    {
        var log = Log(limit: (Size * 2) + 1, Small, Small, Small, Small, Small);
        Assert.Equal([1, 2], TakePage(log));
        Assert.Empty(TakePage(log));
        log.AppliedTo(1, Size);
        Assert.Equal([3], TakePage(log));
        log.AppliedTo(3, Size * 2);
        Assert.Equal([4, 5], TakePage(log));
    }

    [Fact]
    public void An_entry_that_fills_the_limit_alone_keeps_those_behind_it_waiting_until_it_is_applied()
    {
        var log = Log(limit: Size * 2, Small, Small, Small + Size, Small);
        Assert.Equal([1, 2], TakePage(log));
        log.AppliedTo(1, Size);
        Assert.Equal([3], TakePage(log));
        log.AppliedTo(2, Size);
        Assert.Empty(TakePage(log));
        log.AppliedTo(3, Size * 2);
        Assert.Equal([4], TakePage(log));
    }

    [Fact]
    public void A_full_page_keeps_waiting_what_is_committed_later()
    {
        var log = Log(limit: Size * 2, Small, Small);
        Assert.Equal([1, 2], TakePage(log));
        log.Append(Entry(3, Small));
        log.CommitTo(3);
        Assert.Empty(TakePage(log));
    }

    [Theory]
    [InlineData(0, RaftConfig.NoLimit, 3)]
    [InlineData(0, 0, 1)]
    [InlineData(1, RaftConfig.NoLimit, 1)]
    public void A_limit_of_0_is_that_of_a_message(long perReady, long perMessage, int count)
    {
        var storage = new MemoryLogStorage(ConfState.Of([new(1)]));
        storage.Append([Entry(1, Small), Entry(2, Small), Entry(3, Small)]);
        storage.SetHardState(new HardState(1, default, 3));
        var config = new RaftConfig
        {
            Id = new(1),
            Applied = 0,
            MaxCommittedSizePerReady = perReady,
            MaxSizePerMessage = perMessage,
        };
        Assert.Equal(count, new RaftNode(config, storage).Ready().CommittedEntries.Count);
    }

    /// <summary>
    /// The disk may still hold entries from before the snapshot, and they may be others than those that it stands for.
    /// </summary>
    [Fact]
    public void Behind_a_snapshot_that_is_being_installed_nothing_is_read_of_the_old_log()
    {
        var log = Log(limit: 1_000, Small, Small, Small, Small);
        log.Restore(new Snapshot(new EntryId(2, 5), ConfState.Empty, default));
        Assert.False(log.TryRead(5, 1_000, []));
        Assert.False(log.TryRead(2, 1_000, []));
        log.Unstable.StableTo(new EntryId(2, 5));
        Assert.Equal((6, 5), (log.FirstIndex, log.LastIndex));
    }

    // All committed, and in the tail.
    private static RaftLog Log(long limit, params int[] sizes)
    {
        var log = new RaftLog(new MemoryLogStorage(), limit);
        for (var i = 0; i < sizes.Length; i++)
        {
            log.Append(Entry(i + 1, sizes[i]));
        }

        log.CommitTo(sizes.Length);
        return log;
    }

    private static Entry Entry(long index, int size) => new(1, index, EntryType.EntryNormal, new byte[size]);

    private static IEnumerable<long> TakePage(RaftLog log)
    {
        var page = new List<Entry>();
        log.ReadNextCommitted(allowUnstable: true, page);
        if (page.Count > 0)
        {
            log.AcceptApplying(
                page[^1].Index,
                EntrySize.Of(System.Runtime.InteropServices.CollectionsMarshal.AsSpan(page)),
                allowUnstable: true
            );
        }

        return page.Select(entry => entry.Index);
    }
}
