namespace Orleans.Raft.Replication;

/// <content>Ending what waits when waiting is known to be in vain.</content>
internal sealed partial class GroupClient
{
    /// <summary>
    /// Ends everything that waits, and refuses what comes, for a reason; or goes on, with none. For a silo that stops:
    /// its grains must not wait for a majority that is gone (docs/safety.md#stopping).
    /// </summary>
    public void GiveUp(string? reason)
    {
        lock (_gate)
        {
            _givenUpReason = reason;
            if (reason is null || _tasks is null)
            {
                return;
            }

            while (Tasks.ByDeadline.TryDequeue(out var command))
            {
                if (!command.IsFinished)
                {
                    // As when its budget ends: what every replica refused was not done (docs/safety.md#refusals).
                    Abandon_NeedsGate(command, command.OpenAttempts == 0 ? "unavailable" : "unknown");
                    command.Answer.TrySetException(
                        command.OpenAttempts == 0 ? GivenUp(reason) : Unknown(command, $"no answer will come: {reason}")
                    );
                }
            }

            foreach (var read in Tasks.Reads.Values)
            {
                End_NeedsGate(read, "unavailable");
                read.Answer.TrySetException(GivenUp(reason));
            }
        }
    }

    private void RefuseIfGivenUp_NeedsGate()
    {
        if (_givenUpReason is { } reason)
        {
            throw GivenUp(reason);
        }
    }

    private Exception GivenUp(string reason) => _settings.Errors.Unavailable($"{_group}: {reason}. It was not done.");
}
