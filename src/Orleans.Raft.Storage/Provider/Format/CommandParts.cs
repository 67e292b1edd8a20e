namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Room for what later releases add to a command: parts of number (1), length (2, little-endian) and content. A part up
/// to 127 is skipped by releases that don't know it, so nothing that a group stores or answers may depend on it. From
/// <see cref="FirstNeeded"/> on a part changes the verdict: a replica that doesn't know it must stop, since it would
/// come to another state than the others. Such a part needs a feature level, and with it no replica ever stops. This
/// release knows no part yet.
/// </summary>
internal static class CommandParts
{
    /// <summary>The first number of parts that have to be known.</summary>
    public const byte FirstNeeded = 128;

    /// <summary>Whether the bytes are parts and nothing else.</summary>
    /// <exception cref="NotSupportedException">One of them has to be known, and is not.</exception>
    public static bool AreWhole(ReadOnlyMemory<byte> parts)
    {
        var reader = new ByteReader(parts);
        while (!reader.IsAtEnd)
        {
            var number = reader.Byte();
            reader.Bytes(reader.UInt16());
            if (reader.IsBroken)
            {
                return false;
            }

            if (number >= FirstNeeded)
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
