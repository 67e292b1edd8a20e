using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.GeneratedCodeHelpers;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Writes an error in the form that Orleans has for exceptions whose type the reader may lack: such a reader gets an
/// <see cref="UnavailableExceptionFallbackException"/> with the same message, one that has the package gets the type.
/// Reads that form and the one that Orleans generates, in which the first release writes them.
/// </summary>
internal abstract class RaftExceptionCodec<T>(ICodecProvider codecs) : IFieldCodec<T>
    where T : OrleansException
{
    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        T? value
    )
        where TBufferWriter : IBufferWriter<byte>
    {
        if (value is null || value.GetType() == typeof(T))
        {
            codecs.GetCodec(typeof(ExceptionCodec)).WriteField(ref writer, fieldIdDelta, expectedType, value);
        }
        else
        {
            writer.SerializeUnexpectedType(fieldIdDelta, expectedType, value);
        }
    }

    /// <inheritdoc/>
    [return: MaybeNull]
    public T ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference)
        {
            return ReferenceCodec.ReadReference<T, TInput>(ref reader, field);
        }

        field.EnsureWireTypeTagDelimited();
        if (field.FieldType is { } type && type != typeof(T))
        {
            return reader.DeserializeUnexpectedType<TInput, T>(ref field);
        }

        ReferenceCodec.MarkValueField(reader.Session);
        var value = Create();
        codecs.GetBaseCodec<OrleansException>().Deserialize(ref reader, value);

        // The classes between have no fields of their own: only their ends follow.
        Field end;
        do
        {
            end = reader.ReadFieldHeader();
            if (!end.IsEndBaseOrEndObject)
            {
                reader.ConsumeUnknownField(end);
            }
        } while (!end.IsEndObject);

        return value;
    }

    /// <summary>An error whose message is about to be read.</summary>
    protected abstract T Create();
}

[RegisterSerializer]
internal sealed class PlainRaftExceptionCodec(ICodecProvider codecs) : RaftExceptionCodec<RaftException>(codecs)
{
    protected override RaftException Create() => new("");
}

[RegisterSerializer]
internal sealed class RaftUnavailableExceptionCodec(ICodecProvider codecs)
    : RaftExceptionCodec<RaftUnavailableException>(codecs)
{
    protected override RaftUnavailableException Create() => new("");
}

[RegisterSerializer]
internal sealed class RaftBusyExceptionCodec(ICodecProvider codecs) : RaftExceptionCodec<RaftBusyException>(codecs)
{
    protected override RaftBusyException Create() => new("");
}

[RegisterSerializer]
internal sealed class OutcomeUnknownExceptionCodec(ICodecProvider codecs)
    : RaftExceptionCodec<OutcomeUnknownException>(codecs)
{
    protected override OutcomeUnknownException Create() => new("");
}
