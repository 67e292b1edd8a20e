namespace Orleans.Raft.Replication;

/// <content>Which requests are accepted, and how they leave their <see cref="RequestQueue"/>.</content>
internal sealed partial class GroupClient
{
    private const string OverloadAdvice =
        "Nothing was done. Retry after a pause, lower the load, or give the cluster more or faster silos.";

    private bool IsCrowded => _settings.Admission is { IsCrowded: true };

    // In a crowded silo an answer is more likely late than lost, and repeats would make it later.
    private TimeSpan ResendGrace => IsCrowded ? 2 * _settings.ResendAfter : TimeSpan.Zero;

    /// <summary>Announces a request. Returns the error with which it would be rejected now, or null.</summary>
    public Exception? Reject(RequestKind kind)
    {
        var caller = FindCaller();
        lock (_gate)
        {
            if (kind is not RequestKind.Write)
            {
                _tasks?.ReadLine.YieldsTo = kind is RequestKind.ReadBeforeWrite ? Tasks.CommandLine : null;
            }

            return Reject_Locked(isWrite: kind is RequestKind.Write, caller, request: null);
        }
    }

    // Never under the gate: the host takes a lock of Orleans for it, under which Orleans also cancels requests.
    private Caller FindCaller() => _settings.Admission is { IsFilling: true } silo ? silo.FindCaller() : default;

    private RequestQueue LineOf_Locked(bool isWrite) => isWrite ? Tasks.CommandLine : Tasks.ReadLine;

    // Returns true if the request is under way, and false if it waits in line.
    private bool Admit_Locked(QueuedRequest request, Caller caller)
    {
        RefuseIfGivenUp_Locked();
        var isWrite = request is PendingCommand;
        if (Reject_Locked(isWrite, caller, request) is { } busy)
        {
            throw busy;
        }

        var isUnderWay = LineOf_Locked(isWrite).Enter(request, caller);
        _routes.NeedTicks();
        return isUnderWay;
    }

    private Exception? Reject_Locked(bool isWrite, Caller caller, QueuedRequest? request)
    {
        if (_tasks is null && request is null)
        {
            return null;
        }

        var line = LineOf_Locked(isWrite);
        var what = isWrite ? "commands" : "reads";
        string? reason = null;
        if (line.Count >= _settings.MaxWaiting)
        {
            reason = $"{line.Count} {what} of this silo wait already; the limit is {_settings.MaxWaiting}.";
        }
        else if (_settings.Admission is { IsCrowded: true } admission && !IsSpared(admission, line, request))
        {
            if (admission.IsFullFor(caller))
            {
                reason = $"{what} arrive faster than they are done, and the silo has no memory for more to wait.";
            }
            else if (!caller.IsUnrepeated && line.Length >= line.Backlog.Limit && line.IsMoving(_clock.Now))
            {
                reason = $"{what} arrive faster than the group can do them.";
            }
        }

        if (reason is null)
        {
            return null;
        }

        Measure(isWrite, "busy", TimeSpan.Zero);
        return Busy_Locked(line, isWrite, reason);
    }

    // A group that stays within its share is not to suffer for one that has filled the memory.
    private static bool IsSpared(Admission admission, RequestQueue line, QueuedRequest? request) =>
        request is { SkipsLine: true }
        || (line is { Length: 0, IsOccupied: false } && (request is null || !admission.ExceedsShare(request)));

    // Requests also pile up behind a group that answers nothing, which is no overload.
    private Exception Busy_Locked(RequestQueue full, bool isWrite, string reason)
    {
        var now = _clock.Now;
        var error = _settings.Errors.Busy($"{_group}: {reason} {OverloadAdvice}");
        if (!IsCrowded || !full.IsMoving(now))
        {
            return Failed_Locked(isWrite, TimeSpan.Zero, error);
        }

        full.Backlog.OnRejected(now);
        _settings.Admission?.Overload.Record(now, reads: isWrite ? 0 : 1, writes: isWrite ? 1 : 0);
        return error;
    }

    private void AdvanceLines_Locked(TimeSpan now)
    {
        while (Tasks.CommandLine.TakeNext(now) is PendingCommand command)
        {
            Start_Locked(command, now);
        }

        while (Tasks.ReadLine.TakeNext(now) is OpenRead read)
        {
            Start_Locked(read);
        }
    }

    // A channel notices silence a little late, and a full disk is no matter of load.
    private void DecideGrace_Locked(TimeSpan now)
    {
        if (IsCrowded)
        {
            Tasks.CrowdedAt = now;
        }

        if (IsCrowded && _settings.Admission!.LacksProcessors())
        {
            Tasks.OverworkedAt = now;
        }

        var isOverworked = now - Tasks.OverworkedAt < _settings.Budget;
        var isGranted =
            now - Tasks.CrowdedAt < _settings.Budget
            && _settings.Admission!.HearsMajority(_routes.Members, _settings.Budget * 0.9);
        Tasks.ReadLine.SetGrace(isGranted && (isOverworked || Tasks.ReadLine.HasAnswered(now)));
        Tasks.CommandLine.SetGrace(
            isGranted && _shortage is null && (isOverworked || Tasks.CommandLine.HasAnswered(now))
        );
    }

    private void WatchLine_Locked(bool isWrite, TimeSpan now)
    {
        var line = LineOf_Locked(isWrite);
        while (line.First is { } first && line.HasExpired(first, now))
        {
            var error = first is OpenRead read ? Expired_Locked(read) : Expired_Locked((PendingCommand)first, now);
            FailInLine_Locked(first, "unavailable", Failed_Locked(isWrite, _settings.Budget, error));
        }

        foreach (var request in line.FindOverdue(now))
        {
            var reason =
                "requests arrive faster than the group can do them. This one has waited in line for "
                + $"{(now - request.CameAt).TotalSeconds:0.0} s, and its caller's time is nearly up.";
            FailInLine_Locked(request, "busy", Busy_Locked(line, isWrite, reason));
        }

        line.Backlog.OnTick(now, line.Length);
        if (now - line.First?.CameAt is { } wait && wait >= _settings.CallerTimeout / 6 && line.IsMoving(now))
        {
            _settings.Admission?.Overload.Record(now, wait: wait);
        }
    }

    private void FailInLine_Locked(QueuedRequest request, string outcome, Exception error)
    {
        if (request is OpenRead read)
        {
            End_Locked(read, outcome);
        }
        else
        {
            Finish_Locked((PendingCommand)request, outcome);
        }

        request.Answer.TrySetException(error);
    }

    private void Measure(QueuedRequest request, string outcome)
    {
        var took = _clock.Now - request.CameAt;
        Measure(isWrite: request is PendingCommand, outcome, took);
        if (outcome is "done" && request is { IsBackground: false, SkipsLine: false })
        {
            _settings.Latencies?.Add(took);
        }
    }

    private void Measure(bool isWrite, string outcome, TimeSpan took)
    {
        if (isWrite)
        {
            _settings.Metrics.Proposed(_group.Name, outcome, took);
        }
        else
        {
            _settings.Metrics.Read(_group.Name, outcome, took);
        }
    }

    private TimeSpan AgeOf(TimeSpan deadline, TimeSpan now) => now - deadline + _settings.Budget;
}
