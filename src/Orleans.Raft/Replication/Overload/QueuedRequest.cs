namespace Orleans.Raft.Replication;

/// <summary>A command or a read, as its <see cref="RequestQueue"/> sees it.</summary>
internal abstract class QueuedRequest(int bytes, TimeSpan cameAt)
{
    public TaskCompletionSource<ReadOnlyMemory<byte>> Answer { get; } =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// May return an error in place of the answer. It runs under the client's lock, and must not block or throw.
    /// </summary>
    public Func<Exception?>? Veto { get; init; }

    /// <summary>The time of its call.</summary>
    public TimeSpan CameAt { get; } = cameAt;

    /// <summary>
    /// True for a step of a series, such as an export or a split. These are few, a rejected one would end its series, and
    /// callers may wait for a split.
    /// </summary>
    public bool SkipsLine { get; init; }

    /// <inheritdoc cref="Pacer.IsBackground"/>
    public bool IsBackground { get; } = Pacer.IsBackground;

    /// <inheritdoc cref="Caller.IsUnrepeated"/>
    public bool IsUnrepeated { get; set; }

    /// <summary>Its size, and that of its expected answer.</summary>
    public int Bytes { get; set; } = bytes;

    /// <summary>What its caller keeps in memory for it, beyond the request and one copy of its content.</summary>
    public long HeldBytes { get; init; }

    /// <summary>When its budget ends, once it is under way.</summary>
    public TimeSpan Deadline { get; set; }

    /// <summary>When it is rejected if it is still in line.</summary>
    public TimeSpan RejectAt { get; set; }

    /// <summary>Its place in the line; null unless it waits there.</summary>
    public LinkedListNode<QueuedRequest>? Place { get; set; }

    /// <summary>Gives its caller the group's answer.</summary>
    public void Complete(ReadOnlyMemory<byte> answer) =>
        _ = Veto?.Invoke() is { } error ? Answer.TrySetException(error) : Answer.TrySetResult(answer);
}
