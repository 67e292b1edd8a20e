using System.Collections.Concurrent;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Gives states the form in which clients read them: the grain's own class, in Orleans' binary format. A client has
/// neither the provider's serializers nor its conversions. Most states are stored in that form, and need no work.
/// </summary>
internal sealed class ClientStates(StateSerializers stored, Serializer serializer)
{
    private readonly ConcurrentDictionary<Type, TypedSerializer> _readers = new();

    /// <summary>Whether a record's payload has that form, for a version of the state's class.</summary>
    public bool CanSendAsStored(RaftStateRecord record, int version) =>
        record.SerializerId == SerializerId.Binary.In(version)
        && stored.WrapperOf(record.GrainId.Type, record.StateName) is null;

    /// <summary>The <see cref="MemberDigests"/> of a state in that form; none if the client can't misread it.</summary>
    public byte[] DigestsOf(ReadOnlyMemory<byte> state, Type declared, ulong? clientBuild)
    {
        // A class that the bytes name may be of an assembly that the build does not cover.
        if (clientBuild == MemberDigests.BuildOf(declared) && EventReader.FindTypeNames(state.Span) is [])
        {
            return [];
        }

        var reader = _readers.GetOrAdd(
            declared,
            static (type, binary) => TypedSerializer.For(type, new OrleansGrainStorageSerializer(binary)),
            serializer
        );
        return MemberDigests.OfState($"{declared}", () => reader.Read(state), EventReader.ServicesOf(serializer));
    }

    /// <exception cref="RaftException">Orleans cannot serialize the class.</exception>
    public byte[] Serialize(object? state, Type declared)
    {
        try
        {
            return serializer.SerializeToArray(state);
        }
        catch (CodecNotFoundException missing)
        {
            throw new RaftException(
                $"A state of the class {declared} can't be sent to a client: {missing.Message} Put "
                    + "[GenerateSerializer] on the class and on the types of its members, and [Id(…)] on the members.",
                missing
            );
        }
    }
}
