using System.Buffers.Binary;

namespace Orleans.Raft.Replication;

/// <summary>
/// Keys of a generation's rows: the first byte is the kind of row. The format is on disk and in snapshots.
/// </summary>
internal static class StateKeys
{
    /// <summary>A session.</summary>
    public const byte Session = StoredTags.ReplicaRows.Session;

    /// <summary>An answer that a session still needs.</summary>
    public const byte Answer = StoredTags.ReplicaRows.Answer;

    /// <summary>A part of a state that is kept in memory and saved as a whole.</summary>
    public const byte Saved = StoredTags.ReplicaRows.Saved;

    /// <summary>A row of the user's.</summary>
    public const byte User = StoredTags.ReplicaRows.User;

    /// <summary>A metadata row of one replica only: no part of the replicated state, nor of its hash.</summary>
    public const byte Local = StoredTags.ReplicaRows.Local;

    /// <summary>Length of an answer's key.</summary>
    public const int AnswerBytes = 17;

    /// <summary>Key of a session.</summary>
    public static byte[] OfSession(long session) => Of(Session, session);

    /// <summary>Key of an answer.</summary>
    public static byte[] OfAnswer(long session, long sequence)
    {
        var key = new byte[AnswerBytes];
        WriteAnswer(key, session, sequence);
        return key;
    }

    /// <summary>Writes the key of an answer.</summary>
    public static void WriteAnswer(Span<byte> into, long session, long sequence)
    {
        into[0] = Answer;
        BinaryPrimitives.WriteInt64BigEndian(into[1..], session);
        BinaryPrimitives.WriteInt64BigEndian(into[9..], sequence);
    }

    /// <summary>Key of a part of a saved state.</summary>
    public static byte[] OfSaved(long part) => Of(Saved, part);

    /// <summary>Key of a replica's own metadata row.</summary>
    public static byte[] OfLocal(ReadOnlySpan<byte> key) => [Local, .. key];

    /// <summary>Key of a user's row.</summary>
    public static byte[] OfUser(ReadOnlySpan<byte> key)
    {
        var full = new byte[key.Length + 1];
        WriteUser(full, key);
        return full;
    }

    /// <summary>Writes the key of a user's row, which has a byte more than the user's key.</summary>
    public static void WriteUser(Span<byte> into, ReadOnlySpan<byte> key)
    {
        into[0] = User;
        key.CopyTo(into[1..]);
    }

    /// <summary>The session that a key names.</summary>
    public static long SessionOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key[1..]);

    /// <summary>The sequence that an answer's key names.</summary>
    public static long SequenceOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key[9..]);

    private static byte[] Of(byte kind, long number)
    {
        var key = new byte[9];
        key[0] = kind;
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), number);
        return key;
    }
}
