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

    /// <inheritdoc cref="RecentCalls.Keys"/>
    [Id(3)]
    public byte[]? Keys { get; set; }

    /// <summary>The answers of the calls with keys, in the order of their arrival.</summary>
    [Id(4)]
    public List<TAnswer> KeyAnswers { get; init; } = [];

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
    /// <param name="id">The id for which <see cref="TryGetAnswer(Guid, out TAnswer)"/> has returned false.</param>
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

    /// <summary>
    /// Finds the answer of an earlier attempt with a key that the caller has chosen. Returns false if the call is new,
    /// and there is room for its key.
    /// </summary>
    /// <param name="key">As for <see cref="RecentCalls.TryAddKey"/>.</param>
    /// <param name="answer">What was given to <see cref="AddKey"/>.</param>
    /// <param name="capacity">How many keys may be remembered at a time, at least 1.</param>
    /// <param name="time">The clock; by default that of the machine.</param>
    /// <exception cref="RaftBusyException">The key is new, and the capacity is used up.</exception>
    public bool TryGetAnswer(
        string key,
        [MaybeNullWhen(false)] out TAnswer answer,
        int capacity = KeyBlock.DefaultCapacity,
        TimeProvider? time = null
    )
    {
        var keys = new KeyBlock(Keys, time);
        var position = keys.Find(key);
        if (position >= 0)
        {
            answer = KeyAnswers[position];
            return true;
        }

        keys.EnsureRoom(capacity);
        answer = default;
        return false;
    }

    /// <summary>Remembers a new key with its answer. Call it before the write that stores the call's change.</summary>
    /// <param name="key">The key for which <c>TryGetAnswer</c> has returned false.</param>
    /// <param name="answer">The call's answer.</param>
    /// <param name="keepFor">How long both are remembered; more than zero.</param>
    /// <param name="time">The clock; by default that of the machine.</param>
    /// <exception cref="ArgumentException">The key is remembered already.</exception>
    public void AddKey(string key, TAnswer answer, TimeSpan keepFor, TimeProvider? time = null)
    {
        var keys = new KeyBlock(Keys, time);
        if (keys.Find(key) >= 0)
        {
            throw new ArgumentException("The key has an answer already. Call TryGetAnswer first.", nameof(key));
        }

        Keys = keys.With(key, keepFor, KeyAnswers);
        KeyAnswers.Add(answer);
    }

    private RecentCalls Calls() => new() { Ids = Ids, Forgotten = Forgotten };
}
