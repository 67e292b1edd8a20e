using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Admin;

/// <summary>The content of a group, as its leader has counted it.</summary>
/// <param name="Bytes">Keys and values of its rows, uncompressed.</param>
/// <param name="States">The grain states that exist; null for a group that stores something else.</param>
/// <param name="Time">When it was counted.</param>
internal sealed record GroupContent(long Bytes, long? States, DateTimeOffset Time);

/// <summary>
/// Counts the states and bytes of the groups that this silo leads. The state store can only estimate a size, and that
/// estimate includes overwritten rows and those that a split has moved away. An exact figure takes reading the group.
/// So that is done only while the figures are asked for, and under the <see cref="Pacer"/>. A large group is counted
/// again only rarely, unless it has split or its estimated size has changed.
/// </summary>
internal sealed partial class GroupContentCounter(
    IServiceProvider services,
    LocalRaft raft,
    ILogger logger,
    CancellationToken stopping
)
{
    private const int RepeatFactor = 1000;
    private const double NotableChange = 0.1;

    private static readonly TimeSpan LeastAge = TimeSpan.FromSeconds(2);

    // Counting ends when the figures have not been asked for this long.
    private static readonly TimeSpan Interest = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<RaftGroupId, Count> _counts = [];
    private readonly Lock _gate = new();
    private Task _counting = Task.CompletedTask;
    private long _askedAt;

    /// <summary>The last counts by group, and whether more are under way. Starts those that are due.</summary>
    public (Dictionary<string, GroupContent> Counts, bool IsCounting) Read()
    {
        var opened = raft.Opened;
        var counts = new Dictionary<string, GroupContent>();
        var due = new List<(Replica, int)>();
        foreach (var group in opened.Groups.All)
        {
            var id = group.Descriptor.Id;
            if (group.Replica is not { IsLeader: true, Fault: null } replica || SlotsOf(opened, id) is not { } slots)
            {
                _counts.TryRemove(id, out _);
                continue;
            }

            var last = _counts.GetValueOrDefault(id) is { } known && known.Slots == slots ? known : null;
            if (last is not null)
            {
                counts[id.ToString()] = last.Content;
            }

            if (last is null || IsOutdated(last, replica, opened))
            {
                due.Insert(last is null ? 0 : due.Count, (replica, slots));
            }
        }

        lock (_gate)
        {
            _askedAt = raft.Time.GetTimestamp();
            if (_counting.IsCompleted && due.Count > 0)
            {
                _counting = Task.Run(() => CountAllAsync(opened, due), stopping);
            }

            return (counts, !_counting.IsCompleted);
        }
    }

    /// <summary>What the rows were used for at the last counts.</summary>
    public Dictionary<RaftGroupId, GroupUsage> ReadUsage()
    {
        var current = Read().Counts;
        return _counts
            .Where(one => current.ContainsKey(one.Key.ToString()))
            .ToDictionary(one => one.Key, one => one.Value.Usage);
    }

    // Null during a split, when both groups have some of the rows. Other families keep their state in other forms.
    private int? SlotsOf(RaftSilo opened, RaftGroupId id) =>
        raft.HasSlots(id.Name)
        && opened.Catalog.Current?.Families.FirstOrDefault(one => one.Name == id.Name) is { } family
        && id.Index < family.Count
        && !family.IsSplitting(id.Index)
            ? family.Slots()[id.Index].Count
            : null;

    private bool IsOutdated(Count last, Replica replica, RaftSilo opened)
    {
        var age = raft.Time.GetElapsedTime(last.At);
        return replica.ReportBriefly().Applied != last.Index
            && age >= LeastAge
            && (
                age >= RepeatFactor * last.Took
                || Math.Abs(opened.EstimateBytes(replica) - last.Estimate) > NotableChange * last.Estimate
            );
    }

    private async Task CountAllAsync(RaftSilo opened, List<(Replica Replica, int Slots)> due)
    {
        foreach (var (replica, slots) in due)
        {
            if (stopping.IsCancellationRequested || raft.Time.GetElapsedTime(Volatile.Read(ref _askedAt)) > Interest)
            {
                return;
            }

            try
            {
                _counts[replica.Group] = await CountAsync(opened, replica, slots);
            }
            catch (Exception exception)
            {
                // The silo stops, or the group cannot be read, which the audit reports. It keeps its estimated size.
                LogUncounted(logger, exception, replica.Group);
            }
        }
    }

    private async Task<Count> CountAsync(RaftSilo opened, Replica replica, int slots)
    {
        var began = raft.Time.GetTimestamp();
        var bytes = 0L;
        var hasStates = StateStore.IsProvider(services, replica.Group.Name);
        var usage = new GroupUsage(replica.Group.Name, hasStates);
        using var view = opened.OpenView(replica);
        var took = await opened.Pacer.ScanAsync(GenerationRows.Scan(view, default, default), Add, stopping);
        var content = new GroupContent(
            bytes,
            hasStates ? usage.Kinds.Sum(static kind => kind.States) : null,
            raft.Time.GetUtcNow()
        );
        return new(content, usage, slots, view.Applied.Position.Index, opened.EstimateBytes(replica), began, took);

        bool Add(StateRow row)
        {
            usage.Add(row);
            bytes += row.Key.Length + row.Value.Length;
            return true;
        }
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.Uncounted,
        Level = LogLevel.Debug,
        Message = "The rows of {Group} were not counted"
    )]
    private static partial void LogUncounted(ILogger logger, Exception exception, RaftGroupId group);

    private sealed record Count(
        GroupContent Content,
        GroupUsage Usage,
        int Slots,
        long Index,
        long Estimate,
        long At,
        TimeSpan Took
    );
}
