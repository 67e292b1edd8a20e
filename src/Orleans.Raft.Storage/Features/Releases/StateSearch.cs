using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Looks through the stored states of a cluster or a backup for those that a change affects.</summary>
/// <param name="list">Lists the states of a kind. Null if they can't be seen, so that any may be stored.</param>
/// <param name="earlier">A search of the same states, whose work need not be repeated.</param>
internal sealed class StateSearch(Func<KindName, IAsyncEnumerable<StoredPayload>>? list, StateSearch? earlier = null)
{
    // After the first affected state, so many more are looked at, so that one refusal names most of what is wrong.
    private const int FurtherStates = 1000;

    private readonly HashSet<(KindName, string)> _absent = earlier?._absent ?? [];

    public static StateSearch Blind => new(list: null);

    /// <summary>Whether a state of a kind is stored that passes a test. No test of one name is run twice.</summary>
    public async Task<bool> AnyAsync(KindName kind, string name, Func<StoredPayload, bool> test) =>
        await FindAsync(kind, [name], one => test(one) ? [name] : []) is not [];

    /// <summary>Runs a search that has its own listing, unless one of that name has already found nothing.</summary>
    public async Task<T?> FindOnceAsync<T>(string name, Func<Task<T?>> find)
        where T : struct
    {
        if (_absent.Contains((default, name)))
        {
            return null;
        }

        var first = await find();
        if (first is null)
        {
            _absent.Add((default, name));
        }

        return first;
    }

    /// <summary>Those of some changes by which stored states are affected.</summary>
    /// <param name="kind">The kind of state.</param>
    /// <param name="changes">The names of the changes.</param>
    /// <param name="affecting">Finds those that affect a state.</param>
    public async Task<string[]> FindAsync(
        KindName kind,
        string[] changes,
        Func<StoredPayload, IEnumerable<string>> affecting
    )
    {
        if (list is null)
        {
            return changes;
        }

        if (changes.All(one => _absent.Contains((kind, one))))
        {
            return [];
        }

        var found = new HashSet<string>();
        var further = FurtherStates;
        await foreach (var state in list(kind))
        {
            found.UnionWith(affecting(state));
            if (found.Count > 0 && (found.Count == changes.Length || further-- == 0))
            {
                break;
            }
        }

        if (found.Count == 0)
        {
            _absent.UnionWith(changes.Select(one => (kind, one)));
        }

        return [.. found];
    }
}
