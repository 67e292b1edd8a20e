namespace Orleans.Raft.Replication;

/// <summary>What a request asks of a group, for the decision whether it is admitted.</summary>
internal enum RequestKind
{
    Read,
    Write,

    /// <summary>A read that is of no use if the write after it is rejected.</summary>
    ReadBeforeWrite,
}
