namespace Orleans.Raft;

/// <summary>How a provider writes large states. It reads all forms, whichever is chosen.</summary>
public enum RaftStatePacking
{
    /// <summary>States are sent and stored as they are serialized.</summary>
    None,

    /// <summary>States from 4 KiB on are compressed, if that saves a fifth.</summary>
    Compress,
}
