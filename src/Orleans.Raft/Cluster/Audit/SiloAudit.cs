using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// A silo's part in finding and repairing damage (docs/recovery.md#audit-and-repair). There are two kinds, and
/// each has its own repair.
/// <para>
/// <b>A replica is damaged</b> if its state differs from that of the others, or if it can't read its own log or state.
/// The <see cref="Auditor"/> on the control group's leader has each silo's <see cref="ReplicaDigestWorker"/> compute a
/// digest, and marks a replica that a majority outvotes. <see cref="RebuildRule"/> then replaces that one replica.
/// </para>
/// <para>
/// <b>A data directory is damaged</b> if one of the files that all replicas share is corrupt or missing.
/// <see cref="DataDirectoryMonitor"/> notices that. Once <see cref="RenewalCheck"/> has found that the other silos have
/// all data, the silo <em>renews</em> the directory: it sets the files aside, and rejoins like a silo with a new disk.
/// </para>
/// </summary>
internal sealed class SiloAudit
{
    private readonly Auditor? _auditor;
    private readonly ReplicaDigestWorker _desk;

    public SiloAudit(RaftSiloSettings settings, RaftSilo silo, IClusterMembers members)
    {
        Evidence = new DamageReportWriter(settings, silo.Groups, silo.Shared.StateStore);
        Scrubs = new Scrubs(settings, silo.Shared.Store, silo.Pacer, silo.Shared.Stopping);
        Directory = new DataDirectoryMonitor(settings, silo, new RenewalCheck(settings, members, silo.Peers), Scrubs);
        _desk = new ReplicaDigestWorker(settings, silo.Groups, silo.Pacer, silo.Shared.Stopping);
        _auditor = settings.HasFixedSilos ? null : new Auditor(settings, silo);
    }

    /// <summary>Saves what is known about damaged replicas.</summary>
    public DamageReportWriter Evidence { get; }

    /// <summary>Checks the files of the data directory.</summary>
    public Scrubs Scrubs { get; }

    /// <summary>Watches the data directory.</summary>
    public DataDirectoryMonitor Directory { get; }

    /// <summary>Audits and watches until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        Task.WhenAll(_auditor?.RunAsync(stopping) ?? Task.CompletedTask, Directory.RunAsync(stopping));

    /// <summary>Answers a request of the auditor; a failure is returned as an answer, too.</summary>
    public async Task<PeerAnswer> AnswerAsync(PeerRequest request)
    {
        try
        {
            return request.Evidence is { } evidence
                ? new PeerAnswer { Outcome = new GroupOutcome { Reason = await Evidence.SaveAsync(evidence) } }
                : new PeerAnswer { Digest = await _desk.AnswerAsync(request.Digest) };
        }
        catch (Exception exception)
        {
            return new PeerAnswer { Failure = exception.Message };
        }
    }
}
