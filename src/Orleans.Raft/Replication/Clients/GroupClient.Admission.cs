namespace Orleans.Raft.Replication;

/// <content>Which requests are accepted, and when commands may leave (<see cref="Admission"/>).</content>
internal sealed partial class GroupClient
{
    private const string OverloadAdvice =
        "Nothing was done. Retry after a pause, lower the load, or give the cluster more or faster silos.";

    private bool IsCrowded => _settings.Admission is { IsCrowded: true };

    // In a crowded silo an answer is more likely late than lost, and repeats would make it later.
    private TimeSpan ResendGrace => IsCrowded ? 2 * _settings.ResendAfter : TimeSpan.Zero;

    /// <summary>The error with which a request would be rejected now; null if it would be admitted.</summary>
    public Exception? Reject(RequestKind kind)
    {
        lock (_gate)
        {
            return kind is RequestKind.Write
                ? RejectCommand_NeedsGate(_clock.Now)
                : RejectRead_NeedsGate(mayYield: true, precedesWrite: kind is RequestKind.ReadBeforeWrite);
        }
    }

    // Returns the time from which the command may be sent.
    private TimeSpan AdmitCommand_NeedsGate(int bytes, TimeSpan now) =>
        RejectCommand_NeedsGate(now) is { } busy
            ? throw busy
            : _settings.Admission?.Admit(_routes.Members, bytes, now, _settings.Budget) ?? default;

    // The pages of a series are exempt from the backlog: they are few, and a rejected one would end its export.
    private void AdmitRead_NeedsGate(OpenRead read)
    {
        if (RejectRead_NeedsGate(mayYield: !read.IsPage) is { } busy)
        {
            throw busy;
        }

        _settings.Admission?.Count(1, 0);
    }

    private Exception? RejectCommand_NeedsGate(TimeSpan now)
    {
        var reason =
            _waiting >= _settings.MaxWaiting
                ? $"{_waiting} commands of this silo wait already; the limit is {_settings.MaxWaiting}. "
                    + "Nothing was done; try later."
            : _settings.Admission is not { IsCrowded: true } admission ? null
            : _waiting >= _tasks?.CommandBacklog.Limit
                ? $"commands arrive faster than the group can do them. {OverloadAdvice}"
            : admission.WhoCannotKeepUp(_routes.Members, now, _settings.Budget) is { } silo
                ? $"commands arrive faster than the state store of silo {silo} can write them. {OverloadAdvice}"
            : null;
        if (reason is null)
        {
            return null;
        }

        _settings.Metrics.Proposed(_group.Name, "busy", TimeSpan.Zero);
        return Failed_NeedsGate(isWrite: true, TimeSpan.Zero, Busy(reason));
    }

    private Exception? RejectRead_NeedsGate(bool mayYield, bool precedesWrite = false)
    {
        var waiting = _tasks?.Reads.Count ?? 0;
        var reason =
            waiting >= _settings.MaxWaiting
                ? $"{waiting} reads of this silo wait already; the limit is {_settings.MaxWaiting}. Try later."
            : mayYield && waiting >= _tasks?.ReadBacklog.Limit && IsCrowded
                ? $"reads arrive faster than the group can answer them. {OverloadAdvice}"
            : precedesWrite && _tasks?.CommandBacklog.IsFilledBy(waiting + _waiting) is true
                ? $"reads and the writes that follow them arrive faster than the group can do them. {OverloadAdvice}"
            : null;
        if (reason is null)
        {
            return null;
        }

        _settings.Metrics.Read(_group.Name, "busy", TimeSpan.Zero);
        return Failed_NeedsGate(isWrite: false, TimeSpan.Zero, Busy(reason));
    }

    private void MeasureCommands_NeedsGate(TimeSpan now) =>
        Tasks.CommandBacklog.OnTick(
            now,
            Tasks.ByDeadline.TryPeek(out var oldest) ? AgeOf(oldest.Deadline, now) : TimeSpan.Zero,
            _settings.Budget,
            IsOverloaded(now)
        );

    private TimeSpan AgeOf(TimeSpan deadline, TimeSpan now) => now - deadline + _settings.Budget;

    private bool IsOverloaded(TimeSpan now) => _settings.Admission?.IsOverloaded(now) is true;

    private Exception Busy(string reason)
    {
        _settings.Admission?.OnRejected(_clock.Now);
        return _settings.Errors.Busy($"{_group}: {reason}");
    }
}
