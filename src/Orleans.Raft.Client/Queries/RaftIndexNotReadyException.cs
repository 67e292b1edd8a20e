using Orleans.Raft.Hosting;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft;

/// <summary>
/// A query was not answered because its index is incomplete. The message says why. If the index is being built, try
/// again later.
/// </summary>
[Alias("Orleans.Raft.RaftIndexNotReadyException")]
public sealed class RaftIndexNotReadyException : RaftException
{
    /// <summary>Creates the error.</summary>
    public RaftIndexNotReadyException(string message, Exception? innerException = null)
        : base(message, innerException) { }
}

[RegisterSerializer]
internal sealed class RaftIndexNotReadyExceptionCodec(ICodecProvider codecs)
    : RaftExceptionCodec<RaftIndexNotReadyException>(codecs)
{
    protected override RaftIndexNotReadyException Create() => new("");
}
