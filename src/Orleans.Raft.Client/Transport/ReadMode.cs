namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a read of the table asks for: the first byte of the request.</summary>
internal enum ReadMode : byte
{
    /// <summary>
    /// Everything that was acknowledged before. The address of a silo may follow that reads in order to write: the
    /// leader's voter answers it in turn with others.
    /// </summary>
    Linearizable = 0,

    /// <summary>
    /// What this voter has applied, without asking a majority; refused while it knows no leader, since then its table
    /// may be old.
    /// </summary>
    Local = 1,

    /// <summary>
    /// As <see cref="Local"/>, also from a voter that knows no leader: an old table is better than none where no voter
    /// has a fresh one.
    /// </summary>
    LocalAlone = 3,
}
