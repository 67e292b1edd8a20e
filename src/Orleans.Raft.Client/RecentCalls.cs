namespace Orleans.Raft;

/// <summary>
/// The ids of the latest calls that have changed a state. As a member of that state it is stored with each change, so a
/// grain can recognize a repeated call. It works with the binary serializer and with JSON.
/// </summary>
/// <remarks>
/// Ids come from <see cref="Guid.CreateVersion7()"/>, and so are ordered by time. The oldest one is forgotten first, and
/// no id that is as old is accepted afterwards. So a call never counts twice, however late it is repeated.
/// </remarks>
[GenerateSerializer, Alias("Orleans.Raft.RecentCalls")]
public sealed class RecentCalls
{
    /// <summary>The ids that are remembered, the oldest first.</summary>
    [Id(0)]
    public List<Guid> Ids { get; init; } = [];

    /// <summary>The newest id that was forgotten; empty if none was.</summary>
    [Id(1)]
    public Guid Forgotten { get; set; }

    /// <summary>Remembers a call. Returns false if it is a repetition, whose change the state has already.</summary>
    /// <param name="id">The caller creates it once, and passes it with each attempt.</param>
    /// <param name="capacity">How many ids to keep, at least 1; each takes about 20 bytes. It should exceed the calls that
    /// the grain gets while a caller retries, plus those within the difference between the callers' clocks.</param>
    /// <exception cref="ArgumentException">The id is not of version 7.</exception>
    /// <exception cref="OutcomeUnknownException">The id is so old that it may have been forgotten.</exception>
    public bool TryAdd(Guid id, int capacity = 256)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(capacity, 1);
        if (id.Version != 7)
        {
            throw new ArgumentException($"{id} has no time. Create ids with Guid.CreateVersion7().", nameof(id));
        }

        if (id <= Forgotten)
        {
            throw new OutcomeUnknownException(
                $"The call {id} is older than the {Ids.Count} that the state remembers, so an earlier attempt may have "
                    + "been applied. This one was not. Raise the capacity in RecentCalls.TryAdd, or check the caller's clock."
            );
        }

        var place = Ids.BinarySearch(id);
        if (place >= 0)
        {
            return false;
        }

        Ids.Insert(~place, id);
        if (Ids.Count - capacity is > 0 and var excess)
        {
            Forgotten = Ids[excess - 1];
            Ids.RemoveRange(0, excess);
        }

        return true;
    }
}
