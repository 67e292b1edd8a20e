using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Audits the groups that are due while this silo leads the control group, one at a time on each silo, and records the
/// results in the catalog. Only a new finding becomes an event. The catalog has the time of each group's last audit, so
/// the next leader continues the schedule.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="silo">Its Raft.</param>
internal sealed partial class Auditor(RaftSiloSettings settings, RaftSilo silo)
{
    /// <summary>The longest wait before an audit without a result, or of a disputed group, is repeated.</summary>
    public static readonly TimeSpan LongestRetry = TimeSpan.FromMinutes(10);

    // Differing buckets whose rows are listed for the evidence.
    private const int MaxListed = 4;

    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(5);

    // No audit begins from older observations.
    private static readonly TimeSpan PictureLife = TimeSpan.FromSeconds(10);

    // Each record changes the catalog, which all silos then fetch, and which makes an operator's change start over. So
    // results that only repeat the last one wait for each other.
    private static readonly TimeSpan RecordPause = TimeSpan.FromSeconds(10);

    private readonly TimeSpan _startedAt = settings.Clock.Now;
    private readonly Dictionary<RaftGroupId, TimeSpan> _failedAt = [];
    private readonly Dictionary<PlannedGroup, Task<CatalogStep[]>> _running = [];
    private readonly Dictionary<RaftGroupId, GroupAudit> _unrecorded = [];
    private TimeSpan _recordedAt;
    private AutopilotMode _mode;

    private TimeSpan Interval => settings.Placement().AuditInterval;

    private bool MayAudit => silo.Control.IsLeader && silo.Progress.IsSettled;

    /// <summary>Audits until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            WaitAsync,
            RunOnceAsync,
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "auditing replicas", exception),
            stopping
        );

    private async ValueTask<bool> WaitAsync(CancellationToken stopping)
    {
        var pause = Math.Clamp(Interval.Ticks / 4, ShortestPause.Ticks, LongestPause.Ticks);
        await Task.Delay(TimeSpan.FromTicks(pause), settings.Time, stopping);
        return true;
    }

    // Long audits continue into the next round.
    private async Task RunOnceAsync(CancellationToken stopping)
    {
        var due = await FindDueAsync(stopping);
        var steps = new List<CatalogStep>();
        var deadline = Deadline.After(PictureLife, settings.Time);
        while (!deadline.HasPassed && !steps.Exists(static step => step is CatalogStep.RecordEvent))
        {
            while (MayAudit && due.Find(AreSilosFree) is { } next)
            {
                due.Remove(next);
                _running[next] = AuditAsync(next, stopping);
            }

            if (_running.Count == 0)
            {
                break;
            }

            await Task.WhenAny(_running.Values).CompletesWithinAsync(ShortestPause, settings.Time, stopping);
            stopping.ThrowIfCancellationRequested();
            foreach (var (group, audit) in _running.Where(static one => one.Value.IsCompleted).ToArray())
            {
                _running.Remove(group);
                _failedAt[group.Id] = settings.Clock.Now;
                if (await audit is [_, ..] found)
                {
                    _failedAt.Remove(group.Id);
                    Take(group, found, steps);
                }
            }
        }

        await RecordAsync(steps, stopping);
    }

    private void Take(PlannedGroup group, CatalogStep[] found, List<CatalogStep> steps)
    {
        if (
            found is [CatalogStep.SetAudit { Audit: var audit }]
            && AuditRules.Agree(audit, group.Audit)
            && audit.NextReplica == group.Audit!.NextReplica
        )
        {
            _unrecorded[group.Id] = audit;
        }
        else
        {
            _unrecorded.Remove(group.Id);
            steps.AddRange(found);
        }
    }

    private async Task<List<PlannedGroup>> FindDueAsync(CancellationToken stopping)
    {
        if (
            !MayAudit
            || settings.Placement().Mode is AutopilotMode.Off
            || silo.Catalog.Current is not { } known
            || !FindDue(known).Any()
            || await silo.Survey.ObserveAsync(stopping) is not var (catalog, seen)
            || new ObservedCluster(catalog, seen) is not { Settings.Mode: not AutopilotMode.Off } picture
        )
        {
            return [];
        }

        _mode = picture.Settings.Mode!.Value;
        var groups = picture.Groups.ToDictionary(static group => group.Id);
        return [.. FindDue(catalog).Select(id => groups[id]).Where(AuditRules.IsReady)];
    }

    private IEnumerable<RaftGroupId> FindDue(Catalog catalog)
    {
        var now = settings.Clock.Now;
        var interval = Interval;
        var retry = interval < LongestRetry ? interval : LongestRetry;
        return AuditRules
            .FindDue(
                catalog with
                {
                    Audits = catalog.Audits.SetItems(_unrecorded),
                },
                settings.Time.GetUtcNow(),
                interval,
                now - _startedAt
            )
            .Where(group => !_failedAt.TryGetValue(group, out var failed) || now - failed >= retry)
            .Where(group => !_running.Keys.Any(running => running.Id == group));
    }

    private bool AreSilosFree(PlannedGroup group) =>
        !_running.Keys.Any(running =>
            running.Replicas.Any(busy => group.Replicas.Any(one => one.Silo.Name == busy.Silo.Name))
        );

    // Returns the steps that record the result; none if there is no result.
    private async Task<CatalogStep[]> AuditAsync(PlannedGroup group, CancellationToken stopping)
    {
        var round = new DigestRound(settings, silo.Peers, group);
        var mode = _mode;
        var digests = await round.RunAsync([], stopping);
        if (AuditRules.Judge(group, digests, settings.Time.GetUtcNow(), mode) is not { } found)
        {
            return [];
        }

        if (!AuditRules.IsNews(group, found))
        {
            return [new CatalogStep.SetAudit(found)];
        }

        var differing = RowDigest.FindDifferences([.. digests.Select(static one => one.Digest)]);
        digests = await round.RunAsync([.. differing.Take(MaxListed)], stopping);
        if (!AuditRules.Agree(found, AuditRules.Judge(group, digests, found.Time, mode)))
        {
            return [];
        }

        var isDispute = found.Outcome is AuditOutcome.Disputed;
        var concerned = digests.Where(one => isDispute || found.Damaged.Contains(one.Id)).ToArray();
        var files = await Task.WhenAll(concerned.Select(one => SaveEvidenceAsync(one.Placed, found, digests)));
        var reason = $"{group.Id}: {found.Detail}. Evidence: {string.Join("; ", files)}";
        var recorded = new PlanEvent(isDispute ? StepKind.Dispute : StepKind.Damage, reason)
        {
            Time = found.Time,
            Silo = concerned is [var only] ? only.Placed.Silo : "",
        };
        return [new CatalogStep.SetAudit(found), new CatalogStep.RecordEvent(recorded)];
    }

    private async Task<string> SaveEvidenceAsync(PlacedReplica replica, GroupAudit found, ReplicaDigest[] digests)
    {
        var request = new PeerRequest { Evidence = DamageReportWriter.Describe(found, digests) };
        var answer = await silo.Peers.AskAsync(replica.Silo, request, settings.RequestTimeout);
        return answer?.Outcome is { } saved
            ? $"{saved.Reason} on {replica.Silo}"
            : $"none on {replica.Silo} ({answer?.Failure})";
    }

    // Results name replicas by their numbers, which are never reused, so they hold for any version of the catalog.
    private async Task RecordAsync(List<CatalogStep> steps, CancellationToken stopping)
    {
        if (steps.Count > 0 || !MayAudit || settings.Clock.Now - _recordedAt >= RecordPause)
        {
            steps.AddRange(_unrecorded.Values.Select(static audit => new CatalogStep.SetAudit(audit)));
            _unrecorded.Clear();
            _recordedAt = settings.Clock.Now;
        }

        if (
            steps.Count > 0
            && MayAudit
            && await silo.Control.TryProposeAsync(new CatalogChange(null, [.. steps]), stopping) is (true, null)
        )
        {
            foreach (var note in steps.OfType<CatalogStep.RecordEvent>())
            {
                LogFinding(settings.Logger, settings.Silo, note.Event.Reason);
            }
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.AuditFinding,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: audit of {Finding}."
    )]
    private static partial void LogFinding(ILogger logger, string silo, string finding);
}
