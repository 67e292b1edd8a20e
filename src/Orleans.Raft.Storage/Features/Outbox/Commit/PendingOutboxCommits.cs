namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// The calls of <c>IRaftOutbox.WriteAsync</c> and <c>ClearAsync</c> that no operation has taken yet. They share one
/// write in Orleans' queue, the outbox's <b>own</b> write. An earlier operation may take them first, and that write
/// then does nothing.
/// </summary>
/// <param name="onRejected">Is told if the own write fails before it reaches the provider.</param>
internal sealed class PendingOutboxCommits(Action<Exception> onRejected)
{
    // Orleans never merges or skips a write that can be cancelled, and the provider knows the own write by it.
    private static readonly CancellationTokenSource Own = new();

    private readonly List<OutboxCommit> _commits = [];

    // Stands for the own write while it is in Orleans' queue, and has not begun.
    private object? _queued;

    public bool IsEmpty => _commits.Count == 0;

    /// <summary>Whether the last commit is a clear, and no event was added since. The own write then clears the record.</summary>
    public bool EndWithClear { get; private set; }

    /// <summary>Whether an operation with this token is the own write.</summary>
    public static bool IsOwn(CancellationToken token) => token == Own.Token;

    /// <summary>Adds a commit. Its operation may begin before this returns.</summary>
    public void Add(OutboxCommit commit, bool isClear, IOutboxState state)
    {
        _commits.Add(commit);
        EndWithClear = isClear;
        if (_queued is null)
        {
            WriteAsync(state, _queued = new object()).Ignore();
        }
    }

    public void OnEventAdded() => EndWithClear = false;

    public void OnOwnWriteBegun() => _queued = null;

    public OutboxCommit[] TakeAll()
    {
        OutboxCommit[] all = [.. _commits];
        _commits.Clear();
        return all;
    }

    private async Task WriteAsync(IOutboxState state, object turn)
    {
        try
        {
            await state.Storage.WriteStateAsync(Own.Token);
        }
        catch (Exception exception) when (_queued == turn)
        {
            // The commits of a write that has begun are told by StagedEvents.OnFailed.
            _queued = null;
            onRejected(exception);
        }
    }
}
