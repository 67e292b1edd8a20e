using System.Buffers;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.GeneratedCodeHelpers;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Reads a <see cref="Stack{T}"/> that two members share. Orleans writes such a state correctly, and its own codec then
/// fails at the second member (dotnet/orleans#11774). The bytes stay those of Orleans.
/// </summary>
internal sealed class SharedStackCodec<T> : IFieldCodec<Stack<T>>
{
    private const uint ItemField = 1;

    private readonly IFieldCodec<T> _items;
    private readonly StackCodec<T> _orleans;

    public SharedStackCodec(IFieldCodec<T> items)
    {
        _items = OrleansGeneratedCodeHelper.UnwrapService(this, items);
        _orleans = new(_items);
    }

    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        Stack<T>? value
    )
        where TBufferWriter : IBufferWriter<byte> => _orleans.WriteField(ref writer, fieldIdDelta, expectedType, value);

    /// <inheritdoc/>
    public Stack<T>? ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.WireType is not WireType.TagDelimited)
        {
            return _orleans.ReadValue(ref reader, field);
        }

        // Its items may refer to it too.
        var stack = new Stack<T>();
        ReferenceCodec.RecordObject(reader.Session, stack);
        var fromTop = new List<T>();
        var number = 0u;
        for (var next = reader.ReadFieldHeader(); !next.IsEndBaseOrEndObject; next = reader.ReadFieldHeader())
        {
            number += next.FieldIdDelta;
            if (number == ItemField)
            {
                fromTop.Add(_items.ReadValue(ref reader, next)!);
            }
            else
            {
                reader.ConsumeUnknownField(next);
            }
        }

        fromTop.Reverse();
        fromTop.ForEach(stack.Push);
        return stack;
    }
}

/// <summary>Registers <see cref="SharedStackCodec{T}"/>.</summary>
internal static class SharedStackCodec
{
    /// <summary>Takes the place of Orleans' codec. One of the application stays in force.</summary>
    public static void ReplaceIn(TypeManifestOptions manifest)
    {
        if (manifest.Serializers.Remove(typeof(StackCodec<>)))
        {
            manifest.Serializers.Add(typeof(SharedStackCodec<>));
        }
    }
}
