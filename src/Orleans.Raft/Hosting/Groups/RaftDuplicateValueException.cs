using Orleans.Raft.Hosting;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft;

/// <summary>
/// A state was not written, because another state has one of its values in a unique index. The write was not applied,
/// and never will be. The message has neither the value nor the other grain, so it may be shown to the caller.
/// </summary>
[Alias("Orleans.Raft.RaftDuplicateValueException")]
public sealed class RaftDuplicateValueException : RaftException
{
    // Of an exception's members, only its data reach a caller together with the message.
    private const string IndexKey = "Orleans.Raft.Index";

    /// <summary>Creates the error.</summary>
    /// <param name="message">The message.</param>
    /// <param name="indexName">The name of the unique index.</param>
    public RaftDuplicateValueException(string message, string indexName)
        : base(message)
    {
        Data[IndexKey] = indexName;
    }

    /// <summary>The name of the unique index.</summary>
    public string IndexName => Data[IndexKey] as string ?? "";
}

[RegisterSerializer]
internal sealed class RaftDuplicateValueExceptionCodec(ICodecProvider codecs)
    : RaftExceptionCodec<RaftDuplicateValueException>(codecs)
{
    protected override RaftDuplicateValueException Create() => new("", "");
}
