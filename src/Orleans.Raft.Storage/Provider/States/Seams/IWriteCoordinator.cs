namespace Orleans.Raft.Storage.States;

/// <summary>Obtains from other groups what a write needs before its own group takes it.</summary>
internal interface IWriteCoordinator
{
    /// <summary>Whether the writes of a state pass through it.</summary>
    bool Covers(RaftStateId id);

    /// <summary>A record was read into a state object.</summary>
    void OnRead(RaftStateId id, object state, in GrainRecord? record);

    /// <summary>Sends a write, and sends it again if the group answers <see cref="GrainResult.Unreserved"/>.</summary>
    /// <param name="id">The state.</param>
    /// <param name="state">Its object.</param>
    /// <param name="command">The write, with its annotation.</param>
    /// <param name="send">Proposes the write.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">The write was not applied.</exception>
    Task<GrainAnswer> SendAsync(
        RaftStateId id,
        object state,
        GrainCommand command,
        Func<GrainCommand, Task<GrainAnswer>> send,
        CancellationToken cancellationToken
    );
}
