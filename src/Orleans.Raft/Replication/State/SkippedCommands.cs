using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Commands that a replica passes over because the state machine throws on them, as the catalog has decided for all
/// replicas, and those that it has promised not to apply until that is decided (docs/safety/commands.md#skipped-commands).
/// </summary>
internal sealed class SkippedCommands(ImmutableArray<SkippedCommand> known)
{
    private ImmutableArray<SkippedCommand> _known = known;
    private volatile CommandLogPosition? _stoppedAt;

    /// <summary>The command on which the state machine threw; null if it did not. Read from any thread.</summary>
    public CommandLogPosition? StoppedAt
    {
        get => _stoppedAt;
        set => _stoppedAt = value;
    }

    /// <summary>Records a promise. It holds for this object: the caller writes it down.</summary>
    public void Promise(SkippedCommand command) => _known = _known.Add(command);

    /// <summary>Why the replica must not go past an entry yet; null if it may.</summary>
    public string? WhyUndecided(long index)
    {
        foreach (var command in _known)
        {
            if (command.Index == index && !command.IsDecided)
            {
                return $"waits until all replicas have agreed to skip {command}";
            }
        }

        return null;
    }

    /// <summary>Whether a command is passed over.</summary>
    public bool Contains(long index, int offset)
    {
        foreach (var command in _known)
        {
            if (command.Index == index && command.Offset == offset)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// True while a promise is held whose request was withdrawn. The silo has no record of the promise if its caller
    /// had timed out before the replica made it. Read from any thread.
    /// </summary>
    public bool HasWithdrawnPromise(Catalog catalog) =>
        _known.Any(promise =>
            !promise.IsDecided && promise.RequestIndex <= catalog.Version && !catalog.Skipped.Any(promise.IsSameRequest)
        );
}

/// <summary>A command in a group's log.</summary>
/// <param name="Entry">Index of its entry.</param>
/// <param name="Offset">Its number within that.</param>
internal sealed record CommandLogPosition(long Entry, int Offset);
