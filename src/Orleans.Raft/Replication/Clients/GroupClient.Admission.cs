namespace Orleans.Raft.Replication;

/// <content>Which requests are accepted, and when commands may leave (<see cref="Admission"/>).</content>
internal sealed partial class GroupClient
{
    private const string OverloadAdvice =
        "Nothing was done. Retry after a pause, lower the load, or give the cluster more or faster silos.";

    private bool IsCrowded => _settings.Admission is { IsCrowded: true };

    // In a crowded silo an answer is more likely late than lost, and repeats would make it later.
    private TimeSpan ResendGrace => IsCrowded ? 2 * _settings.ResendAfter : TimeSpan.Zero;

    // Returns the time from which the command may be sent.
    private TimeSpan AdmitCommand_NeedsGate(int bytes, TimeSpan now)
    {
        if (_waiting >= _settings.MaxWaiting)
        {
            throw BusyWithCommands(
                $"{_waiting} commands of this silo wait already; the limit is {_settings.MaxWaiting}. "
                    + "Nothing was done; try later."
            );
        }

        if (_waiting >= _tasks?.CommandBacklog.Limit && IsCrowded)
        {
            throw BusyWithCommands($"commands arrive faster than the group can do them. {OverloadAdvice}");
        }

        var turn = _settings.Admission?.Reserve(_routes.Members, bytes, now, _settings.Budget) ?? default;
        if (turn.RejectedFor is { } silo)
        {
            throw BusyWithCommands(
                $"commands arrive faster than the state store of silo {silo} can write them. {OverloadAdvice}"
            );
        }

        _settings.Admission?.Count(1, bytes);
        return turn.NotBefore;
    }

    private void AdmitRead_NeedsGate()
    {
        var waiting = _tasks?.Reads.Count ?? 0;
        if (waiting >= _settings.MaxWaiting)
        {
            throw BusyWithReads(
                $"{waiting} reads of this silo wait already; the limit is {_settings.MaxWaiting}. Try later."
            );
        }

        if (waiting >= _tasks?.ReadBacklog.Limit && IsCrowded)
        {
            throw BusyWithReads($"reads arrive faster than the group can answer them. {OverloadAdvice}");
        }

        _settings.Admission?.Count(1, 0);
    }

    private void MeasureCommands_NeedsGate(TimeSpan now) =>
        Tasks.CommandBacklog.OnTick(
            now,
            Tasks.ByDeadline.TryPeek(out var oldest) ? AgeOf(oldest.Deadline, now) : TimeSpan.Zero,
            _settings.Budget
        );

    private TimeSpan AgeOf(TimeSpan deadline, TimeSpan now) => now - deadline + _settings.Budget;

    private Exception BusyWithCommands(string reason)
    {
        _settings.Metrics.Proposed(_group.Name, "busy", TimeSpan.Zero);
        return _settings.Errors.Busy($"{_group}: {reason}");
    }

    private Exception BusyWithReads(string reason)
    {
        _settings.Metrics.Read(_group.Name, "busy", TimeSpan.Zero);
        return _settings.Errors.Busy($"{_group}: {reason}");
    }
}
