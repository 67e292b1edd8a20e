using System.Collections.Concurrent;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Knows the groups in which this silo's reads or writes keep failing, so that the health status rests on what callers get.
/// <para>
/// A call counts as failed if it found no leader, has an unknown outcome, was rejected behind a silent group, or was
/// cancelled after a long wait. An answer of the state machine is a success, even if it reports a conflict, and an
/// invalid request is neither. Failures that follow each other closely form a <em>streak</em>. A streak is reported
/// once it has lasted for some seconds, and until shortly after its last failure.
/// </para>
/// </summary>
/// <param name="clock">The silo's clock.</param>
internal sealed class FailingCalls(IReplicaClock clock)
{
    // Among successes in the same group, fewer failures than this are no pattern.
    private const int LeastFailures = 3;

    private static readonly TimeSpan Precision = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeastLength = TimeSpan.FromSeconds(3);

    // Calls that time out together have one cause, which may be over.
    private static readonly TimeSpan LeastSpread = TimeSpan.FromSeconds(2);

    // How long a streak outlasts its last failure: without a success since, and with one.
    private static readonly TimeSpan Lingering = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LingeringAfterSuccess = TimeSpan.FromSeconds(2);

    // Two callers that write an entry at once lose one failure from its count.
    private readonly ConcurrentDictionary<(RaftGroupId Group, bool IsWrite), Streak> _streaks = new();
    private volatile bool _hasFailed;

    // When a read and a write were last answered in any group, in ticks.
    private readonly long[] _answeredAt = [long.MinValue, long.MinValue];

    /// <summary>When a call was last answered in any group, to a tenth of a second.</summary>
    public TimeSpan AnsweredAt(bool isWrite) => new(Volatile.Read(ref _answeredAt[isWrite ? 1 : 0]));

    /// <summary>A call has been answered.</summary>
    public void OnDone(RaftGroupId group, bool isWrite)
    {
        // Rarely written, because all callers share it.
        var now = clock.Now;
        if (now - Precision > AnsweredAt(isWrite))
        {
            Volatile.Write(ref _answeredAt[isWrite ? 1 : 0], now.Ticks);
        }

        if (_hasFailed && _streaks.TryGetValue((group, isWrite), out var streak) && !streak.HasRecovered)
        {
            _streaks[(group, isWrite)] = streak with { HasRecovered = true, HasSuccesses = true };
        }
    }

    /// <summary>A call has failed after waiting for some time.</summary>
    public void OnFailed(RaftGroupId group, bool isWrite, TimeSpan waited, string error)
    {
        var now = clock.Now;
        _hasFailed = true;
        _streaks[(group, isWrite)] =
            _streaks.TryGetValue((group, isWrite), out var streak) && now - waited - streak.Last <= Lingering
                ? new Streak(streak.First, streak.FirstEnd, now, streak.Failures + 1, error)
                {
                    // Successes are forgotten when none has come between failures that are far apart.
                    HasSuccesses =
                        streak.HasRecovered || (streak.HasSuccesses && now - streak.SucceededBy < LeastLength),
                    SucceededBy = streak.HasRecovered ? now : streak.SucceededBy,
                }
                : new Streak(now - waited, now, now, Failures: 1, error);
    }

    /// <summary>The streaks that are to be reported, by family.</summary>
    /// <param name="longestWait">How long the oldest read or write of a group has waited. Such a call fails only when
    /// its time is up, and would then continue the streak.</param>
    public IEnumerable<FailedCalls> Report(Func<RaftGroupId, bool, TimeSpan> longestWait)
    {
        var now = clock.Now;
        return from one in _streaks
                .OrderBy(static one => one.Key.Group, RaftGroupId.Order)
                .ThenBy(static one => one.Key.IsWrite)
            let streak = one.Value
            let waited = longestWait(one.Key.Group, one.Key.IsWrite)
            where streak.Last - streak.First >= LeastLength
            where
                streak.HasRecovered ? now - streak.Last < LingeringAfterSuccess : now - waited - streak.Last < Lingering
            where IsPattern(streak, one.Key.IsWrite, waited)
            group one by (one.Key.Group.Name, one.Key.IsWrite, streak.HasSuccesses) into same
            select new FailedCalls
            {
                Family = same.Key.Name,
                Indexes = { same.Select(static one => one.Key.Group.Index) },
                IsWrite = same.Key.IsWrite,
                HasSuccesses = same.Key.HasSuccesses,
                Error = same.MaxBy(static one => one.Value.Last).Value.Error,
            };
    }

    // While other calls are answered, failures count only if they recur, or if the group's next call hangs too.
    private bool IsPattern(Streak streak, bool isWrite, TimeSpan waited)
    {
        var recurs = streak.Last - streak.FirstEnd >= LeastSpread;
        var isAmongSuccesses = AnsweredAt(isWrite: true) > streak.First || AnsweredAt(isWrite: false) > streak.First;
        return streak.HasSuccesses
            ? recurs && streak.Failures >= LeastFailures
            : recurs
                || waited >= LeastLength
                || !isAmongSuccesses
                || _streaks.Any(other => other.Key.IsWrite == isWrite && Precedes(other.Value));

        // A single caller meets another group with each call.
        bool Precedes(Streak other) =>
            AnsweredAt(isWrite) <= other.First && streak.Last - other.FirstEnd >= LeastSpread;
    }

    /// <summary>Failures of one kind of call in one group.</summary>
    /// <param name="First">When the first failed call began.</param>
    /// <param name="FirstEnd">When it ended.</param>
    /// <param name="Last">When the last one ended.</param>
    /// <param name="Failures">How many there were.</param>
    /// <param name="Error">The last one's message.</param>
    private sealed record Streak(TimeSpan First, TimeSpan FirstEnd, TimeSpan Last, long Failures, string Error)
    {
        /// <summary>A call has succeeded since the last failure.</summary>
        public bool HasRecovered { get; init; }

        /// <summary>A call has succeeded lately.</summary>
        public bool HasSuccesses { get; init; }

        /// <summary>The first failure after the last success.</summary>
        public TimeSpan SucceededBy { get; init; }
    }
}
