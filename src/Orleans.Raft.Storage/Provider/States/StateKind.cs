namespace Orleans.Raft.Storage.States;

/// <summary>Which part of Orleans keeps a state. Only a persistent state is stored as it is, and when its grain says so.</summary>
internal enum StateKind
{
    Persistent,
    Transactional,
    EventSourced,

    /// <summary>A durable collection or value. It is in its grain's journal, and in no grain storage.</summary>
    Durable,
}

internal static class StateKinds
{
    /// <summary>The words that follow "the state is".</summary>
    public static string Describe(this StateKind kind) =>
        kind switch
        {
            StateKind.Persistent => "persistent",
            StateKind.Transactional => "transactional",
            StateKind.EventSourced => "event-sourced",
            StateKind.Durable => "in a journal",
        };
}
