namespace Orleans.Raft.Admin;

/// <summary>What one silo knows about the load and the content of groups.</summary>
/// <param name="Rates">The requests of its own callers, by group.</param>
/// <param name="Contents">The content of the groups that it leads.</param>
/// <param name="IsCounting">Whether newer contents are on their way.</param>
internal sealed record GroupStatistics(
    Dictionary<string, GroupRate> Rates,
    Dictionary<string, GroupContent> Contents,
    bool IsCounting
)
{
    // Small groups are counted in this time, so that a single request gets their figures.
    private const int Polls = 4;
    private static readonly TimeSpan PollPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Asks all silos.</summary>
    public static async Task<GroupStatistics[]> ReadAsync(AdminSilo admin, CancellationToken cancellationToken)
    {
        for (var poll = 1; ; poll++)
        {
            var (answers, silent) = await admin.PollAsync<GroupStatistics>(AdminRequestKind.Groups);
            if (poll == Polls || silent.Length > 0 || !answers.Values.Any(one => one.IsCounting))
            {
                return [.. answers.Values];
            }

            await Task.Delay(PollPause, admin.Time, cancellationToken);
        }
    }

    /// <summary>Adds the figures of all silos to a group.</summary>
    public static GroupView Complete(GroupView group, GroupStatistics[] silos)
    {
        var rates = silos.Select(silo => silo.Rates.GetValueOrDefault(group.Id)).OfType<GroupRate>().ToArray();
        var content = silos.Select(silo => silo.Contents.GetValueOrDefault(group.Id)).MaxBy(one => one?.Time);
        return group with
        {
            WritesPerSecond = Math.Round(rates.Sum(rate => rate.Writes), 2),
            ReadsPerSecond = Math.Round(rates.Sum(rate => rate.Reads), 2),
            Bytes = content?.Bytes ?? group.Bytes,
            States = content?.States,
            Counted = content?.Time,
        };
    }
}
