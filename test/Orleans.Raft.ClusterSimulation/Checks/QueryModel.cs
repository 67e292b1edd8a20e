namespace Orleans.Raft.ClusterSimulation;

/// <summary>A write or clear of an item.</summary>
/// <param name="item">Null for a clear.</param>
internal sealed class ItemChange(Item? item)
{
    public Item? Item => item;

    /// <summary>From when on it can't be the stored version, since a later change was acknowledged.</summary>
    public TimeSpan Replaced { get; set; } = TimeSpan.MaxValue;

    /// <summary>Whether it has an unknown outcome, and applies whenever the state has no record.</summary>
    public bool MayReturn { get; set; }

    /// <summary>Null if it is not known.</summary>
    public string? ETag { get; set; }
}

/// <summary>A query as a caller has made it.</summary>
/// <param name="Index">The index.</param>
/// <param name="Text">Its conditions, for messages.</param>
/// <param name="Matches">Whether an entry meets them.</param>
/// <param name="SkipsFailed">Whether it leaves out the states on which the selector throws.</param>
/// <param name="Began">When its first page was asked for.</param>
internal sealed record ModelQuery(
    ItemIndex Index,
    string Text,
    Func<ModelEntry, bool> Matches,
    bool SkipsFailed,
    TimeSpan Began
)
{
    /// <summary>Its condition on the state.</summary>
    public Func<Item, bool> Filter { get; init; } = static _ => true;

    public IEnumerable<ModelEntry> EntriesOf(string key, Item? item) =>
        item is not null && Filter(item) ? Index.EntriesOf(key, item).Where(Matches) : [];

    public ViolationException Broken(string how) =>
        new($"the query '{Text}' of {Index}, begun at {Began.TotalSeconds:f6}, {how}");
}

/// <summary>
/// Judges queries by the promise of docs/safety/indexes.md#index-queries. Each key has one writer at a time, so the
/// versions that it may have had during a query are known. An entry that all of them have must be returned, and no
/// entry that none has.
/// </summary>
internal sealed class QueryModel(World world)
{
    private readonly SortedDictionary<string, List<ItemChange>> _changes = new(StringComparer.Ordinal);

    public ItemChange Begin(string key, Item? item)
    {
        _changes.TryAdd(key, [new ItemChange(null)]);
        _changes[key].Add(new ItemChange(item));
        return _changes[key][^1];
    }

    public void End(string key, ItemChange change, Outcome outcome)
    {
        if (outcome is Outcome.Conflict or Outcome.Failed)
        {
            _changes[key].Remove(change);
        }
        else if (outcome is Outcome.Done)
        {
            change.MayReturn = false;
            foreach (
                var earlier in _changes[key].Where(one => one != change && !one.MayReturn && one.Replaced > world.Now)
            )
            {
                earlier.Replaced = world.Now;
            }
        }
    }

    /// <summary>A read may store the key's state again, under a new ETag.</summary>
    public void ForgetETags(string key) => _changes[key].ForEach(static change => change.ETag = null);

    /// <summary>Checks that each result of a page was stored while the page was read.</summary>
    public void CheckPage(ModelQuery query, TimeSpan began, IEnumerable<RaftQueryResult<Item>> results)
    {
        foreach (var result in results)
        {
            var change = Possible($"{result.GrainId.Key}", began)
                .FirstOrDefault(one => one.Item?.Value == result.State.Value)
                ?? throw query.Broken($"returns {result.State.Value} of {result.GrainId}, which was not stored then");
            if (change.ETag is { } etag && etag != result.ETag)
            {
                throw query.Broken($"returns {result.GrainId} with the ETag {result.ETag} instead of {etag}");
            }
        }
    }

    /// <summary>Checks the order of all pages, and their completeness unless a recovery may lose writes.</summary>
    /// <param name="query">The query.</param>
    /// <param name="results">In ascending order. A result without its state may be of any version that was
    /// possible.</param>
    /// <param name="keepsWrites">False if a recovery may lose writes.</param>
    public void CheckAll(ModelQuery query, List<(GrainId GrainId, Item? State)> results, bool keepsWrites)
    {
        var last = new ModelEntry("", int.MinValue, "");
        foreach (var result in results)
        {
            var (key, since) = ($"{result.GrainId.Key}", keepsWrites ? query.Began : TimeSpan.Zero);
            var versions = result.State is null
                ? Possible(key, since).Select(static change => change.Item)
                : [result.State];
            var later = versions
                .SelectMany(item => query.EntriesOf(key, item))
                .Where(entry => entry.CompareTo(last) > 0)
                .ToList();
            last =
                later.Count > 0
                    ? later.Min()
                    : throw query.Broken(
                        $"returns {result.GrainId} after {last}: twice, out of order or without a match"
                    );
        }

        foreach (var key in _changes.Keys.Where(_ => keepsWrites))
        {
            var (least, found) = (Bounds(query, key).Least, results.Count(one => $"{one.GrainId.Key}" == key));
            if (found < least)
            {
                throw query.Broken($"returns {found} of the {least} unchanged entries of {key}");
            }
        }
    }

    public void CheckCount(ModelQuery query, long count)
    {
        var bounds = _changes.Keys.Select(key => Bounds(query, key)).ToList();
        var (least, most) = (bounds.Sum(static one => one.Least), bounds.Sum(static one => one.Most));
        if (count < least || count > most)
        {
            throw query.Broken($"counts {count} entries instead of {least} to {most}");
        }
    }

    private IEnumerable<ItemChange> Possible(string key, TimeSpan since) =>
        (_changes.GetValueOrDefault(key) ?? []).Where(change => change.Replaced >= since);

    private (int Least, int Most) Bounds(ModelQuery query, string key)
    {
        var versions = Possible(key, query.Began).Select(static change => change.Item).ToList();
        if (!query.SkipsFailed && versions.TrueForAll(query.Index.FailsOn))
        {
            throw query.Broken($"succeeds although the selector throws on {key}");
        }

        var entries = versions.SelectMany(item => query.EntriesOf(key, item)).CountBy(static entry => entry).ToList();
        return (entries.Count(entry => entry.Value == versions.Count), entries.Count);
    }
}
