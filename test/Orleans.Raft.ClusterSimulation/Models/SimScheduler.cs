namespace Orleans.Raft.ClusterSimulation;

/// <summary>The scheduler of a grain. It runs work in order, and sometimes has to wait for a processor.</summary>
internal sealed class SimScheduler(SimSilo silo) : IReplicaScheduler, IThreadPoolWorkItem
{
    private readonly Queue<(Action<object?> Action, object? State)> _work = new();

    public void Post(Action<object?> action, object? state)
    {
        _work.Enqueue((action, state));
        if (_work.Count == 1)
        {
            Wake();
        }
    }

    public void PostFlush(Action<object?> flush, object? state) => FlushQueue.Shared.Post(this, flush, state);

    public void Execute()
    {
        var (action, state) = _work.Peek();
        var before = silo.Process.WorkTime;
        action(state);
        if (silo.Process.WorkTime - before is { Ticks: > 0 } cost)
        {
            silo.Process.Cores.Occupy(cost, Finish);
        }
        else
        {
            Finish();
        }
    }

    private void Finish()
    {
        _work.Dequeue();
        if (_work.Count > 0)
        {
            Wake();
        }
    }

    private void Wake()
    {
        if (silo.Process.Random.Percent(silo.Machine.Mix.LateTurnPercent))
        {
            silo.Process.After(silo.Process.Random.Between(Millis(0.01), Millis(5)), Execute);
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }
}
