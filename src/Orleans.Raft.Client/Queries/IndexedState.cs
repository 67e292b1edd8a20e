using System.Reflection;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>The states that a declaration covers: those of one name, in the grains of one class or type.</summary>
/// <param name="GrainClass">The class, or its interface. Null if the declaration names the grain type itself.</param>
/// <param name="GrainType">The default value if the declaration names a class, whose type only a silo knows.</param>
/// <param name="StateName">The name of the state.</param>
/// <param name="StateType">What the selectors take.</param>
internal sealed record IndexedState(Type? GrainClass, GrainType GrainType, string StateName, Type StateType)
{
    /// <summary>
    /// The state's class, as two processes must agree on it. As in Orleans, a class that is renamed keeps its former
    /// name as its alias.
    /// </summary>
    public string ClassSignature => $"{NameOf(StateType)} v{StateVersions.Of(StateType)}";

    /// <summary>The text by which a client names these states to a silo.</summary>
    public string Signature =>
        $"'{StateName}' of {(GrainClass is null ? GrainType.ToString() : NameOf(GrainClass))} as {ClassSignature}";

    public override string ToString() => $"state '{StateName}' of {GrainClass?.Name ?? GrainType.ToString()}";

    private static string NameOf(Type type) =>
        type.GetCustomAttributes<AliasAttribute>(inherit: false).FirstOrDefault()?.Alias ?? type.ToString();
}
