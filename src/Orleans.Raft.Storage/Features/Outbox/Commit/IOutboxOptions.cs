namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// The members of <c>RaftGrainStorageOptions</c> that concern events. A service whose key is the storage's name.
/// </summary>
internal interface IOutboxOptions
{
    int MaxStateSize { get; }

    int MaxOutboxBytes { get; }

    string? ChangeFeedProvider { get; }

    Func<GrainId, string, StreamId?>? ChangeFeedStream { get; }
}
