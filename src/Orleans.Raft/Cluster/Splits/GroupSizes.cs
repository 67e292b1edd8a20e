using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Finds out whether the groups that this silo leads are large enough to be split. The state store's estimate can't
/// decide that: it includes overwritten rows and those that the last split has deleted, and splits can't be undone. So
/// a group that may be too large is read, up to the limit, which takes a tenth of one thread's time at most.
/// </summary>
/// <remarks>
/// No split divides a slot. If one slot has most of a group's bytes, as with one large journal, each split would only
/// halve the small rest, until the group had that slot alone. So the largest slot counts for no more than all others.
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="states">Its state store.</param>
/// <param name="groups">Its groups.</param>
/// <param name="estimate">Estimates a replica's bytes.</param>
internal sealed class GroupSizes(
    RaftSiloSettings settings,
    IStateStore states,
    GroupRegistry groups,
    Func<Replica, long> estimate
)
{
    // A measurement stays valid for so many times its duration.
    private const int ValidFactor = 100;

    // Also after a failure, which should not fill the log.
    private static readonly TimeSpan EmptyRest = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<RaftGroupId, Size> _sizes = [];

    /// <summary>The measurements that are under way. It never fails.</summary>
    public Task Measuring { get; private set; } = Task.CompletedTask;

    /// <summary>Starts the measurements that are due. Called by the catalog's follower only.</summary>
    public void Follow(Catalog known, Pacer pacer, CancellationToken stopping)
    {
        if (Measuring.IsCompleted && FindDue(known).ToArray() is { Length: > 0 } due)
        {
            Measuring = Task.Run(() => MeasureAsync(due, pacer, stopping), CancellationToken.None);
        }
    }

    /// <summary>Adds a leader's last measurement to its report.</summary>
    public void Complete(ReplicaReport report, Replica replica)
    {
        if (_sizes.TryGetValue(replica.Group, out var size))
        {
            report.RowBytes = size.Bytes;
            report.RowSlots = size.Slots;
        }
    }

    private IEnumerable<(Replica Replica, int Slots, long Limit)> FindDue(Catalog known)
    {
        var placement = settings.Placement();
        var holders = known.Silos.Count(static silo => Holders.Includes(silo) && !silo.IsDead);
        foreach (var family in known.Families)
        {
            if (settings.Families.GetValueOrDefault(family.Name)?.Splitting is not { Refusal: null })
            {
                continue;
            }

            var limit = SplitRule.LimitOf(placement.MaxGroupBytes, family.Count, holders);
            SlotRange[]? slots = null;
            for (var index = 0; index < family.Count; index++)
            {
                // The estimate is of compressed rows. Where the limit is low, reading them is cheap anyway.
                var id = new RaftGroupId(family.Name, index);
                if (
                    groups.ReplicaOf(id) is not { IsLeader: true, Fault: null } replica
                    || placement.Mode is AutopilotMode.Off
                    || (placement.MaxGroupBytes > SplitRule.SpreadBytes && estimate(replica) <= limit)
                    || family.IsSplitting(index)
                )
                {
                    _sizes.TryRemove(id, out _);
                    continue;
                }

                slots ??= family.Slots();
                var count = slots[index].Count;
                if (
                    _sizes.GetValueOrDefault(id) is not { } last
                    || (last.Slots, last.Limit) != (count, limit)
                    || (settings.Clock.Now >= last.Due && last.Index != replica.ReportBriefly().Applied)
                )
                {
                    yield return (replica, count, limit);
                }
            }
        }
    }

    private async Task MeasureAsync(
        (Replica Replica, int Slots, long Limit)[] due,
        Pacer pacer,
        CancellationToken stopping
    )
    {
        foreach (var (replica, slots, limit) in due.TakeWhile(_ => !stopping.IsCancellationRequested))
        {
            var began = settings.Clock.Now;
            var (bytes, index, took) = await MeasureAsync(replica, limit, pacer, stopping);
            var valid = ValidFactor * took + (bytes == 0 ? EmptyRest : TimeSpan.Zero);
            _sizes[replica.Group] = new(bytes, slots, limit, index, began + valid);
            await Task.Delay(WorkPause.After(took), settings.Time, stopping)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<(long Bytes, long Index, TimeSpan Took)> MeasureAsync(
        Replica replica,
        long limit,
        Pacer pacer,
        CancellationToken stopping
    )
    {
        try
        {
            using var view = states.OpenView(replica.Generation);
            var slots = new long[SlotMap.Count];
            var total = 0L;
            var largest = 0L;
            var bytes = 0L;
            var took = await pacer.ScanAsync(GenerationRows.Scan(view, default, default), Add, stopping);
            return (bytes, view.Applied.Position.Index, took);

            bool Add(StateRow row)
            {
                var slot = replica.SlotOf(row.Key);
                if (slot >= 0)
                {
                    var size = row.Key.Length + row.Value.Length;
                    total = total + size;
                    largest = Math.Max(largest, slots[slot] += size);
                    bytes = Math.Min(total, 2 * (total - largest));
                }

                return bytes <= limit;
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return default;
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            RoundLoop.LogFailed(settings.Logger, settings.Silo, $"measuring {replica.Group}", exception);
            return default;
        }
    }

    private sealed record Size(long Bytes, int Slots, long Limit, long Index, TimeSpan Due);
}
