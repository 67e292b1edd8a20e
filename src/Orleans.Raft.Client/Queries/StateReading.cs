namespace Orleans.Raft.Storage.Indexes;

/// <summary>Deserializes a state for a reader, with an error that says which state it was.</summary>
internal static class StateReading
{
    /// <exception cref="RaftException">The state cannot be read as that type.</exception>
    public static TState? Read<TState>(RaftStateRecord record)
    {
        try
        {
            return record.GetState<TState>();
        }
        catch (Exception exception)
        {
            // Serializers and the state's own constructors and properties may throw anything.
            throw Failed<TState>(new(record.GrainId, record.StateName), exception);
        }
    }

    public static RaftException Failed<TState>(RaftStateId state, Exception cause) =>
        new(
            $"State {state} cannot be read as {typeof(TState).Name}: {cause.Message.TrimEnd('.')}. Correct the class, "
                + "or write or clear the state. A query can also use SkipFailedStates.",
            cause
        );
}
