using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Wire;

/// <summary>
/// Texts that were read before. Silos, addresses and families of groups are few, and every batch names them again.
/// </summary>
internal static class InternedNames
{
    private const int Count = 256;
    private const int MaxBytes = 64;

    // Whatever comes to a place replaces what was there; each entry is complete, so no lock is needed.
    private static readonly Entry?[] Entries = new Entry?[Count];

    /// <summary>Finds the text of these bytes.</summary>
    public static bool TryFind(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out string? text)
    {
        var entry = Volatile.Read(ref Entries[PlaceOf(bytes)]);
        text = entry is not null && bytes.SequenceEqual(entry.Bytes) ? entry.Text : null;
        return text is not null;
    }

    /// <summary>Keeps a text, if it is short.</summary>
    public static void Add(ReadOnlySpan<byte> bytes, string text)
    {
        if (bytes.Length <= MaxBytes)
        {
            Volatile.Write(ref Entries[PlaceOf(bytes)], new Entry(bytes.ToArray(), text));
        }
    }

    private static int PlaceOf(ReadOnlySpan<byte> bytes)
    {
        var hash = 2166136261u;
        foreach (var part in bytes.Length <= MaxBytes ? bytes : bytes[..MaxBytes])
        {
            hash = unchecked((hash ^ part) * 16777619);
        }

        return (int)((hash ^ (hash >> 16)) % Count);
    }

    private sealed record Entry(byte[] Bytes, string Text);
}
