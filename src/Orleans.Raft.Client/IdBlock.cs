using System.Buffers;
using System.Runtime.InteropServices;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft;

/// <summary>The ids of <see cref="RecentCalls"/>, as Orleans' binary serializer sees them.</summary>
internal readonly record struct IdBlock(List<Guid> Ids);

/// <summary>
/// Writes the very bytes of a <c>List&lt;Guid&gt;</c>, which earlier releases store and read. But it takes the room for
/// all ids at once, and makes no virtual call for each. Orleans' codec would grow the buffer of a large state many times.
/// </summary>
[RegisterSerializer, RegisterCopier]
internal sealed class IdBlockCodec : IFieldCodec<IdBlock>, IDeepCopier<IdBlock>
{
    // The header of a field, its length, and its content.
    private const int BytesPerId = 18;

    // For the members that follow in the state, so that they seldom make the buffer grow again.
    private const int SpareBytes = 1024;

    private readonly ListCodec<Guid> _lists = new(new GuidCodec());

    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        IdBlock value
    )
        where TBufferWriter : IBufferWriter<byte>
    {
        if (ReferenceCodec.TryWriteReferenceField(ref writer, fieldIdDelta, typeof(List<Guid>), value.Ids))
        {
            return;
        }

        writer.WriteFieldHeader(fieldIdDelta, typeof(List<Guid>), typeof(List<Guid>), WireType.TagDelimited);
        var ids = CollectionsMarshal.AsSpan(value.Ids);
        if (ids.Length > 0)
        {
            UInt32Codec.WriteField(ref writer, 0, (uint)ids.Length);
            writer.EnsureContiguous((ids.Length * BytesPerId) + SpareBytes);
            for (var position = 0; position < ids.Length; position++)
            {
                GuidCodec.WriteField(ref writer, position == 0 ? 1u : 0u, ids[position]);
            }
        }

        writer.WriteEndObject();
    }

    /// <inheritdoc/>
    public IdBlock ReadValue<TInput>(ref Reader<TInput> reader, Field field) =>
        new(_lists.ReadValue(ref reader, field)!);

    /// <inheritdoc/>
    public IdBlock DeepCopy(IdBlock input, CopyContext context) => input.Ids is null ? input : new([.. input.Ids]);
}
