namespace Orleans.Raft;

/// <summary>How a provider writes large states. It reads all forms, whichever is chosen.</summary>
public enum RaftStatePacking
{
    /// <summary>States are sent and stored as they are serialized.</summary>
    None,

    /// <summary>States from 4 KiB on are compressed, if that saves a fifth.</summary>
    Compress,

    /// <summary>As <see cref="Compress"/>. Of states from 16 KiB on, most writes send and store only changes.</summary>
    Patch,
}
