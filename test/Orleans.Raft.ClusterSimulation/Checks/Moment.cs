namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The span in which the moment of a backup can lie. Each restored value narrows it down: the moment is after the value's
/// write began, and before any call ended that proves the value to be gone. If no time is left, the backup shows a state
/// that the cluster never had.
/// </summary>
internal sealed class Moment(string backup, TimeSpan began, TimeSpan completed)
{
    private (long Time, string Reason) _earliest = ((long)began.TotalMicroseconds, "it began then");
    private (long Time, string Reason) _latest = ((long)completed.TotalMicroseconds, "it was complete then");

    public TimeSpan Earliest => TimeSpan.FromMicroseconds(_earliest.Time);

    /// <summary>The backup has a value for a key, or lacks the key.</summary>
    public void Show(string key, string? value, List<RegisterOperation> history)
    {
        var spans = history
            .Where(one =>
                one.Value == value && one is { Action: not RegisterAction.Read, Result: not RegisterResult.Refused }
            )
            .Select(static one => (From: one.Invoked, Certain: one.LatestEffect))
            .Concat(value is null ? [(From: 0L, Certain: 0L)] : [])
            .Select(one =>
                (
                    one.From,
                    To: history
                        .Where(later =>
                            later.Result is RegisterResult.Done && later.Invoked > one.Certain && later.Value != value
                        )
                        .Min(static later => (long?)later.Returned)
                        ?? long.MaxValue
                )
            )
            .ToList();
        var (possible, reason) = (
            spans.FindAll(one => one.From <= _latest.Time && one.To >= _earliest.Time),
            $"{key} is {value ?? "absent"}"
        );
        if (possible.Count == 0)
        {
            throw new ViolationException(
                $"the backup {backup} shows no single moment: {reason} in it, which held only in {string.Join(' ', spans)} µs. "
                    + $"Its moment is not before {_earliest}, and not after {_latest}"
            );
        }

        var (from, to) = (possible.Min(static one => one.From), possible.Max(static one => one.To));
        _earliest = from > _earliest.Time ? (from, reason) : _earliest;
        _latest = to < _latest.Time ? (to, reason) : _latest;
    }
}
