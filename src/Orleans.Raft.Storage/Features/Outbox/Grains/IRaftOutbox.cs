using Orleans.Streams;

namespace Orleans.Raft;

/// <summary>
/// Publishes stream events in one step with a grain's state. The events are stored in the same Raft command as the
/// state. Each enters its stream exactly once if that command is applied, and otherwise not at all. A grain gets its
/// outbox through a constructor parameter with <see cref="RaftOutboxAttribute"/>.
/// </summary>
/// <remarks>
/// Change the state, and then call <c>WriteAsync</c> with the events of that change, without an <c>await</c> between
/// the two. If it fails, the change and its events are given up together: the state is read again before the grain's
/// next call, and can't be written until it has been read. This also holds in reentrant grains. Like the state, the
/// outbox must be used only on the grain's own scheduler.
/// <para>
/// The events of a transactional state belong to the current transaction, and are published if that commits. Those of
/// an event-sourced state belong to the event that the grain has just raised, and are published if that is stored.
/// </para>
/// </remarks>
/// <example>
/// With the constructor parameters <c>[PersistentState("order")] IPersistentState&lt;Order&gt; order</c> and
/// <c>[RaftOutbox("order")] IRaftOutbox outbox</c>:
/// <code>
/// order.State.IsPlaced = true;
/// await outbox.WriteAsync(stream, new OrderPlaced(id));
/// </code>
/// </example>
public interface IRaftOutbox
{
    /// <summary>The number of events that the outbox has got and that are not known to be stored.</summary>
    int Count { get; }

    /// <summary>
    /// Writes the state together with events, which are serialized at once with the current request context. The task
    /// succeeds only if they are stored. Concurrent calls may share one write.
    /// </summary>
    /// <param name="events">The events in their order; may be empty.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <exception cref="RaftException">Neither the state nor the events were stored, and they never will be. For
    /// example, the outbox is full, a stream is not a Raft stream, or state and events exceed
    /// <c>RaftGrainStorageOptions.MaxStateSize</c>.</exception>
    /// <exception cref="OutcomeUnknownException">Both were stored, or neither. The state as it is read next tells
    /// which.</exception>
    /// <exception cref="Orleans.Storage.InconsistentStateException">Nothing was stored, because another activation has
    /// changed the state, or because this call has not read the state since its last failure.</exception>
    /// <exception cref="InvalidOperationException">The grain has not loaded a state with the outbox's name.</exception>
    Task WriteAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default);

    /// <summary>Writes the state together with one event.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="stream">A stream of a provider that <c>AddRaftStreams</c> has added.</param>
    /// <param name="item">The event.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <inheritdoc cref="WriteAsync(IEnumerable{RaftOutboxEvent}, CancellationToken)" path="/exception"/>
    Task WriteAsync<T>(IAsyncStream<T> stream, T item, CancellationToken cancellationToken = default) =>
        WriteAsync([RaftOutboxEvent.Create(stream, item)], cancellationToken);

    /// <summary>
    /// Clears the state together with events. The state in memory is replaced by a new one at once, so calls that
    /// interleave with this one see the cleared state. The task succeeds only if the events are stored.
    /// </summary>
    /// <param name="events">The events in their order; may be empty.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <inheritdoc cref="WriteAsync(IEnumerable{RaftOutboxEvent}, CancellationToken)" path="/exception"/>
    Task ClearAsync(IEnumerable<RaftOutboxEvent> events, CancellationToken cancellationToken = default);

    /// <summary>Clears the state together with one event.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="stream">A stream of a provider that <c>AddRaftStreams</c> has added.</param>
    /// <param name="item">The event.</param>
    /// <param name="cancellationToken">Ends the wait. The outcome is then unknown.</param>
    /// <inheritdoc cref="WriteAsync(IEnumerable{RaftOutboxEvent}, CancellationToken)" path="/exception"/>
    Task ClearAsync<T>(IAsyncStream<T> stream, T item, CancellationToken cancellationToken = default) =>
        ClearAsync([RaftOutboxEvent.Create(stream, item)], cancellationToken);

    /// <summary>
    /// Serializes an event with the current request context, and keeps it for the state's next write or clear.
    /// </summary>
    /// <remarks>
    /// This is for grains whose calls don't interleave. After a failed write the event remains, like the changes in
    /// memory, and goes with the next write. After a failed clear it goes only with a repetition of that clear.
    /// <c>ReadStateAsync</c> and deactivation discard it.
    /// </remarks>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="stream">A stream of a provider that <c>AddRaftStreams</c> has added.</param>
    /// <param name="item">The event.</param>
    /// <exception cref="RaftException">The stream is not a Raft stream, the event exceeds
    /// <c>RaftStreamOptions.MaxEventSize</c>, or the added events together exceed
    /// <c>RaftGrainStorageOptions.MaxStateSize</c>. The event was not added.</exception>
    /// <exception cref="InvalidOperationException">The grain has not loaded a state with the outbox's name.</exception>
    void Add<T>(IAsyncStream<T> stream, T item);

    /// <summary>
    /// Discards the added events, for a grain that undoes its changes in memory. In a grain that interleaves, the
    /// events of other calls remain. If the events may be stored already, the state is read again before the grain's
    /// next call, and can't be written until it has been read.
    /// </summary>
    void Discard();
}
