using System.Buffers.Binary;
using System.Globalization;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Writes the format that <see cref="IndexKey"/> describes.</summary>
internal ref struct IndexKeyWriter(Span<byte> buffer)
{
    private readonly Span<byte> _buffer = buffer;
    private int _length;

    public readonly ReadOnlySpan<byte> Written => _buffer[.._length];

    /// <summary>Whether the last value is a text that was cut.</summary>
    public bool EndsCut { get; private set; }

    public void Write(RaftIndexColumn column, object? value)
    {
        var start = _length;
        EndsCut = false;
        Take(1)[0] = value is null ? IndexKey.Null : IndexKey.Present;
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
        var bytes = Encoding.UTF8.GetBytes(text);
        var room = Math.Max(IndexLimits.PlainIndexKeyBytes - _length - 1, IndexKey.LeastTextBytes);
        var kept = Take(Math.Min(bytes.Length, room));
        for (var at = 0; at < kept.Length; at++)
        {
            kept[at] = (byte)(bytes[at] + 1);
        }

        EndsCut = bytes.Length > room;
        Take(1)[0] = EndsCut ? IndexKey.Cut : (byte)0;
        if (EndsCut)
        {
            // Users choose the texts, and must not be able to make one that is found as another.
            SHA256.HashData(bytes).AsSpan(0, IndexKey.HashBytes).CopyTo(Take(IndexKey.HashBytes));
        }
    }

    private void WriteInteger(Int128 number)
    {
        var start = _length;
        var magnitude = (ulong)(number < 0 ? ~number : number);
        var count = 8 - (BitOperations.LeadingZeroCount(magnitude) / 8);
        Span<byte> bytes = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, magnitude);
        Take(1)[0] = (byte)(IndexKey.Zero + count);
        bytes[(8 - count)..].CopyTo(Take(count));
        InvertIf(number < 0, start);
    }

    private void WriteDouble(double number)
    {
        // Negative zero equals zero.
        var bits = number == 0 ? 0 : BitConverter.DoubleToUInt64Bits(number);
        var ordered = number < 0 ? ~bits : bits | (1ul << 63);
        BinaryPrimitives.WriteUInt64BigEndian(Take(8), double.IsNaN(number) ? 0 : ordered);
    }

    private void WriteDecimal(decimal number)
    {
        if (number == 0)
        {
            Take(1)[0] = IndexKey.Zero;
            return;
        }

        var start = _length;
        var digits = Math.Abs(number)
            .ToString(CultureInfo.InvariantCulture)
            .Replace(".", "", StringComparison.Ordinal)
            .AsSpan()
            .TrimStart('0');
        Take(1)[0] = (byte)(IndexKey.DecimalPoint + digits.Length - number.Scale);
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
        _length += count;
        return _buffer.Slice(_length - count, count);
    }
}
