namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a read of the table asks for: the first byte of the request.</summary>
internal enum ReadMode : byte
{
    /// <summary>
    /// Everything that was acknowledged before the read. A silo that reads in order to write appends its address; the
    /// leader then answers when it is that silo's turn.
    /// </summary>
    Linearizable = 0,

    /// <summary>
    /// What this voter has applied, without asking a majority. Refused while the voter knows no leader or lags, since
    /// its table may then be old.
    /// </summary>
    Local = 1,

    /// <summary>
    /// As <see cref="Local"/>, also from a voter that knows no leader: an old table is better than none where no voter
    /// has a fresh one.
    /// </summary>
    LocalAlone = 3,

    /// <summary>Instead of the table, the eligible silos without a vote, as the leader knows them.</summary>
    Spares = 30,
}
