namespace Orleans.Raft.ClusterSimulation;

/// <summary>A transaction that reads some states, and appends its number to others.</summary>
internal sealed record ModelTransaction(int Number, TimeSpan Began, string[] Written)
{
    public List<(string State, int[] Numbers)> Reads { get; } = [];

    public Outcome Outcome { get; set; } = Outcome.Unknown;

    public TimeSpan Ended { get; set; } = TimeSpan.MaxValue;
}

/// <summary>
/// Checks that transactions are atomic and strictly serializable. Each state lists its writers in order, so a read
/// shows exactly which of them came before it. The order that follows from all states and from the times must have no
/// cycle.
/// </summary>
internal static class TransactionHistory
{
    /// <summary>Each transaction is in all of its states or in none, and in none if it has failed.</summary>
    public static HashSet<int> CheckAtomic(List<ModelTransaction> all, Dictionary<string, int[]> states)
    {
        var committed = new HashSet<int>();
        foreach (var one in all)
        {
            var counts = Array.ConvertAll(one.Written, state => states[state].Count(one.Number));
            if (counts.Distinct().Count() > 1 || counts.Any(count => count > (one.Outcome is Outcome.Failed ? 0 : 1)))
            {
                throw new ViolationException(
                    $"transaction {one.Number} is {one.Outcome}, and is in {string.Join(' ', one.Written)} so "
                        + $"often: {string.Join(' ', counts)}"
                );
            }

            if (counts is [1, ..] || (counts is [] && one.Outcome is Outcome.Done))
            {
                committed.Add(one.Number);
            }
        }

        return committed;
    }

    public static void Check(List<ModelTransaction> all, Dictionary<string, int[]> states)
    {
        var committed = CheckAtomic(all, states);
        if (all.Find(one => one.Outcome is Outcome.Done && !committed.Contains(one.Number)) is { } lost)
        {
            throw new ViolationException($"transaction {lost.Number} was acknowledged, and is lost");
        }

        var before = committed.ToDictionary(static number => number, static _ => new HashSet<int>());
        foreach (var (first, second) in states.Values.SelectMany(static numbers => numbers.Zip(numbers.Skip(1))))
        {
            before[second].Add(first);
        }

        foreach (var one in all.Where(one => committed.Contains(one.Number)))
        {
            before[one.Number]
                .UnionWith(
                    from other in all
                    where other.Outcome is Outcome.Done && other.Ended < one.Began
                    select other.Number
                );
            foreach (var (state, seen) in one.Reads)
            {
                if (!states[state].StartsWith(seen))
                {
                    throw new ViolationException(
                        $"transaction {one.Number} has read {string.Join(' ', seen)} in {state}"
                    );
                }

                before[one.Number].UnionWith(seen.TakeLast(1));
                foreach (var next in states[state].Skip(seen.Length).Take(1).Where(next => next != one.Number))
                {
                    before[next].Add(one.Number);
                }
            }
        }

        while (before.Where(one => !one.Value.Any(before.ContainsKey)).ToList() is [_, ..] free)
        {
            free.ForEach(one => before.Remove(one.Key));
        }

        if (before.Count > 0)
        {
            throw new ViolationException(
                $"the transactions {string.Join(' ', before.Keys.Take(8))} have no serial order"
            );
        }
    }
}
