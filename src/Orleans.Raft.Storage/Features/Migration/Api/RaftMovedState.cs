namespace Orleans.Raft;

/// <summary>The states of one name in the grains of one type.</summary>
public sealed class RaftMovedState
{
    internal RaftMovedState(GrainType grainType, string stateName, Type stateClass, Type? grainClass)
    {
        GrainType = grainType;
        StateName = stateName;
        StateClass = stateClass;
        GrainClass = grainClass;
    }

    /// <summary>The grain type.</summary>
    public GrainType GrainType { get; }

    /// <summary>The name under which Orleans passes the state to a grain storage.</summary>
    public string StateName { get; }

    /// <summary>The class in which the state is stored. Transactions and event sourcing wrap the application's.</summary>
    public Type StateClass { get; }

    /// <summary>The grain's class; null if this silo has none for the grain type.</summary>
    public Type? GrainClass { get; }
}
