namespace Orleans.Raft.ClusterSimulation;

/// <summary>A write of a member's names. A clear has none.</summary>
internal sealed record NameWrite(int Number, string Key, string[] Names, TimeSpan Began)
{
    public Outcome Outcome { get; private set; } = Outcome.Unknown;

    public bool IsDuplicate { get; private set; }

    public TimeSpan Ended { get; private set; } = TimeSpan.MaxValue;

    public bool MayBeApplied => Outcome is Outcome.Done or Outcome.Unknown;

    public void End(Outcome outcome, bool isDuplicate, TimeSpan now) =>
        (Outcome, IsDuplicate, Ended) = (outcome, isDuplicate, now);

    public override string ToString() =>
        $"write {Number} of {Key} with [{string.Join(' ', Names)}] from {Began} to {Ended}: {Outcome}";
}

/// <summary>
/// Judges the writes to a unique index. A member <b>certainly</b> has a name from an acknowledged write until a write
/// without it may have been applied. It <b>may</b> have one from when a write begins until a later one is acknowledged.
/// </summary>
internal sealed class UniqueModel
{
    private readonly List<NameWrite> _writes = [];
    private readonly HashSet<int> _seen = [];
    private readonly List<(string Name, string[] Found, TimeSpan Began, TimeSpan Ended)> _lookups = [];

    public NameWrite Begin(int number, string key, string[] names, TimeSpan now)
    {
        _writes.Add(new(number, key, names, now));
        return _writes[^1];
    }

    public void OnRead(int? write) => _seen.UnionWith(write is { } number ? [number] : []);

    public void OnLookup(string name, string[] found, TimeSpan began, TimeSpan ended) =>
        _lookups.Add((name, found, began, ended));

    public void Check()
    {
        var applied = _writes.Where(static one => one.MayBeApplied).ToLookup(static one => one.Key);
        var certain = (
            from write in _writes
            where write.Outcome is Outcome.Done
            from name in write.Names
            let end = applied[write.Key]
                .Where(other => !other.Names.Contains(name) && other.Ended >= write.Began)
                .Min(static other => (TimeSpan?)other.Began)
            where !(end <= write.Ended)
            select (Name: name, Write: write, Until: end ?? TimeSpan.MaxValue)
        ).ToLookup(static one => one.Name);

        // A write of another member that is acknowledged has had the name at some moment of its call.
        foreach (var write in _writes.Where(static one => one.Outcome is Outcome.Done))
        {
            foreach (var (name, owner, until) in write.Names.SelectMany(name => certain[name]))
            {
                Require(
                    owner.Key == write.Key || owner.Ended >= write.Began || until <= write.Ended,
                    $"{name} was given to {write} after {owner}"
                );
            }
        }

        var possible = (
            from write in _writes
            where write.MayBeApplied
            let end = applied[write.Key]
                .Where(later => later.Outcome is Outcome.Done && later.Began > write.Ended)
                .Min(static later => (TimeSpan?)later.Ended)
            from name in write.Names
            select (Name: name, Write: write, Until: end ?? TimeSpan.MaxValue)
        ).ToLookup(static one => one.Name);
        foreach (var write in _writes.Where(static one => !one.MayBeApplied))
        {
            Require(!_seen.Contains(write.Number), $"{write} was read");
            Require(
                !write.IsDuplicate
                    || write
                        .Names.SelectMany(name => possible[name])
                        .Any(one =>
                            one.Write.Key != write.Key && one.Write.Began <= write.Ended && one.Until >= write.Began
                        ),
                $"{write} was refused a name that was free"
            );
        }

        foreach (var (name, found, began, ended) in _lookups)
        {
            foreach (var (_, owner, _) in certain[name].Where(one => one.Write.Ended < began && one.Until > ended))
            {
                Require(
                    found.SequenceEqual([owner.Key]),
                    $"a query at {began} finds [{string.Join(' ', found)}] after {owner}"
                );
            }
        }
    }

    private static void Require(bool holds, string violation)
    {
        if (!holds)
        {
            throw new ViolationException(violation);
        }
    }
}
