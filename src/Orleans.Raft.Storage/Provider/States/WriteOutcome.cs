using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>Reads the error of a write or clear.</summary>
internal static class WriteOutcome
{
    /// <summary>Whether it was refused for a reason that passes by itself.</summary>
    public static bool IsPassing(Exception failure) => failure is RaftBusyException or RaftUnavailableException;

    /// <summary>Whether it may have been applied.</summary>
    /// <param name="failure">Its error.</param>
    /// <param name="hasWidenedETag">Whether it has changed the ETag, as a Raft provider does for each write in doubt;
    /// null if another storage may have served it.</param>
    public static bool IsUnknown(Exception failure, bool? hasWidenedETag) =>
        failure is OutcomeUnknownException
        || (
            failure is not (RaftException or InconsistentStateException or SerializerException)
            && (hasWidenedETag ?? true)
        );
}
