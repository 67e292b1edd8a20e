using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Tests.Hosting;

public sealed class FlushQueueTests : IReplicaScheduler
{
    private readonly Queue<IThreadPoolWorkItem> _pool = new();
    private readonly List<object?> _flushed = [];
    private readonly FakeTimeProvider _time = new();
    private readonly FlushQueue _queue;
    private long _pending = 10;

    public FlushQueueTests() => _queue = new FlushQueue(() => _pending, _pool.Enqueue, _time);

    [Fact]
    public void Beside_an_idle_pool_a_flush_goes_straight_to_its_scheduler()
    {
        _pending = 0;
        _queue.Post(this, _flushed.Add, "a");
        Assert.Equal(["a"], _flushed);
        Assert.Empty(_pool);
    }

    [Fact]
    public void Flushes_wait_together_until_the_other_work_is_done()
    {
        _queue.Post(this, _flushed.Add, "a");
        _queue.Post(null, _flushed.Add, "b");
        _pool.Dequeue().Execute();
        Assert.Empty(_flushed);
        _pending = 0;
        Assert.Equal(1, RunPool());
        Assert.Equal(["a", "b"], _flushed);
    }

    [Theory]
    [InlineData(false, FlushQueue.MaxTurns + 1)]
    [InlineData(true, 1)]
    public void A_pool_that_stays_busy_holds_no_flush_up_for_long(bool isSlow, int turns)
    {
        _queue.Post(this, _flushed.Add, "a");
        _time.Advance(isSlow ? FlushQueue.Limit : TimeSpan.Zero);
        Assert.Equal(turns, RunPool());
        Assert.Equal(["a"], _flushed);
    }

    [Fact]
    public void A_flush_that_another_one_posts_is_run()
    {
        _queue.Post(null, _ => _queue.Post(this, _flushed.Add, "b"), null);
        RunPool();
        Assert.Equal(["b"], _flushed);
    }

    void IReplicaScheduler.Post(Action<object?> action, object? state) => action(state);

    private int RunPool()
    {
        var count = 0;
        for (; _pool.TryDequeue(out var item); count++)
        {
            item.Execute();
        }

        return count;
    }
}
