namespace Orleans.Raft.Storage.States;

/// <summary>Chooses the form in which a write's payload is sent. A record tells its own form, so any silo can read it.</summary>
internal interface IPayloadEncoder
{
    /// <summary>Whether a write may take another form. Others are sent as they are.</summary>
    bool Suits(in GrainCommand plain);

    /// <summary>Sends a write, and sends it again in another form if the group can't apply the first.</summary>
    /// <param name="id">The state.</param>
    /// <param name="plain">The write, with the payload as it was serialized.</param>
    /// <param name="mustStayPlain">Whether no other form is allowed.</param>
    /// <param name="send">Proposes one form of the write. It is told how many bytes stay in memory beside that form.</param>
    Task<GrainAnswer> SendAsync(
        RaftStateId id,
        GrainCommand plain,
        bool mustStayPlain,
        Func<GrainCommand, long, Task<GrainAnswer>> send
    );

    /// <summary>A grain reads a record. Call it before the serializer gets the bytes, which it may keep and change.</summary>
    void OnRead(RaftStateId id, in GrainRecord record, in UnpackedState plain);
}
