using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Computes digests of this silo's replicas for the auditor, one at a time: a new request ends the work for an earlier
/// one. The replica only opens a view of its state. The rows are read beside it at the silo's pace, which may take
/// minutes, so the auditor polls for the result.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="pacer">Limits the reading.</param>
/// <param name="stopping">Ends it.</param>
internal sealed class ReplicaDigestWorker(
    RaftSiloSettings settings,
    GroupRegistry groups,
    Pacer pacer,
    CancellationToken stopping
)
{
    private const int MaxListBytes = 256 << 10;
    private const int PortionBytes = 256 << 10;

    // A small row costs more than its bytes.
    private const int LeastRowBytes = 128;

    private static readonly TimeSpan PollWait = PeerClient.Timeout / 2;

    private volatile Job? _job;

    /// <summary>Begins a digest, or says how far it is.</summary>
    /// <exception cref="Exception">There is no such replica or request, or the state can't be read.</exception>
    public async Task<Digest> AnswerAsync(DigestRequest request)
    {
        var id = request.Id.ToIdentity();
        if (request.Step is not DigestRequest.Types.Step.Poll)
        {
            return await BeginAsync(request, new Job(id, [.. request.Listed]));
        }

        if (_job is not { } job || job.Id != id)
        {
            throw new InvalidOperationException($"{settings.Silo} has restarted, or has begun another audit");
        }

        return await job.Done.Task.CompletesWithinAsync(PollWait, settings.Time, CancellationToken.None)
            ? await job.Done.Task
            : new Digest { Applied = job.Applied };
    }

    private async Task<Digest> BeginAsync(DigestRequest request, Job job)
    {
        if (
            !RaftGroupId.TryParse(request.Group, out var group)
            || groups.ReplicaOf(group) is not { Fault: null } replica
            || replica.Id.Value != request.Replica
        )
        {
            throw new InvalidOperationException($"{request.Group} has no working replica on {settings.Silo}");
        }

        _job = job;
        if (request.Step is DigestRequest.Types.Step.AtChecksumEntry)
        {
            replica.ExpectChecksumEntry(job.Id, Take);
        }
        else
        {
            await replica.TryLookAsync(Take);
        }

        return new Digest { Applied = job.Applied };

        void Take(ReplicaState state, long applied) => _ = ReadAsync(job, state, applied);
    }

    // Begins on the replica's scheduler. A failure concerns the audit only.
    private async Task ReadAsync(Job job, ReplicaState state, long applied)
    {
        try
        {
            using var rows = state.OpenRows();
            job.Applied = applied;
            var digest = await Task.Run(() => DigestAsync(job, rows.Rows)).ConfigureAwait(false);
            digest.IsDone = true;
            digest.Applied = applied;
            digest.Form = (int)rows.Form;
            job.Done.TrySetResult(digest);
        }
        catch (Exception exception)
        {
            job.Done.TrySetResult(new Digest { Failure = exception.Message });
        }
    }

    private async Task<Digest> DigestAsync(Job job, IEnumerable<StateRow> rows)
    {
        using var digest = new RowDigest(job.Listed, Math.Min(MaxListBytes, settings.MaxRequestBytes / 2));
        var unpaid = 0L;
        foreach (var row in rows)
        {
            digest.Add(row);
            if ((unpaid += Math.Max(LeastRowBytes, row.Key.Length + row.Value.Length)) >= PortionBytes)
            {
                await pacer.ReadAsync(unpaid, isUrgent: false, stopping);
                unpaid = _job == job ? 0 : throw new OperationCanceledException("another audit has begun");
            }
        }

        await pacer.ReadAsync(unpaid, isUrgent: false, stopping);
        return digest.Finish();
    }

    private sealed class Job(Guid id, int[] listed)
    {
        public Guid Id => id;

        public int[] Listed => listed;

        public TaskCompletionSource<Digest> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The index of the state that is being read; 0 before the replica has come to it.</summary>
        public long Applied { get; set; }
    }
}
