using System.Reflection;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Keeps the code of killed processes from running on the finalizer's thread.</summary>
/// <remarks>
/// A <see cref="PeriodicTimer"/> that is collected ends its wait, and so continues its caller on another thread, at a time
/// that no seed determines. A real timer is not collected while it is awaited, but nothing refers to one of a killed process
/// or of a finished run. So the run keeps those timers, and cancels their finalizers at its end.
/// </remarks>
internal sealed class PeriodicWaits
{
    // The state that a PeriodicTimer gives to its ITimer refers to it while it is awaited.
    private static readonly FieldInfo Owner = typeof(PeriodicTimer)
        .GetNestedType("State", BindingFlags.NonPublic)
        ?.GetField("_owner", BindingFlags.NonPublic | BindingFlags.Instance)
        ?? throw new NotSupportedException("This version of .NET has another PeriodicTimer.");

    private readonly HashSet<object> _states = new(ReferenceEqualityComparer.Instance);

    /// <summary>Takes the state of any new timer, and returns what its disposal must do, if anything.</summary>
    public Action? Add(object? state) =>
        state?.GetType() == Owner.DeclaringType && _states.Add(state!) ? () => _states.Remove(state!) : null;

    /// <summary>The run has ended.</summary>
    public void Abandon()
    {
        foreach (var timer in _states.Select(Owner.GetValue).OfType<PeriodicTimer>())
        {
            GC.SuppressFinalize(timer);
        }
    }
}
