namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Carries the members that only a later release has from a stored state into the one that replaces it.
/// </summary>
/// <remarks>
/// Orleans' serializers skip what a class does not know, so the grain's object has no trace of such a member. Its value
/// is therefore copied from the stored payload into the new one. A member of the state's own class always belongs
/// there. One of a nested object does only if that object is still the same, and the only sign of that is its unchanged
/// content. So the values of a nested object that was changed, replaced or removed are lost, and the caller must refuse
/// that write.
/// </remarks>
internal sealed class ForeignMembers
{
    private readonly Dictionary<StoredValue, Change> _values = [];
    private readonly HashSet<StoredValue> _holders = [];
    private readonly HashSet<StoredValue> _placed = [];
    private readonly HashSet<(StoredValue Owner, string Key)> _added = [];
    private readonly HashSet<Change> _lost = [];
    private readonly StoredValue _stored;

    /// <summary>Finds them in a stored state.</summary>
    /// <param name="stored">The state.</param>
    /// <param name="later">The later layouts that may have written it, each with the members that count.</param>
    public ForeignMembers(
        StoredValue stored,
        IEnumerable<(LayoutComparison Comparison, Func<Change, bool> Counts)> later
    )
    {
        _stored = stored;
        var dropped = new List<(StoredValue Value, Change Drop, LayoutComparison Comparison)>();
        foreach (var (comparison, counts) in later)
        {
            PayloadCheck.Walk(comparison, stored, (member, value) =>
            {
                value.IsForeign = true;
                if (counts(member.Drop!))
                {
                    dropped.Add((value, member.Drop!, comparison));
                }
            });
        }

        // A content is computed once, so only when all foreign values are known.
        foreach (var (value, drop, comparison) in dropped.Where(static one => one.Drop.Concerns(one.Value)))
        {
            if (!_values.ContainsKey(value))
            {
                Comparison = comparison;
            }

            _values[value] = drop;
        }

        foreach (
            var value in stored
                .All()
                .Reverse()
                .Where(one => one.Parts?.Exists(part => _values.ContainsKey(part) || _holders.Contains(part)) is true)
        )
        {
            _holders.Add(value);
        }
    }

    /// <summary>The comparison with the layout that knows them; null if none has a value.</summary>
    public LayoutComparison? Comparison { get; }

    public IEnumerable<Change> All => _values.Values.Distinct();

    /// <summary>Adds them to a new payload. Returns those that have no place there.</summary>
    public IReadOnlyCollection<Change> CopyTo(StoredValue next)
    {
        var from = StatesIn(_stored, Comparison!.Root).ToList();
        var to = StatesIn(next, Comparison.Root).ToList();

        // A transaction's record has several versions of the state, and any of them may become the committed one.
        if (to is [] || from.DistinctBy(one => SignatureOf(one.Value)).Count() != 1)
        {
            return [.. All];
        }

        to.ForEach(one => Copy(from[0].Value, one.Value, from[0].Pair, isSame: true));
        _lost.UnionWith(
            from[0]
                .Value.All()
                .Where(one => _values.ContainsKey(one) && !_placed.Contains(one))
                .Select(one => _values[one])
        );
        return _lost;
    }

    private string SignatureOf(StoredValue state) =>
        string.Join(' ', state.All().Where(_values.ContainsKey).Select(static one => $"{one.Key}={one.Content}"));

    // The events of a log are elements of a list, like any others.
    private IEnumerable<(StoredValue Value, TypePair Pair)> StatesIn(StoredValue value, TypePair pair)
    {
        if (value.IsNull)
        {
            return [];
        }

        var written = Comparison!.Written;
        var isState = ReferenceEquals(pair.Written, written.TypeOf(written.Class));
        if (isState || written.Wrapper is "" or "LogStateWithMetaData")
        {
            return [(value.Resolved, pair)];
        }

        return pair
            .Members.Where(static one => one.Type is not null)
            .SelectMany(member => value.Get(member.Written.Key).SelectMany(part => StatesIn(part, member.Type!)));
    }

    private void Copy(StoredValue from, StoredValue to, TypePair pair, bool isSame)
    {
        if (to.Resolved.Parts is not { } parts || pair.For(from) != pair.For(to))
        {
            Lose(from);
            return;
        }

        foreach (var value in from.Parts!.Where(_values.ContainsKey))
        {
            // A copy of an object that other members refer to would be another object.
            var own = value.All().ToHashSet();
            var isWhole = own.All(one =>
                one.Target is not { Parts: [_, ..] } target || own.Contains(target) || target.IsForeign
            );
            var rival = to.Get(value.Key).FirstOrDefault();
            if ((isSame || from.Content == to.Content) && isWhole && (rival is null || rival.Content == value.Content))
            {
                if (rival is null && _added.Add((to.Resolved, value.Key)))
                {
                    parts.Add(value);
                }

                _placed.Add(value);
            }
            else
            {
                _lost.Add(_values[value]);
            }
        }

        // No layout says which parts of a collection in a member of the type object are keys, so it must be unchanged.
        if (pair.For(from).Written.Form is TypeLayout.Any && from.Content == to.Content)
        {
            foreach (var (one, other) in from.Parts!.Count == parts.Count ? from.Parts.Zip(parts) : [])
            {
                if (_holders.Contains(one))
                {
                    Copy(one, other, pair.For(from), isSame: false);
                }
            }
        }

        foreach (var member in pair.For(from).Members.Where(static one => one.Type is not null))
        {
            var key = member.Written.Key;
            var had = Labelled(from, key);
            var has = Labelled(to, key);
            foreach (var same in had.Where(one => one.Any(_holders.Contains)))
            {
                if (same.Count() != has[same.Key].Count())
                {
                    same.ToList().ForEach(Lose);
                    continue;
                }

                foreach (var (one, other) in same.Zip(has[same.Key]).Where(one => _holders.Contains(one.First)))
                {
                    Copy(one, other, member.Type!, isSame: false);
                }
            }
        }
    }

    // An element is recognized by its content, and a dictionary's value by its key.
    private static ILookup<string, StoredValue> Labelled(StoredValue owner, string key)
    {
        if (key.EndsWith(StoredValue.Values, StringComparison.Ordinal))
        {
            var keys = owner.Get(key.Replace(StoredValue.Values, StoredValue.Keys, StringComparison.Ordinal));
            return keys.Zip(owner.Get(key)).ToLookup(static one => one.First.Content, static one => one.Second);
        }

        var isElement = key.EndsWith(']') || key.EndsWith('}');
        return owner.Get(key).ToLookup(one => isElement ? one.Content : "");
    }

    private void Lose(StoredValue holder) =>
        _lost.UnionWith(holder.All().Where(_values.ContainsKey).Select(one => _values[one]));
}
