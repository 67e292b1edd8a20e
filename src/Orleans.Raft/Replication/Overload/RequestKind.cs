namespace Orleans.Raft.Replication;

/// <summary>What a request asks of a group, for the decision whether it is admitted.</summary>
internal enum RequestKind
{
    Read,
    Write,

    /// <summary>A read that will likely be followed by a write.</summary>
    ReadBeforeWrite,
}
