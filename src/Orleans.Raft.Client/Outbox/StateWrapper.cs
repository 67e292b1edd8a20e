namespace Orleans.Raft;

/// <summary>
/// Says that Orleans stores a state inside a class of its own. The stored bytes do not name that class, so a serializer
/// that reads them as the grain's class can return wrong values without an error.
/// </summary>
/// <param name="State">The name of the class that the grain declares.</param>
/// <param name="Event">The name of the class of its events; null for a transactional state.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.StateWrapper")]
internal sealed record StateWrapper([property: Id(0)] string State, [property: Id(1)] string? Event)
{
    /// <summary>Refuses the grain's own class. Any other may fit, such as a tree of JSON.</summary>
    /// <exception cref="InvalidOperationException">It is that class.</exception>
    public void RequireReadableAs(Type asked, GrainId grain, string stateName)
    {
        if (asked.Name == State)
        {
            throw new InvalidOperationException(
                $"The state '{stateName}' of grain {grain} is not stored as a {State}, because it is "
                    + (
                        Event is null
                            ? $"transactional. Use the type TransactionalStateRecord<{State}>, and its CommittedState."
                            : $"event-sourced. Use the type GrainStateWithMetaData<{State}> if its log-consistency provider "
                                + $"is StateStorage, or LogStateWithMetaData<{Event}> if that is LogStorage."
                    )
            );
        }
    }
}
