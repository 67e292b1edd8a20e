using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Numerics;
using System.Text.Unicode;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Writes the format that <see cref="Term"/> describes.</summary>
internal ref struct TermWriter(Span<byte> buffer)
{
    private readonly Span<byte> _buffer = buffer;
    private int _length;
    private string _column = "";

    public readonly ReadOnlySpan<byte> Written => _buffer[.._length];

    public void Write(RaftIndexColumn column, object? value)
    {
        var start = _length;
        _column = column.Name;
        Take(1)[0] = value is null ? Term.Null : Term.Present;
        if (value is not null)
        {
            WriteValue(ColumnValues.Convert(column, value));
        }

        InvertIf(column.IsDescending, start);
    }

    private void WriteValue(object value)
    {
        switch (value)
        {
            case string text:
                WriteText(text);
                break;
            case float or double:
                WriteDouble(value is float single ? single : (double)value);
                break;
            case decimal number:
                WriteDecimal(number);
                break;
            case Guid guid:
                _ = guid.TryWriteBytes(Take(16), bigEndian: true, out _);
                break;
            default:
                WriteInteger(
                    value switch
                    {
                        bool truth => truth ? 1 : 0,
                        DateTimeOffset instant => instant.UtcTicks,
                        DateOnly date => date.DayNumber,
                        TimeOnly time => time.Ticks,
                        TimeSpan duration => duration.Ticks,
                        _ => (Int128)value,
                    }
                );
                break;
        }
    }

    // UTF-8 has no byte above 244, so adding 1 frees the byte 0 to end the text.
    private void WriteText(string text)
    {
        var status = Utf8.FromUtf16(text, _buffer[_length..], out _, out var count, replaceInvalidSequences: false);
        if (status != OperationStatus.Done)
        {
            throw status == OperationStatus.DestinationTooSmall
                ? TooLong()
                : new ArgumentException($"The string for column {_column} has an unpaired surrogate.");
        }

        foreach (ref var part in Take(count))
        {
            part++;
        }

        Take(1)[0] = 0;
    }

    private void WriteInteger(Int128 number)
    {
        var start = _length;
        var magnitude = (ulong)(number < 0 ? ~number : number);
        var count = 8 - (BitOperations.LeadingZeroCount(magnitude) / 8);
        Span<byte> bytes = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, magnitude);
        Take(1)[0] = (byte)(Term.Zero + count);
        bytes[(8 - count)..].CopyTo(Take(count));
        InvertIf(number < 0, start);
    }

    private void WriteDouble(double number)
    {
        // Negative zero equals zero.
        var bits = number == 0 ? 0 : BitConverter.DoubleToUInt64Bits(number);
        BinaryPrimitives.WriteUInt64BigEndian(Take(8), number < 0 ? ~bits : bits | (1ul << 63));
    }

    private void WriteDecimal(decimal number)
    {
        if (number == 0)
        {
            Take(1)[0] = Term.Zero;
            return;
        }

        var start = _length;
        var digits = Math.Abs(number)
            .ToString(CultureInfo.InvariantCulture)
            .Replace(".", "", StringComparison.Ordinal)
            .AsSpan()
            .TrimStart('0');
        Take(1)[0] = (byte)(Term.DecimalPoint + digits.Length - number.Scale);
        foreach (var digit in digits.TrimEnd('0'))
        {
            Take(1)[0] = (byte)(digit - '0' + 1);
        }

        Take(1)[0] = 0;
        InvertIf(number < 0, start);
    }

    private readonly void InvertIf(bool condition, int start)
    {
        if (condition)
        {
            foreach (ref var part in _buffer[start.._length])
            {
                part ^= byte.MaxValue;
            }
        }
    }

    private Span<byte> Take(int count)
    {
        if (count > _buffer.Length - _length)
        {
            throw TooLong();
        }

        _length += count;
        return _buffer.Slice(_length - count, count);
    }

    private readonly ArgumentException TooLong() =>
        new(
            $"With column {_column}, the values exceed the {_buffer.Length} bytes that an index entry may have. Index "
                + "the beginning of a long string, or a hash of it."
        );
}
