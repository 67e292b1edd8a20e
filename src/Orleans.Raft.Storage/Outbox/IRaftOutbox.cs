using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>
/// Publishes stream events in one step with a grain's state. An added event is stored by the state's next write or
/// clear, in the same Raft command. It enters its stream exactly once if that operation is applied, and otherwise not
/// at all. A grain gets its outbox through a constructor parameter with <see cref="RaftOutboxAttribute"/>.
/// </summary>
/// <remarks>
/// Added events behave like changes to the state in memory. After a write that fails or has an unknown outcome they remain,
/// and the next write stores those that are not stored yet. <c>ReadStateAsync</c> and deactivation discard them. Like the
/// state, the outbox must be used only on the grain's own scheduler.
/// </remarks>
/// <example>
/// With the constructor parameters <c>[PersistentState("order", "raft")] IPersistentState&lt;Order&gt; order</c> and
/// <c>[RaftOutbox("order", "raft")] IRaftOutbox outbox</c>:
/// <code>
/// outbox.Add(stream, new OrderPlaced(id));
/// order.State.IsPlaced = true;
/// await order.WriteStateAsync();
/// </code>
/// </example>
public interface IRaftOutbox
{
    /// <summary>The number of added events that are not known to be stored.</summary>
    int Count { get; }

    /// <summary>Serializes an event with the current request context, and keeps it for the state's next write or clear.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="stream">A stream of a provider that <c>AddRaftStreams</c> has added.</param>
    /// <param name="item">The event.</param>
    /// <exception cref="RaftException">The stream is not a Raft stream, the event exceeds
    /// <c>RaftStreamOptions.MaxEventSize</c>, or the added events together exceed
    /// <c>RaftGrainStorageOptions.MaxStateSize</c>. The event was not added.</exception>
    /// <exception cref="InvalidOperationException">The grain has not loaded a state with the outbox's name.</exception>
    void Add<T>(IAsyncStream<T> stream, T item);

    /// <summary>
    /// Discards the added events, for a grain that undoes its changes in memory. It can't withdraw events of a write
    /// that is under way or has an unknown outcome; read the state after such a write instead.
    /// </summary>
    void Discard();
}
