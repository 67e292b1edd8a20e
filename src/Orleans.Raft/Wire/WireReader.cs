using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Wire;

/// <summary>
/// Reads the fields of one protocol buffers message from untrusted bytes. Payloads are slices of the input. A field
/// whose content the caller does not read is skipped, so that a later version can add some.
/// </summary>
/// <param name="input">The whole message and nothing else.</param>
/// <param name="what">Name of the message, for errors.</param>
internal ref struct WireReader(ReadOnlyMemory<byte> input, string what)
{
    private readonly ReadOnlySpan<byte> _span = input.Span;
    private int _position;
    private WireType _type;
    private bool _isUnread;

    /// <summary>Number of the field that <see cref="Next"/> found.</summary>
    public int Field { get; private set; }

    private readonly bool AtEnd => _position == _span.Length;

    /// <summary>Goes to the next field, past the content of the current one if that was not read.</summary>
    public bool Next()
    {
        if (_isUnread)
        {
            _isUnread = false;
            Skip();
        }

        if (AtEnd)
        {
            return false;
        }

        var tag = Varint();
        Field = tag <= uint.MaxValue ? (int)(tag >> 3) : 0;
        _type = (WireType)(tag & 7);
        if (Field == 0 || _type is not (WireType.Varint or WireType.Fixed64 or WireType.Bytes or WireType.Fixed32))
        {
            Fail("a field's tag", $"{tag}");
        }

        _isUnread = true;
        return true;
    }

    /// <summary>Content of the current field as a number.</summary>
    public long Number()
    {
        BeginContent(WireType.Varint);
        return PlainNumber();
    }

    /// <summary>The next number without regard to fields.</summary>
    private long PlainNumber()
    {
        var value = Varint();
        if (value > long.MaxValue)
        {
            Fail("a number up to 2^63-1", $"{value}");
        }

        return (long)value;
    }

    /// <summary>Content of the current field as a number that must not exceed a limit.</summary>
    public int Number(int max)
    {
        var value = Number();
        if (value > max)
        {
            Fail($"a number up to {max}", $"{value}");
        }

        return (int)value;
    }

    /// <summary>Content of the current field as truth.</summary>
    public bool Boolean() => Number() != 0;

    /// <summary>Content of the current field as bytes: a slice of the input.</summary>
    public ReadOnlyMemory<byte> Bytes()
    {
        BeginContent(WireType.Bytes);
        var length = PlainNumber();
        if (length > _span.Length - _position)
        {
            Fail($"at most {_span.Length - _position} bytes", $"a length of {length}");
        }

        var bytes = input.Slice(_position, (int)length);
        _position += (int)length;
        return bytes;
    }

    /// <summary>Content of the current field as 16 bytes.</summary>
    public Guid Identity()
    {
        var bytes = Bytes().Span;
        if (bytes.Length != 16)
        {
            Fail("16 bytes", $"{bytes.Length}");
        }

        return new Guid(bytes, bigEndian: true);
    }

    /// <summary>How often a field occurs in the rest of the message; the reader stays where it is.</summary>
    public readonly int Count(int field)
    {
        var ahead = this;
        var count = 0;
        while (ahead.Next())
        {
            count += ahead.Field == field ? 1 : 0;
        }

        return count;
    }

    /// <summary>Refuses the message at the current offset.</summary>
    [DoesNotReturn]
    public readonly void Fail(string expected, string found) =>
        throw new WireFormatException(
            $"{what}: at offset {_position} of {_span.Length}, field {Field}: expected {expected}, found {found}."
        );

    private void BeginContent(WireType type)
    {
        _isUnread = false;
        if (_type != type)
        {
            Fail($"layout {type}", $"layout {_type}");
        }
    }

    private void Skip()
    {
        switch (_type)
        {
            case WireType.Varint:
                Varint();
                break;
            case WireType.Bytes:
                Bytes();
                break;
            case WireType.Fixed64:
                SkipFixed(8);
                break;
            case WireType.Fixed32:
                SkipFixed(4);
                break;
        }
    }

    private void SkipFixed(int length)
    {
        if (length > _span.Length - _position)
        {
            Fail($"{length} more bytes", "the end");
        }

        _position += length;
    }

    private ulong Varint()
    {
        if ((uint)_position < (uint)_span.Length && _span[_position] < 0x80)
        {
            return _span[_position++];
        }

        return LongVarint();
    }

    private ulong LongVarint()
    {
        var value = 0UL;
        for (var shift = 0; shift < 70; shift += 7)
        {
            if (AtEnd)
            {
                Fail("a number", "the end");
            }

            var b = _span[_position++];
            if (shift == 63 && b > 1)
            {
                break;
            }

            value |= (ulong)(b & 0x7f) << shift;
            if (b < 0x80)
            {
                return value;
            }
        }

        Fail("a number of at most 64 bits", "a longer one");
        return 0;
    }
}
