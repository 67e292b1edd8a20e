namespace Orleans.Raft.Storage.Indexes;

/// <summary>The states that a declaration covers: those of one name, in the grains of one class or type.</summary>
/// <param name="GrainClass">The class, or its interface. Null if the declaration names the grain type itself.</param>
/// <param name="GrainType">The default value if the declaration names a class, whose type only a silo knows.</param>
/// <param name="StateName">The name of the state.</param>
/// <param name="StateType">What the selectors take.</param>
internal sealed record IndexedState(Type? GrainClass, GrainType GrainType, string StateName, Type StateType)
{
    public override string ToString() => $"state '{StateName}' of {GrainClass?.Name ?? GrainType.ToString()}";
}
