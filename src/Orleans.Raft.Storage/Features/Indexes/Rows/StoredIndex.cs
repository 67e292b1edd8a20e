using System.IO.Hashing;
using System.Text;
using Google.Protobuf;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>How far an index is in one group.</summary>
internal enum IndexStage : byte
{
    /// <summary>Entries of an earlier build are being deleted. Writes ignore the index.</summary>
    Clearing = 1,

    /// <summary>
    /// Writes keep their entries up to date, and a builder walks through the states that were there before.
    /// </summary>
    Building = 2,

    /// <summary>Each state has its entries, or is pending.</summary>
    Ready = 3,

    /// <summary>The entries are being deleted, and then the definition. Writes ignore the index.</summary>
    Dropping = 4,
}

/// <summary>
/// The definition of an index in one group, with the progress of its build. Format 1, little-endian: format byte, flags
/// byte (bit 0 of write time, bit 1 resolved, bit 2 transactional), stage byte, version (4), covered slots (2 + 2),
/// states walked (8), then states, name, shape, columns and cursor (4 + n each). Format 2 appends its
/// <see cref="UniqueProgress"/> (4 + n).
/// </summary>
/// <param name="States">What the record keys of its states begin with: grain type and state name.</param>
/// <param name="Name">The name that the user gave it.</param>
/// <param name="Version">The version that the user gave its selectors.</param>
/// <param name="Shape">Its kind, and how its index keys are encoded.</param>
internal sealed record StoredIndex(byte[] States, string Name, int Version, byte[] Shape)
{
    /// <summary>The first byte of the shape of a unique index.</summary>
    public const byte UniqueShape = 2;

    private const string HelperPrefix = "witness:";
    private const byte Format = 1;
    private const byte FormatWithProgress = 2;
    private const byte WriteTimeFlag = 1;
    private const byte ResolvedFlag = 2;
    private const byte TransactionalFlag = 4;

    /// <summary>
    /// Identifies the index in keys and commands. It is a hash, so that all groups agree on it without asking each
    /// other, and so that index keys of different shapes never meet in one index.
    /// </summary>
    public ulong Id { get; } = IdOf(States, Name, Version, Shape);

    /// <summary>
    /// Whether its index key is the time of a write, so that a builder's index key replaces only a later one.
    /// </summary>
    public bool IsOfWriteTime { get; init; }

    /// <summary>Whether it also has the entries of prepared values. Only the groups' definitions tell that.</summary>
    public bool IsTransactional { get; init; }

    /// <summary>Its columns with their names, for operators. Those may change without a new build.</summary>
    public ReadOnlyMemory<byte> Columns { get; init; }

    public IndexStage Stage { get; init; } = IndexStage.Clearing;

    /// <summary>Where the stage continues: at a grain's key while it builds, and else at a position.</summary>
    public ReadOnlyMemory<byte> Cursor { get; init; }

    /// <summary>The slots for which stage and cursor hold (docs/safety/indexes.md#index-splits).</summary>
    public SlotRange Covered { get; init; }

    /// <summary>The number of states that the build has passed.</summary>
    public long Walked { get; init; }

    /// <summary>
    /// Whether the group is known to have no pending state. Queries then skip that range of keys, which may be full of
    /// deleted rows.
    /// </summary>
    public bool IsResolved { get; init; }

    /// <summary>Whether it is declared unique.</summary>
    public bool IsUnique => Shape is [UniqueShape, ..];

    /// <summary>The columns in its shape, and then the included values.</summary>
    public ColumnShape[] ColumnShapes { get; } = ColumnsIn(Shape);

    /// <summary>Whether its entries carry values (docs/safety/indexes.md#included-values).</summary>
    public bool IncludesValues => Shape is [_, .., _, var flags] && (flags & ColumnShape.Included) != 0;

    /// <summary>
    /// Null unless the group guards it as unique (docs/safety/unique.md#guard). The object never changes.
    /// </summary>
    public UniqueProgress? Unique { get; init; }

    /// <summary>
    /// Whether a silo of 0.7.0 has defined it to list the states that were written (docs/safety/indexes.md#selectors).
    /// </summary>
    public bool IsHelper => Name.StartsWith(HelperPrefix, StringComparison.Ordinal);

    /// <summary>Whether writes change its entries.</summary>
    public bool IsMaintained => Stage is IndexStage.Building or IndexStage.Ready;

    /// <summary>Decodes a definition; null if the bytes are none.</summary>
    public static StoredIndex? TryDecode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var flags = reader.Byte();
        var stage = (IndexStage)reader.Byte();
        var version = reader.Int32();
        var covered = new SlotRange(reader.UInt16(), reader.UInt16());
        var walked = unchecked((long)reader.UInt64());
        var states = reader.Bytes().ToArray();
        var name = Encoding.UTF8.GetString(reader.Bytes().Span);
        var index = new StoredIndex(states, name, version, reader.Bytes().ToArray())
        {
            IsOfWriteTime = (flags & WriteTimeFlag) != 0,
            IsTransactional = (flags & TransactionalFlag) != 0,
            Columns = reader.Bytes().ToArray(),
            Stage = stage,
            Cursor = reader.Bytes().ToArray(),
            Covered = covered,
            Walked = walked,
            IsResolved = (flags & ResolvedFlag) != 0,
            Unique = format == FormatWithProgress ? UniqueProgress.Parser.ParseFrom(reader.Bytes().Span) : null,
        };
        return reader.IsAtEnd && format is Format or FormatWithProgress && Enum.IsDefined(stage) && states.Length > 0
            ? index
            : null;
    }

    /// <summary>Decodes the row of a group that owns some slots.</summary>
    /// <exception cref="NotSupportedException">A newer release wrote it.</exception>
    public static StoredIndex Decode(byte[] row, SlotRange owned)
    {
        var index = TryDecode(row)
            ?? throw new NotSupportedException(
                $"The definition of an index has {row.Length} bytes, and not format {Format}. Upgrade this silo."
            );

        if (index.Unique is { } progress && (progress.First > owned.First || progress.Last < owned.Last))
        {
            index = index.WithoutReservations();
        }

        // The target of a split may get the row as the source has changed it after giving up the slots.
        if (index.Covered.Contains(owned.First) && index.Covered.Contains(owned.Last))
        {
            return index;
        }

        return index.Begin(index.Stage is IndexStage.Dropping ? IndexStage.Dropping : IndexStage.Clearing, owned);
    }

    /// <summary>The index at the start of a stage.</summary>
    public StoredIndex Begin(IndexStage stage, SlotRange owned) =>
        this with
        {
            Stage = stage,
            Cursor = default,
            Covered = owned,
            Walked = 0,
            IsResolved = false,
            Unique = stage is IndexStage.Dropping ? null : WithoutReservations().Unique,
        };

    /// <summary>The index once its states may have values that are not reserved. It stays guarded.</summary>
    public StoredIndex WithoutReservations() =>
        Unique is not { } progress
            ? this
            : this with
            {
                Unique = new()
                {
                    Attempt = unchecked(progress.Attempt + 1),
                    RecoveredAt = progress.RecoveredAt,
                    Last = SlotMap.Count - 1,
                },
            };

    /// <summary>Whether it is a later version of an index on the same states.</summary>
    public bool Succeeds(StoredIndex other) =>
        Name == other.Name
        && Version > other.Version
        && Stage is not IndexStage.Dropping
        && States.AsSpan().SequenceEqual(other.States);

    public bool IsHelperOf(StoredIndex other) => Name == HelperPrefix + other.Name && Version == other.Version;

    /// <summary>Whether a record belongs to its states.</summary>
    public bool Covers(ReadOnlySpan<byte> recordKey) => recordKey.StartsWith(States);

    /// <summary>The key of the row of a grain's record.</summary>
    public byte[] RowOf(ReadOnlySpan<byte> grainKey) => RecordRow.KeyOf(States, grainKey);

    /// <summary>The grain's key in the key of such a row.</summary>
    public ReadOnlyMemory<byte> GrainKeyOf(byte[] rowKey) => RecordRow.RecordKeyOf(rowKey)[States.Length..];

    public byte[] Encode()
    {
        var name = Encoding.UTF8.GetBytes(Name);
        var writer = new ByteWriter();
        writer.Byte(Unique is null ? Format : FormatWithProgress);
        var flags = (IsOfWriteTime ? WriteTimeFlag : 0) | (IsResolved ? ResolvedFlag : 0);
        writer.Byte((byte)(flags | (IsTransactional ? TransactionalFlag : 0)));
        writer.Byte((byte)Stage);
        writer.Int32(Version);
        writer.UInt16(Covered.First);
        writer.UInt16(Covered.Last);
        writer.UInt64(unchecked((ulong)Walked));
        writer.Bytes(States);
        writer.Bytes(name);
        writer.Bytes(Shape);
        writer.Bytes(Columns.Span);
        writer.Bytes(Cursor.Span);
        if (Unique is not null)
        {
            writer.Bytes(Unique.ToByteArray());
        }

        return writer.ToArray();
    }

    /// <inheritdoc/>
    public override string ToString() => $"'{Name}' version {Version}, {Stage} in slots {Covered}";

    private static ColumnShape[] ColumnsIn(byte[] shape)
    {
        var columns = new ColumnShape[(shape.Length - 1) / 2];
        for (var at = 0; at < columns.Length; at++)
        {
            columns[at] = new ColumnShape((ColumnType)shape[(2 * at) + 1], shape[(2 * at) + 2]);
        }

        return columns;
    }

    private static ulong IdOf(byte[] states, string name, int version, byte[] shape)
    {
        var text = Encoding.UTF8.GetBytes(name);
        var writer = new ByteWriter();
        writer.Bytes(states);
        writer.Bytes(text);
        writer.Int32(version);
        writer.Rest(shape);
        return XxHash64.HashToUInt64(writer.Written);
    }
}
