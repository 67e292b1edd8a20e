using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// A silo's side of a <see cref="BackupBarrier"/>. The silo takes part in one attempt at a time: a new one ends the
/// former, which its backup then repeats.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
internal sealed class BackupRequests(RaftSiloSettings settings, GroupRegistry groups)
{
    // A replica that hangs must not keep the silo from answering for the others.
    private static readonly TimeSpan JoinLimit = PeerClient.Timeout / 2;

    // Ends an attempt whose hold never begins, because the silo that takes the backup has died.
    private static readonly TimeSpan PreparedLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private readonly Lock _gate = new();
    private Attempt? _attempt;

    /// <summary>Answers a request; a failure is returned as an answer, too.</summary>
    public async Task<PeerAnswer> AnswerAsync(PeerRequest request)
    {
        try
        {
            return new PeerAnswer { Barrier = await TakeAsync(request.Barrier) };
        }
        catch (Exception exception)
        {
            return new PeerAnswer { Failure = exception.Message };
        }
    }

    private Task<BarrierAnswer> TakeAsync(BarrierRequest request)
    {
        var barrierId = request.BarrierId.ToIdentity();
        return request.Step switch
        {
            BarrierRequest.Types.Step.Prepare => PrepareAsync(barrierId, [.. request.Families]),
            BarrierRequest.Types.Step.Hold => Task.FromResult(Hold(barrierId, TimeSpan.FromTicks(request.LimitTicks))),
            BarrierRequest.Types.Step.Release => ReleaseAsync(barrierId),
            BarrierRequest.Types.Step.Keep => Task.Run(() => Keep(barrierId, [.. request.Groups])),
        };
    }

    private async Task<BarrierAnswer> PrepareAsync(Guid barrierId, HashSet<string> families)
    {
        var hold = new ProposalPause(barrierId, settings.Clock);
        Replica[] leaders = [.. groups.Replicas.Where(one => one.IsLeader && families.Contains(one.Group.Name))];
        Task<bool>[] joins;
        lock (_gate)
        {
            End(_attempt?.Hold);
            joins = Array.ConvertAll(leaders, leader => leader.JoinAsync(hold));
            var timer = settings.Time.CreateTimer(_ => End(hold), null, PreparedLimit, Timeout.InfiniteTimeSpan);
            _attempt = new Attempt(hold, leaders, timer);
        }

        await Task.WhenAll(joins)
            .CompletesWithinAsync(JoinLimit, settings.Time, CancellationToken.None)
            .ConfigureAwait(false);
        return AnswerOf(
            leaders,
            Array.ConvertAll(joins, static join => join is { IsCompletedSuccessfully: true, Result: true } ? 1L : 0)
        );
    }

    private BarrierAnswer Hold(Guid barrierId, TimeSpan limit)
    {
        lock (_gate)
        {
            if (_attempt is not { } attempt || attempt.Hold.BarrierId != barrierId || !attempt.Hold.TryBegin(limit))
            {
                throw settings.Errors.Refused("it has restarted, or takes part in another backup");
            }

            attempt.Timer.Change(limit, Timeout.InfiniteTimeSpan);
            return new BarrierAnswer();
        }
    }

    private async Task<BarrierAnswer> ReleaseAsync(Guid barrierId)
    {
        (Replica Leader, Task<long> Index)[] barriers;
        lock (_gate)
        {
            barriers =
                _attempt is { } attempt && attempt.Hold.BarrierId == barrierId && attempt.Hold.TryRelease()
                    ? End(attempt.Hold)
                    : throw settings.Errors.Refused("its leaders had stopped holding writes when the release arrived");
        }

        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        var applied = new Task<long>[barriers.Length];
        for (var i = 0; i < barriers.Length; i++)
        {
            // One loop polls for all leaders, and their views are asked for side by side.
            var (leader, appended) = barriers[i];
            var index = await AwaitAppliedAsync(leader, appended, deadline).ConfigureAwait(false);
            applied[i] = index == 0 ? Task.FromResult(0L) : ConfirmViewAsync(leader, barrierId, index);
        }

        var indexes = await Task.WhenAll(applied).ConfigureAwait(false);
        return AnswerOf([.. barriers.Select(static one => one.Leader)], indexes);
    }

    // The index of the barrier entry once an entry is applied there; 0 if there is none.
    private static async Task<long> AwaitAppliedAsync(Replica leader, Task<long> appended, Deadline deadline)
    {
        while (!appended.IsCompleted || !leader.HasApplied(await appended.ConfigureAwait(false)))
        {
            if (
                !leader.IsLeader
                || !await deadline.TryPauseAsync(PollInterval, CancellationToken.None).ConfigureAwait(false)
            )
            {
                return 0;
            }
        }

        return await appended.ConfigureAwait(false);
    }

    // 0 if another leader has replaced the barrier entry, or the replica does not answer.
    private async Task<long> ConfirmViewAsync(Replica leader, Guid barrierId, long index)
    {
        var hasView = leader.HasViewAsync(barrierId);
        await hasView
            .CompletesWithinAsync(settings.RequestTimeout, settings.Time, CancellationToken.None)
            .ConfigureAwait(false);
        return hasView is { IsCompletedSuccessfully: true, Result: true } ? index : 0;
    }

    private BarrierAnswer Keep(Guid barrierId, HashSet<string> needed)
    {
        lock (_gate)
        {
            End(_attempt?.Hold.BarrierId == barrierId ? _attempt.Hold : null);
        }

        foreach (var replica in groups.Replicas)
        {
            replica.KeepView(barrierId, needed.Contains(replica.Group.ToString()));
        }

        return new BarrierAnswer();
    }

    // Lets the leaders go on, if the hold is still the current one.
    private (Replica Leader, Task<long> Index)[] End(ProposalPause? hold)
    {
        lock (_gate)
        {
            if (_attempt is not { } attempt || attempt.Hold != hold)
            {
                return [];
            }

            _attempt = null;
            attempt.Timer.Dispose();
            attempt.Hold.Abandon();
            return Array.ConvertAll(attempt.Leaders, leader => (leader, leader.LeaveAsync(attempt.Hold)));
        }
    }

    private static BarrierAnswer AnswerOf(Replica[] leaders, long[] numbers)
    {
        var answer = new BarrierAnswer();
        foreach (var (leader, number) in leaders.Zip(numbers).Where(static pair => pair.Second > 0))
        {
            answer.Groups[leader.Group.ToString()] = number;
        }

        return answer;
    }

    private sealed record Attempt(ProposalPause Hold, Replica[] Leaders, ITimer Timer);
}
