using System.Buffers;
using Orleans.Raft.Replication;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Writes a batch into an Orleans message exactly as Orleans writes a <c>byte[]</c>, which is what silos of earlier
/// releases send and expect. A batch never changes, so it is its own copy.
/// </summary>
[RegisterSerializer]
[RegisterCopier]
internal sealed class BatchBytesCodec : ShallowCopier<BatchBytes>, IFieldCodec<BatchBytes>
{
    // A pool of its own, because the shared one would keep an array of each size for every thread.
    private static readonly ArrayPool<byte> Buffers = ArrayPool<byte>.Create(8 << 20, maxArraysPerBucket: 2);

    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        BatchBytes? value
    )
        where TBufferWriter : IBufferWriter<byte>
    {
        ArgumentNullException.ThrowIfNull(value);
        ReferenceCodec.MarkValueField(writer.Session);
        writer.WriteFieldHeader(fieldIdDelta, expectedType, typeof(BatchBytes), WireType.LengthPrefixed);
        writer.WriteVarUInt32((uint)value.Length);
        if (value.Encoded is { } encoded)
        {
            writer.Write(encoded);
            return;
        }

        var buffer = Buffers.Rent(value.Length);
        value.CopyTo(buffer);
        writer.Write(buffer.AsSpan(0, value.Length));
        Buffers.Return(buffer);
    }

    /// <inheritdoc/>
    public BatchBytes ReadValue<TInput>(ref Reader<TInput> reader, Field field) =>
        new(ByteArrayCodec.ReadValue(ref reader, field) ?? []);
}
