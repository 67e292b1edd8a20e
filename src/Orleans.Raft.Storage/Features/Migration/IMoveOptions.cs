namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// The members of <c>RaftGrainStorageOptions</c> that concern moves. A service whose key is the storage's name.
/// </summary>
internal interface IMoveOptions
{
    RaftMove? Move { get; }

    bool DeleteStateOnClear { get; }

    int MaxStateSize { get; }

    ISet<string> TransientMembers { get; }
}
