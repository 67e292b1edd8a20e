using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft;

/// <summary>
/// The latest calls that have changed a state, each with its answer, so that a repeated call gets the same one. It
/// keeps and forgets calls as <see cref="RecentCalls"/> does.
/// </summary>
/// <typeparam name="TAnswer">The answers are stored with the state, so they should be small, and must not change
/// afterwards.</typeparam>
[GenerateSerializer, Alias("Orleans.Raft.RecentCalls`1")]
public sealed class RecentCalls<TAnswer>
{
    /// <inheritdoc cref="RecentCalls.Ids"/>
    [Id(0)]
    public List<Guid> Ids { get; init; } = [];

    /// <inheritdoc cref="RecentCalls.Forgotten"/>
    [Id(1)]
    public Guid Forgotten { get; set; }

    /// <summary>The answers, in the order of the ids.</summary>
    [Id(2)]
    public List<TAnswer> Answers { get; init; } = [];

    /// <summary>Finds the answer of an earlier attempt. Returns false if the call is new.</summary>
    /// <param name="id">The caller creates it once, and passes it with each attempt.</param>
    /// <param name="answer">What was given to <see cref="Add"/>.</param>
    /// <exception cref="ArgumentException">As for <see cref="RecentCalls.TryAdd"/>.</exception>
    /// <exception cref="OutcomeUnknownException">The id is so old that it may have been forgotten.</exception>
    public bool TryGetAnswer(Guid id, [MaybeNullWhen(false)] out TAnswer answer)
    {
        var place = Calls().PlaceOf(id);
        answer = place >= 0 ? Answers[place] : default;
        return place >= 0;
    }

    /// <summary>Remembers a new call with its answer. Call it before the write that stores the call's change.</summary>
    /// <param name="id">The id for which <see cref="TryGetAnswer"/> has returned false.</param>
    /// <param name="answer">The call's answer.</param>
    /// <param name="capacity">As for <see cref="RecentCalls.TryAdd"/>.</param>
    /// <exception cref="ArgumentException"><see cref="TryGetAnswer(Guid, out TAnswer)"/> would throw it, or
    /// return true.</exception>
    /// <exception cref="OutcomeUnknownException">The id is so old that it may have been forgotten.</exception>
    public void Add(Guid id, TAnswer answer, int capacity = 256)
    {
        var calls = Calls();
        var place = calls.PlaceOf(id);
        if (!calls.TryAdd(id, capacity))
        {
            throw new ArgumentException($"The call {id} has an answer already. Call TryGetAnswer first.", nameof(id));
        }

        Answers.Insert(~place, answer);
        Answers.RemoveRange(0, Answers.Count - Ids.Count);
        Forgotten = calls.Forgotten;
    }

    private RecentCalls Calls() => new() { Ids = Ids, Forgotten = Forgotten };
}
