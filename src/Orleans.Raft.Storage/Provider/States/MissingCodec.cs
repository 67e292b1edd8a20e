using Orleans.Serialization;

namespace Orleans.Raft.Storage.States;

/// <summary>The error of the binary serializer about a class without attributes.</summary>
internal static class MissingCodec
{
    /// <summary>Adds the state and the remedy to it.</summary>
    public static CodecNotFoundException WithRemedy<T>(
        CodecNotFoundException exception,
        string state,
        string provider
    ) =>
        new(
            $"State {state} can't be stored by provider '{provider}': {exception.Message} Put "
                + $"[GenerateSerializer] on {typeof(T)} and on the types of its members, and [Id(…)] on the "
                + "members; or let the provider write JSON, by RaftGrainStorageOptions.GrainStorageSerializer. "
                + "Nothing was written."
        );
}
