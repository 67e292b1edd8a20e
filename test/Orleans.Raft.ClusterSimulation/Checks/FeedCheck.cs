namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Compares the change feed with the callers' histories. Each write has a value of its own and names the values that it
/// may replace, so the feed of a state must be a chain of such writes, with every value that a caller has seen.
/// </summary>
internal static class FeedCheck
{
    public static StreamId? StreamOf(GrainId grain, string stateName) =>
        stateName == StateWorkload.Name ? RaftStateChange.StreamOf(grain.Type) : null;

    public static void Run(World world, StateWorkload states, IEnumerable<RaftStateChange> changes)
    {
        var feeds = changes.ToLookup(static change => $"{change.GrainId.Key}", ValueOf);
        foreach (var (key, operations) in states.History)
        {
            if (FindMistake([.. feeds[key]], operations) is { } mistake)
            {
                throw new ViolationException(
                    $"the change feed of {key} {mistake}: {string.Join(' ', feeds[key].Select(static one => one ?? "clear"))}"
                );
            }
        }

        world.Count(RarePaths.FeedCompared);
    }

    private static string? ValueOf(RaftStateChange change) =>
        change.Kind is RaftStateChangeKind.Cleared
            ? null
            : SiloServices.Serializer.Deserialize<Note>(change.Payload)!.Text;

    private static string? FindMistake(List<string?> feed, List<RegisterOperation> operations)
    {
        var changes = operations.FindAll(static one =>
            one is { Action: not RegisterAction.Read, Result: not RegisterResult.Refused }
        );
        foreach (var (value, former) in feed.Zip(feed.Prepend(null)))
        {
            if (!changes.Exists(change => change.Value == value && change.Accepts(former)))
            {
                return $"has {value ?? "a clear"} after {former ?? "no state"}, which no call can have done";
            }
        }

        var seen = operations.Where(static one => one.Result is RegisterResult.Done).ToList();
        var written = feed.OfType<string>().ToList();

        // The last operation is the final listing. A change of unknown outcome may still follow it.
        return written.Distinct().Count() < written.Count ? "has a write twice"
            : seen.Find(one => one.Value is not null && !written.Contains(one.Value)) is { } lacking
                ? $"lacks {lacking.Value}"
            : seen[^1].Value is null && feed is [.., { } last] && seen.Exists(one => one.Value == last)
                ? "lacks the last clear"
            : null;
    }
}
