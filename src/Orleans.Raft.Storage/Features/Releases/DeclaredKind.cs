using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The serializer of a kind that no provider writes.</summary>
internal sealed record KindSerializer(SerializerId Id, Contract Contract);

/// <summary>A kind of state that a grain class of this silo shows.</summary>
/// <param name="GrainType">The grain's type.</param>
/// <param name="StateName">The state's name; for one of the <see cref="OpenedKinds"/>, a mark and its class.</param>
/// <param name="Stored">The class that the provider gets.</param>
internal sealed record DeclaredKind(GrainType GrainType, string StateName, Type Stored)
{
    public Type? GrainClass { get; init; }

    public KindName Name { get; } = new($"{GrainType}", StateName);

    /// <summary>Null unless it is one of the <see cref="UnlistedKinds"/>.</summary>
    public KindSerializer? Serializer { get; init; }

    public bool IsOpened => OpenedKinds.Includes(Name);

    /// <summary>The application's class: the state, or the view or the events of an event-sourced grain.</summary>
    public Type Class => StateVersions.ClassIn(Stored);

    /// <inheritdoc cref="ClassSample.Wrapper"/>
    public string Wrapper => Class != Stored ? Stored.Name.Split('`')[0] : "";

    /// <inheritdoc/>
    public override string ToString() =>
        Name.GrainType switch
        {
            UnlistedKinds.Events => $"{StateShapes.NameOf(Class)} (in events of streams)",
            UnlistedKinds.Journals => $"{StateShapes.NameOf(Class)} (in durable collections)",
            _ when IsOpened => $"{StateShapes.NameOf(Class)} (in states of the grain type '{GrainType}')",
            _ => $"{StateShapes.NameOf(Class)} (state '{StateName}' of the grain type '{GrainType}')",
        };
}
