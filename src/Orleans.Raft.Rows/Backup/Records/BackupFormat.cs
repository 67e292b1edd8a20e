using System.IO.Hashing;
using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The kind of a block in a backup.</summary>
internal enum BackupBlockKind : byte
{
    /// <summary>
    /// The first block: number of groups (4), start time (8, milliseconds since 1970), the provider's name.
    /// </summary>
    Header = 1,

    /// <summary>States, each as <see cref="RecordKey"/> (4 + n), serializer id (4) and payload (4 + n).</summary>
    States = 2,

    /// <summary>
    /// Ends a group: its number in the provider (4), the log index of its states (8), and the backup's totals so far of
    /// states (8) and bytes (8). After a split, the first slot that the backup still lacks (2) follows.
    /// A part of a cluster's backup mixes its groups, and has this block only for the last one.
    /// </summary>
    GroupEnd = 3,

    /// <summary>Ends the backup. No content.</summary>
    End = 4,

    /// <summary>Only in an increment: states that no longer exist, each as <see cref="RecordKey"/> (4 + n).</summary>
    Deletions = 5,

    /// <summary>
    /// What the family needs to judge its records: for grain states, the samples of their classes. An increment has it only
    /// if it has changed. Releases before 0.6.0 skip it, as they do every kind that they don't know.
    /// </summary>
    Metadata = 6,
}

/// <summary>A block of a backup.</summary>
internal readonly record struct BackupBlock(BackupBlockKind Kind, ReadOnlyMemory<byte> Content);

/// <summary>
/// A backup is 8 magic bytes, the last of which is the format version, followed by blocks. A block, little-endian: kind
/// byte, content length (4), content, checksum (8). The checksum is XXH64 of the rest of the block, seeded with the
/// previous block's checksum, so a missing, duplicated or misplaced block is detected like a damaged one.
/// </summary>
internal static class BackupFormat
{
    /// <summary>Bytes before the first block.</summary>
    public static ReadOnlySpan<byte> Magic => "RAFTBAK\u0001"u8;

    /// <summary>The same for an increment, which no release may take for all of a family's states.</summary>
    public static ReadOnlySpan<byte> IncrementMagic => "RAFTINC\u0001"u8;

    /// <summary>Kind and length.</summary>
    public const int PrefixSize = 1 + sizeof(int);

    /// <summary>
    /// Maximum content length: enough for the largest state that a provider accepts, with its framing.
    /// </summary>
    public const int MaxContent = 128 * 1024 * 1024;

    /// <summary>A block's checksum.</summary>
    public static ulong ChecksumOf(ReadOnlySpan<byte> block, ulong before) =>
        XxHash64.HashToUInt64(block, unchecked((long)before));
}
