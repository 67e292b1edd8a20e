namespace Orleans.Raft.Hosting;

/// <summary>What a step tells its <see cref="WorkQueue"/>. The default ends the run.</summary>
/// <param name="HasMore">Whether another step follows.</param>
/// <param name="Weight">The part of the step's duration for which it rests, if callers suffer.</param>
/// <param name="Pause">A wait after the step in any case, during which other tasks have its turn.</param>
internal readonly record struct StepResult(bool HasMore, double Weight = 0, TimeSpan Pause = default);

/// <summary>
/// A feature's work in one group. Its <see cref="WorkQueue"/> runs one step at a time, and keeps the task for as long as
/// the silo works on that group, so a task may keep a cursor in plain fields.
/// </summary>
internal abstract class GroupTask(LocalReplica replica)
{
    public LocalReplica Replica => replica;

    /// <summary>Whether a round starts a run. A task whose last step has failed is started in any case.</summary>
    public virtual bool IsDue => true;

    /// <summary>Whether it must not rest now.</summary>
    public virtual bool IsUrgent => false;

    /// <summary>How many of its last steps have failed in a row. The queue counts them.</summary>
    public int Failures { get; set; }

    /// <summary>Does a bounded amount of work. The silo may lose the leadership, or stop, at any point of it.</summary>
    /// <param name="cancellationToken">Canceled when the silo stops, and after <see cref="WorkQueue.StepLimit"/>.</param>
    public abstract Task<StepResult> StepAsync(CancellationToken cancellationToken);

    /// <summary>A step has failed, and the queue has counted and logged that.</summary>
    public virtual void OnFailed(Exception exception)
    {
        // Most features have no report of their own.
    }
}
