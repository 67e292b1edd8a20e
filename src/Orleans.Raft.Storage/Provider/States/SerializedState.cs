using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// A state that is bytes already. The provider writes them as they are, and otherwise like a grain's state: with an
/// ETag, within the size limit, and into the change feed.
/// </summary>
/// <param name="SerializerId">The serializer that wrote the bytes.</param>
/// <param name="Payload">The bytes.</param>
internal sealed record SerializedState(SerializerId SerializerId, BinaryData Payload);
