namespace Orleans.Raft.Wire;

/// <summary>A session as it is stored.</summary>
/// <param name="Nonce">By which its registrant finds it.</param>
/// <param name="Silo">The silo that registered it.</param>
/// <param name="LowWater">Sequences below it are expired.</param>
/// <param name="LastUsed">Index of the last entry that named it.</param>
internal readonly record struct SessionValue(Guid Nonce, string Silo, long LowWater, long LastUsed);

/// <summary>Sessions in the state store (<c>meta.proto</c>, SessionValue).</summary>
internal static class SessionCodec
{
    /// <summary>Encodes a session; by hand, since every applied entry changes one. Defaults are left out.</summary>
    public static byte[] Encode(in SessionValue value) => WireWriter.Encode(value, Write);

    /// <summary>Reads a session.</summary>
    /// <exception cref="WireFormatException">The bytes are none.</exception>
    public static SessionValue Read(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.SessionValue, SessionValue>(input, static read =>
            new(read.Nonce.ToIdentity(), read.Silo, read.LowWater.ToNumber(), read.LastUsed.ToNumber())
        );

    private static void Write(ref WireWriter writer, in SessionValue value)
    {
        writer.OptionalIdentity(1, value.Nonce);
        writer.OptionalText(2, value.Silo);
        writer.OptionalNumber(3, value.LowWater);
        writer.OptionalNumber(4, value.LastUsed);
    }
}
