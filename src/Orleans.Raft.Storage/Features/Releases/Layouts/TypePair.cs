namespace Orleans.Raft.Storage.Releases;

/// <summary>A type that has written values, with what becomes of them in the type that reads them.</summary>
/// <param name="written">The type that has written them.</param>
internal sealed class TypePair(TypeLayout written)
{
    public TypeLayout Written => written;

    /// <summary>The changes that concern a value as a whole.</summary>
    public List<Change> Changes { get; } = [];

    public List<MemberPair> Members { get; } = [];

    /// <summary>By their stored names.</summary>
    public Dictionary<string, TypePair> Subclasses { get; } = [];

    /// <summary>The pair for a value, which may be of a subclass.</summary>
    public TypePair For(StoredValue value)
    {
        var name = value.TypeName ?? value.Resolved.TypeName ?? value.ImpliedName;
        if (written.Discriminator is { } key)
        {
            name = value.Get(key).FirstOrDefault()?.Text;
        }

        if (name is null)
        {
            return this;
        }

        if (Subclasses.TryGetValue(name, out var subclass))
        {
            return subclass;
        }

        return Subclasses.GetValueOrDefault(TypeLayout.WithoutArguments(name), this);
    }

    /// <summary>The changes in its values, and in all that they can contain.</summary>
    public IEnumerable<Change> Reached()
    {
        var seen = new HashSet<TypePair>([this]);
        for (var open = new Queue<TypePair>(seen); open.TryDequeue(out var next); )
        {
            var inner = next.Members.Select(static one => one.Type).OfType<TypePair>().Concat(next.Subclasses.Values);
            inner.Where(seen.Add).ToList().ForEach(open.Enqueue);
        }

        return seen.SelectMany(static one =>
            one.Changes.Concat(one.Members.SelectMany(static member => member.Changes))
        );
    }
}

/// <summary>A member that has written values.</summary>
/// <param name="Written">The member.</param>
internal sealed record MemberPair(MemberLayout Written)
{
    public List<Change> Changes { get; } = [];

    /// <summary>Null if no member reads it.</summary>
    public TypePair? Type { get; set; }

    /// <summary>The loss of its values by the next write, if no member reads it.</summary>
    public Change? Drop { get; set; }
}
