using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Answers requests about this silo's replicas: for reports and checksums, and for a leader to hand leadership over or
/// to append a checksum entry. Passes the other requests on to <see cref="FeatureRequestHandlers"/>.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Knows which silos stop.</param>
/// <param name="progress">Holds what this silo waits for.</param>
/// <param name="reporter">Knows this silo's condition, and its replicas' sizes.</param>
/// <param name="audit">Knows what is damaged, and what was checked.</param>
/// <param name="findings">Knows what else is wrong here.</param>
internal sealed class ReplicaRequests(
    RaftSiloSettings settings,
    GroupRegistry groups,
    ChannelHub channels,
    SiloJoinProgress progress,
    SiloReporter reporter,
    SiloAudit audit,
    SiloFindings findings
)
{
    /// <summary>Answers a request; a failure is returned as an answer, too.</summary>
    public async Task<PeerAnswer> AnswerAsync(PeerRequest request)
    {
        try
        {
            return request.QuestionCase switch
            {
                PeerRequest.QuestionOneofCase.Report => new PeerAnswer { Report = await ReportAsync(request) },
                PeerRequest.QuestionOneofCase.Transfer => new PeerAnswer
                {
                    Outcome = await TransferAsync(request.Transfer),
                },
                PeerRequest.QuestionOneofCase.ProposeChecksum => new PeerAnswer
                {
                    Outcome = await ProposeChecksumAsync(request.ProposeChecksum),
                },
                PeerRequest.QuestionOneofCase.Checksum => await ChecksumAsync(request.Checksum),
                PeerRequest.QuestionOneofCase.Clock => new PeerAnswer
                {
                    ClockTicks = settings.Time.GetUtcNow().UtcTicks,
                },
                _ => await settings.Answers.TryAnswerAsync(request)
                    ?? new PeerAnswer { Failure = $"{settings.Silo} {WireTexts.Unsupported}" },
            };
        }
        catch (Exception exception)
        {
            return new PeerAnswer { Failure = exception.Message };
        }
    }

    // An empty name asks for all.
    private IEnumerable<Replica> FindReplicas(string group)
    {
        if (group.Length == 0)
        {
            return groups.Replicas;
        }

        return RaftGroupId.TryParse(group, out var id) && groups.ReplicaOf(id) is { } one ? [one] : [];
    }

    private async Task<SiloReport> ReportAsync(PeerRequest request)
    {
        var isBrief = request.IsBrief;
        var asked = FindReplicas(request.Report);
        var reports = await Task.WhenAll(
            asked.Select(async replica =>
            {
                var report = isBrief ? replica.ReportBriefly() : await ReportAsync(replica);
                report.Bytes = reporter.BytesOf(replica);
                reporter.Rows.Complete(report, replica);
                reporter.Loads.Complete(report, replica);
                audit.Evidence.Complete(report, replica);
                return report;
            })
        );
        var facts = reporter.Read();
        audit.Scrubs.Complete(request, facts);
        var whole = new SiloReport
        {
            Silo = settings.Silo,
            Waits = progress.Waiting ?? "",
            Replicas = { reports },
            Facts = facts,
        };
        await findings.CompleteAsync(request, whole);
        return whole;
    }

    private static async Task<ReplicaReport> ReportAsync(Replica replica)
    {
        try
        {
            return await replica.ReportAsync();
        }
        catch (Exception exception)
        {
            return new ReplicaReport
            {
                Group = replica.Group.ToString(),
                Replica = replica.Id.Value,
                Fault = replica.Fault ?? exception.Message,
                IsPaused = replica.Fault is null,
                StoppedEntry = replica.StoppedAt?.Entry ?? 0,
                StoppedOffset = replica.StoppedAt?.Offset ?? 0,
            };
        }
    }

    private async Task<GroupOutcome> TransferAsync(LeaderTransfer transfer)
    {
        if (Find(transfer.Group) is not { } replica)
        {
            return Refused(HasNone(transfer.Group));
        }

        // A stopping silo takes no leadership (docs/safety/liveness.md#stopping). If this silo does not know the
        // target yet, Raft decides.
        var to = new ReplicaId(transfer.Replica);
        groups.TryFind(replica.Group, out var group);
        if (
            group!.Descriptor.SiloOf(to) is { } target
            && target != settings.Silo
            && channels.To(target)?.PeerPhase is > SiloShutdownPhase.Running
        )
        {
            return Refused($"{target} is stopping and does not accept leadership");
        }

        var result = await replica.TransferAsync(to);
        if (result.IsAccepted)
        {
            return new GroupOutcome { Reason = result.ToString() };
        }

        if (result.Reason is RefusalReason.Learner or RefusalReason.UnknownPeer)
        {
            return new GroupOutcome { Result = GroupOutcome.Types.Result.NoVoter, Reason = result.ToString() };
        }

        return Refused(result.ToString());
    }

    private async Task<GroupOutcome> ProposeChecksumAsync(ChecksumEntryRequest entry)
    {
        if (Find(entry.Group) is not { } replica)
        {
            return Refused(HasNone(entry.Group));
        }

        var result = await replica.ProposeChecksumAsync(entry.ChecksumId.ToIdentity());
        return result.IsAccepted ? new GroupOutcome() : Refused(result.ToString());
    }

    private async Task<PeerAnswer> ChecksumAsync(ChecksumEntryRequest entry)
    {
        if (Find(entry.Group) is not { } replica)
        {
            return new PeerAnswer { Failure = HasNone(entry.Group) };
        }

        var checksum = await replica
            .ChecksumAsync(entry.ChecksumId.ToIdentity())
            .WaitAsync(settings.RequestTimeout, settings.Time);
        return new PeerAnswer
        {
            Checksum = new GroupChecksum { Applied = checksum.Applied, Sha256 = checksum.Sha256 ?? "" },
        };
    }

    private Replica? Find(string group) =>
        RaftGroupId.TryParse(group, out var id) && groups.ReplicaOf(id) is { Fault: null } replica ? replica : null;

    private string HasNone(string group) => $"{group} has no working replica on {settings.Silo}";

    /// <summary>The outcome of a request that was not carried out.</summary>
    public static GroupOutcome Refused(string reason) =>
        new() { Result = GroupOutcome.Types.Result.Refused, Reason = reason };
}
