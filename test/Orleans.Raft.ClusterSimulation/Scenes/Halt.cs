namespace Orleans.Raft.ClusterSimulation;

/// <summary>Holds up the first work that reaches it, until the scenario lets that work continue in its own process.</summary>
internal sealed class Halt(World world)
{
    private readonly TaskCompletionSource _released = new();

    /// <summary>The process that has reached it; null before.</summary>
    public SimProcess? Process { get; private set; }

    public bool IsReached => Process is not null;

    /// <summary>Called by the work. Later work passes.</summary>
    public Task PassAsync(bool applies = true)
    {
        if (!applies || IsReached)
        {
            return Task.CompletedTask;
        }

        Process = world.Running;
        return _released.Task;
    }

    public void Release() => Process!.After(TimeSpan.Zero, _released.SetResult);
}
