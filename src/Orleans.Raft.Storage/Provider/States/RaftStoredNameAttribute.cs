namespace Orleans.Raft;

/// <summary>
/// Keeps the stored state of an event-sourced grain when its class gets another name or namespace. Orleans names that
/// state after the class. Keep the grain's type too, with <see cref="GrainTypeAttribute"/>.
/// </summary>
/// <param name="name">The full name that the class had when its first state was stored, such as
/// <c>Shop.CartGrain</c>.</param>
[AttributeUsage(AttributeTargets.Class, Inherited = false)]
public sealed class RaftStoredNameAttribute(string name) : Attribute
{
    /// <summary>The name under which the state is stored.</summary>
    public string Name => name;
}
