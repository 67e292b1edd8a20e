using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>What an <see cref="IndexCommand"/> does. Each may be repeated or arrive late.</summary>
internal enum IndexCommandKind : byte
{
    /// <summary>Adds the index that its body defines. If the group has it, only the names of its columns change.</summary>
    Define = 1,

    /// <summary>Starts the build again.</summary>
    Rebuild = 2,

    /// <summary>Begins to remove the index that its body defines, of which a split may have left only entries.</summary>
    Drop = 3,

    /// <summary>Deletes the next entries of an index that is being cleared or dropped.</summary>
    Clear = 4,

    /// <summary>Gives entries to the states of a range of grain keys, which must begin at the cursor.</summary>
    Walk = 5,

    /// <summary>Gives entries to pending states, or an earlier time to states in an index on the time of their write.</summary>
    Resolve = 6,

    /// <summary>Records that no state is pending, if that is so.</summary>
    Settle = 7,
}

/// <summary>The index keys that a builder has computed from one version of a state.</summary>
internal readonly record struct ComputedIndexKeys(
    ReadOnlyMemory<byte> GrainKey,
    RecordVersion Version,
    IndexKeyList IndexKeys
)
{
    /// <summary>The bytes that they take in a command.</summary>
    public int Size => (2 * sizeof(int)) + GrainKey.Length + RecordVersion.Size + IndexKeys.Bytes.Length;
}

/// <summary>
/// A command for an index, from feature level 10 on. Its answer is an <see cref="IndexPage"/>.
/// Little-endian: format byte, kind byte, index (8), body (4 + n), range (4 + n twice), and of each state the grain's key
/// (4 + n), the version (20) and the index keys (4 + n).
/// </summary>
internal sealed record IndexCommand(IndexCommandKind Kind, ulong Index, ReadOnlyMemory<byte> Body = default)
{
    /// <summary>The first byte, at which the replicas of earlier releases stop.</summary>
    public const byte Format = StoredTags.StateMessageTags.IndexCommand;

    /// <summary>The grain keys of a walk; an empty end goes on to the last state.</summary>
    public KeyRange Range { get; init; }

    public IReadOnlyList<ComputedIndexKeys> States { get; init; } = [];

    /// <summary>Decodes a command; null if it is malformed.</summary>
    public static IndexCommand? TryDecode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes[1..]);
        var states = new List<ComputedIndexKeys>();
        var command = new IndexCommand((IndexCommandKind)reader.Byte(), reader.UInt64(), reader.Bytes())
        {
            Range = new KeyRange(reader.Bytes(), reader.Bytes()),
            States = states,
        };
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            states.Add(new ComputedIndexKeys(reader.Bytes(), reader.Version(), new IndexKeyList(reader.Bytes())));
        }

        return reader.IsAtEnd && states.TrueForAll(static state => state.IndexKeys.IsWellFormed) ? command : null;
    }

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Byte(Format);
        writer.Byte((byte)Kind);
        writer.UInt64(Index);
        writer.Bytes(Body.Span);
        writer.Bytes(Range.From.Span);
        writer.Bytes(Range.To.Span);
        foreach (var (grainKey, version, indexKeys) in States)
        {
            writer.Bytes(grainKey.Span);
            writer.Version(version);
            writer.Bytes(indexKeys.Bytes.Span);
        }

        return writer.ToArray();
    }
}
