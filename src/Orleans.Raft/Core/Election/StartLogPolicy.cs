using System;

namespace Orleans.Raft.Core;

/// <summary>
/// Decides when to log a wait for peers, and at which level. Waiting for peers that are just starting is normal; a
/// longer wait is a warning.
/// </summary>
internal sealed class StartLogPolicy
{
    /// <summary>How long a peer may take to start.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private TimeSpan? _since;
    private string? _said;
    private bool _hasWarned;

    /// <summary>
    /// True when there is something new to log; the same reason is logged once more when it becomes a warning.
    /// </summary>
    /// <param name="what">What is waited for.</param>
    /// <param name="isLasting">True for a problem that will not go away by itself.</param>
    /// <param name="now">Monotonic time.</param>
    /// <param name="isWarning">True when the wait has reached <see cref="Limit"/>, or <paramref name="isLasting"/> is
    /// set.</param>
    public bool HasNews(string what, bool isLasting, TimeSpan now, out bool isWarning)
    {
        _since ??= now;
        isWarning = isLasting || now - _since >= Limit;
        if (string.Equals(what, _said, StringComparison.Ordinal) && (_hasWarned || !isWarning))
        {
            return false;
        }

        _said = what;
        _hasWarned = isWarning;
        return true;
    }

    /// <summary>Nothing is waited for any more.</summary>
    public void End()
    {
        _since = null;
        _said = null;
        _hasWarned = false;
    }
}
