using System.Buffers;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Orleans' own codec needs its runtime. A simulated participant of a transaction has only a name.</summary>
[RegisterSerializer]
internal sealed class NullReferenceCodec : IFieldCodec<GrainReference>
{
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        GrainReference? value
    )
        where TBufferWriter : IBufferWriter<byte> => ReferenceCodec.WriteNullReference(ref writer, fieldIdDelta);

    public GrainReference ReadValue<TInput>(ref Reader<TInput> reader, Field field) =>
        ReferenceCodec.ReadReference<GrainReference, TInput>(ref reader, field)!;
}
