namespace Orleans.Raft.Cluster;

/// <summary>
/// The groups that each silo leads, while <see cref="LeaderPlan"/> evens them out. Silos are numbers, in the order of their
/// names. Silos of different releases must get the same result, so the order of the searches must not change.
/// </summary>
internal sealed class LeaderDistribution
{
    private const int None = -1;

    private readonly int[][] _holders;
    private readonly int[] _chosen;

    // For each silo its groups, in ascending order.
    private readonly List<int>[] _led;

    private LeaderDistribution(int[][] holders, int silos)
    {
        _holders = holders;
        _chosen = Array.ConvertAll(holders, static those => those.Length > 0 ? those[0] : None);
        _led = [.. Enumerable.Range(0, silos).Select(static _ => new List<int>())];
        foreach (var group in Held)
        {
            _led[_chosen[group]].Add(group);
        }
    }

    private IEnumerable<int> Held => Enumerable.Range(0, _chosen.Length).Where(group => _chosen[group] != None);

    /// <summary>The silo for each group; negative for a group without holders.</summary>
    public static int[] Balance(int[][] holders, int silos)
    {
        // Direct transfers do most of the balancing. Chains do the rest: if s1 and s3 share no group, s1 gives a group
        // to s2, and s2 gives another group to s3.
        var shares = new LeaderDistribution(holders, silos);
        shares.TransferDirectly();
        while (shares.TryChain()) { }

        return shares._chosen;
    }

    private int Load(int silo) => _led[silo].Count;

    private void TransferDirectly()
    {
        var load = Load;
        foreach (var group in Held)
        {
            var to = _holders[group].MinBy(load);
            if (Load(_chosen[group]) - Load(to) >= 2)
            {
                Give(group, to);
            }
        }
    }

    // The searches share what they have reached. A silo that was a dead end for one search is also one for the later
    // searches, which begin at silos with no more load.
    private bool TryChain()
    {
        var cameBy = new int?[_led.Length];
        return Enumerable
            .Range(0, _led.Length)
            .OrderByDescending(Load)
            .Any(silo => cameBy[silo] is null && TryRelieve(silo, cameBy));
    }

    private bool TryRelieve(int from, int?[] cameBy)
    {
        cameBy[from] = None;
        var reached = new Queue<int>([from]);
        while (reached.TryDequeue(out var silo))
        {
            if (Load(silo) <= Load(from) - 2)
            {
                // Walks the path backwards: each silo gives away the group through which the search reached the next
                // silo.
                for (var to = silo; cameBy[to] is int group and not None; )
                {
                    var giver = _chosen[group];
                    Give(group, to);
                    to = giver;
                }

                return true;
            }

            foreach (var group in _led[silo])
            {
                foreach (var next in _holders[group])
                {
                    if (cameBy[next] is null)
                    {
                        cameBy[next] = group;
                        reached.Enqueue(next);
                    }
                }
            }
        }

        return false;
    }

    private void Give(int group, int to)
    {
        _led[_chosen[group]].Remove(group);
        _led[to].Insert(~_led[to].BinarySearch(group), group);
        _chosen[group] = to;
    }
}
