namespace Orleans.Raft.Storage.Releases;

/// <summary>A kind of state that a grain class of this silo shows.</summary>
/// <param name="GrainType">The grain's type.</param>
/// <param name="StateName">The state's name.</param>
/// <param name="Stored">The class that the provider gets.</param>
internal sealed record DeclaredKind(GrainType GrainType, string StateName, Type Stored)
{
    public Type? GrainClass { get; init; }

    public KindName Name { get; } = new($"{GrainType}", StateName);

    /// <summary>The application's class: the state, or the view or the events of an event-sourced grain.</summary>
    public Type Class => StateVersions.ClassIn(Stored);

    /// <inheritdoc cref="ClassSample.Wrapper"/>
    public string Wrapper => Class != Stored ? Stored.Name.Split('`')[0] : "";

    /// <inheritdoc/>
    public override string ToString() =>
        $"{StateShapes.NameOf(Class)} (state '{StateName}' of the grain type '{GrainType}')";
}
