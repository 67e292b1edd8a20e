namespace Orleans.Raft.Storage.States;

/// <summary>
/// Extensions that later releases may add to a command. Each part is number (1), length (2, little-endian) and content.
/// A release skips unknown parts numbered up to 127, so nothing that a group stores or answers may depend on them.
/// Parts from <see cref="FirstNeeded"/> on change the result: a replica that doesn't know such a part must stop, or
/// its state would diverge. Such a part needs a feature level, which ensures that every replica knows it.
/// </summary>
internal static class CommandParts
{
    /// <summary>The lowest number of a part that a replica must not skip.</summary>
    public const byte FirstNeeded = 128;

    /// <summary>The bytes before a part's content.</summary>
    public const int HeaderSize = 1 + sizeof(ushort);

    /// <summary>The part for <see cref="GrainCommand.IndexKeys"/>.</summary>
    public const byte IndexKeys = 128;

    /// <summary>The part for <see cref="GrainCommand.KeepsIndexKeys"/>, which has no content.</summary>
    public const byte KeepIndexKeys = 129;

    /// <summary>The part for <see cref="GrainCommand.Fence"/>.</summary>
    public const byte Fence = 130;

    /// <summary>The part for <see cref="GrainCommand.Base"/>.</summary>
    public const byte Base = 131;

    /// <summary>The part for <see cref="GrainCommand.Reserved"/>.</summary>
    public const byte Reserved = 132;

    /// <summary>The part for <see cref="GrainCommand.ErasureFence"/>.</summary>
    public const byte ErasureFence = 133;

    /// <summary>Finds that part, without any check of the others.</summary>
    public static PatchBasePart? FindBase(ReadOnlyMemory<byte> parts)
    {
        PatchBasePart? found = null;
        for (var reader = new ByteReader(parts); !reader.IsAtEnd && !reader.IsBroken; )
        {
            var number = reader.Byte();
            var content = reader.Bytes(reader.UInt16());
            if (number == Base)
            {
                found = PatchBasePart.TryDecode(content);
            }
        }

        return found;
    }

    /// <summary>Writes a part, unless its content is empty.</summary>
    public static void Write(ref ByteWriter writer, byte number, ReadOnlySpan<byte> content)
    {
        if (!content.IsEmpty)
        {
            writer.Byte(number);
            writer.UInt16((ushort)content.Length);
            writer.Rest(content);
        }
    }

    /// <summary>Adds parts to their command; false if the bytes are not a well-formed sequence of parts.</summary>
    /// <exception cref="NotSupportedException">A required part is unknown to this release.</exception>
    public static bool TryRead(ReadOnlyMemory<byte> parts, ref GrainCommand command)
    {
        var reader = new ByteReader(parts);
        while (!reader.IsAtEnd)
        {
            var number = reader.Byte();
            var content = reader.Bytes(reader.UInt16());
            if (reader.IsBroken || (number == IndexKeys && !StateIndexKeys.AreWellFormed(content)))
            {
                return false;
            }

            if (number is IndexKeys or KeepIndexKeys)
            {
                command =
                    number == IndexKeys ? command with { IndexKeys = content } : command with { KeepsIndexKeys = true };
            }
            else if (number == Fence && content.Length == sizeof(ulong))
            {
                command = command with { Fence = new ByteReader(content).UInt64() };
            }
            else if (number == Base && content.Length == PatchBasePart.Size)
            {
                command = command with { Base = PatchBasePart.TryDecode(content) };
                if (command.Base is null || command.Base.SentBytes >= command.Payload.Length)
                {
                    return false;
                }
            }
            else if (number == ErasureFence && content.Length == sizeof(ulong))
            {
                command = command with { ErasureFence = new ByteReader(content).UInt64() };
            }
            else if (number == Reserved)
            {
                command = command with { Reserved = content };
            }
            else if (number >= FirstNeeded)
            {
                throw new NotSupportedException(
                    $"The command has part {number}, without which it can't be decided, and this release does not know "
                        + "it. Upgrade this silo."
                );
            }
        }

        return true;
    }
}
