using System.Collections.Immutable;
using System.Text;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>A column of an index, or a value that it includes.</summary>
public sealed class RaftIndexColumn
{
    private const int MaxNameLength = 60;
    private const int MaxEnumMembers = 256;

    private readonly byte _flags;

    private RaftIndexColumn(string name, ColumnType kind, byte flags, ImmutableArray<(string, Int128)> members)
    {
        Name = name;
        Kind = kind;
        _flags = flags;
        Members = members;
    }

    /// <summary>The column's name, which is taken from the source text of its selector, or given to <c>Include</c>.</summary>
    public string Name { get; }

    /// <summary>
    /// What the column holds: <c>text</c>, <c>integer</c>, <c>enum</c>, <c>single</c>, <c>double</c>, <c>decimal</c>,
    /// <c>boolean</c>, <c>guid</c>, <c>instant</c>, <c>date</c>, <c>time</c> or <c>duration</c>.
    /// </summary>
    public string Type
    {
        get
        {
            if (IsText)
            {
                return "text";
            }

            return Members.IsEmpty ? Kind.ToString().ToLowerInvariant() : "enum";
        }
    }

    /// <summary>Whether greater values come first.</summary>
    public bool IsDescending => Shape.IsDescending;

    /// <summary>Whether the column has an entry for each member of a collection.</summary>
    public bool IsCollection => (_flags & ColumnShape.Collection) != 0;

    /// <summary>Whether the column holds text, and compares it without regard to case.</summary>
    public bool IgnoresCase => Kind is ColumnType.CaselessText;

    internal ColumnType Kind { get; }

    /// <summary>Whether entries only carry its value, and are not sorted by it.</summary>
    internal bool IsIncluded => Shape.IsIncluded;

    /// <summary>All that tells how its values are encoded.</summary>
    internal ColumnShape Shape => new(Kind, _flags);

    /// <summary>Its <see cref="Shape"/> in words, with the name of an included value.</summary>
    internal string Signature =>
        IsIncluded ? $"{Kind} '{Name}'" : $"{(IsCollection ? "each " : "")}{Kind}{(IsDescending ? " descending" : "")}";

    internal bool IsText => Kind is ColumnType.Text or ColumnType.CaselessText;

    /// <summary>The names of an enum's values, so that operators can type them. Index keys hold only the numbers.</summary>
    internal ImmutableArray<(string Name, Int128 Value)> Members { get; }

    /// <summary>The enum that the selector returns. It is not stored.</summary>
    internal Type? EnumType { get; private init; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{(IsCollection ? "each of " : "")}{Name} ({Type}{(IgnoresCase ? ", ignoring case" : "")}"
        + $"{(IsDescending ? ", descending" : "")})";

    /// <summary>The column for a selector, from its result type and its source text.</summary>
    /// <exception cref="ArgumentException">The type cannot be indexed.</exception>
    internal static RaftIndexColumn Of(Type type, string? selector, bool descending, bool each)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        var name = NameOf(selector);
        var kind = ColumnValues.KindOf(type)
            ?? throw new ArgumentException(
                $"Column {name} has the type {type.Name}, which cannot be indexed. Select a string, number, boolean, "
                    + "enum, Guid, date or time. For the members of a collection, use OnEach or ThenByEach."
            );
        var members = (type.IsEnum ? Enum.GetNames(type) : [])
            .Take(MaxEnumMembers)
            .Select(member => (member, ColumnValues.IntegerOf(Enum.Parse(type, member))!.Value));
        var flags = (byte)((descending ? ColumnShape.Descending : 0) | (each ? ColumnShape.Collection : 0));
        return new RaftIndexColumn(name, kind, flags, [.. members]) { EnumType = type.IsEnum ? type : null };
    }

    /// <summary>The description of an included value.</summary>
    /// <exception cref="ArgumentException">The type cannot be included.</exception>
    internal static RaftIndexColumn OfIncluded(Type type, string name)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (ColumnValues.KindOf(type) is null or ColumnType.Text)
        {
            throw new ArgumentException(
                $"The value '{name}' has the type {type.Name}, which cannot be included. Select a number, boolean, "
                    + "enum, Guid, date or time."
            );
        }

        var column = Of(type, name, descending: false, each: false);
        return new(name, column.Kind, ColumnShape.Included, column.Members) { EnumType = column.EnumType };
    }

    /// <summary>This column, ignoring case.</summary>
    /// <exception cref="ArgumentException">It does not hold text.</exception>
    internal RaftIndexColumn WithoutCase() =>
        IsText
            ? new(Name, ColumnType.CaselessText, _flags, Members)
            : throw new ArgumentException(
                $"Only a column of text can ignore case, and the last one is {this}. Call IgnoreCase "
                    + "directly after the method that adds the column."
            );

    /// <summary>Whether two lists of columns encode values in the same way. Names do not count.</summary>
    internal static bool AreAlike(IReadOnlyList<RaftIndexColumn> some, IReadOnlyList<RaftIndexColumn> others) =>
        some.Count == others.Count && some.Zip(others).All(static pair => pair.First.Shape == pair.Second.Shape);

    /// <summary>The columns as a definition stores them.</summary>
    internal static byte[] Encode(IReadOnlyList<RaftIndexColumn> columns)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes, Encoding.UTF8);
        writer.Write((byte)columns.Count);
        foreach (var column in columns)
        {
            writer.Write((byte)column.Kind);
            writer.Write(column._flags);
            writer.Write(column.Name);
            writer.Write((ushort)column.Members.Length);
            foreach (var (name, value) in column.Members)
            {
                writer.Write(name);
                writer.Write(value < 0);
                writer.Write((ulong)Int128.Abs(value));
            }
        }

        return bytes.ToArray();
    }

    /// <summary>Reads what <see cref="Encode"/> wrote.</summary>
    internal static ImmutableArray<RaftIndexColumn> Decode(ReadOnlySpan<byte> bytes)
    {
        using var reader = new BinaryReader(new MemoryStream(bytes.ToArray()), Encoding.UTF8);
        var columns = new RaftIndexColumn[reader.ReadByte()];
        for (var at = 0; at < columns.Length; at++)
        {
            var kind = (ColumnType)reader.ReadByte();
            var flags = reader.ReadByte();
            var name = reader.ReadString();
            var members = new (string, Int128)[reader.ReadUInt16()];
            for (var member = 0; member < members.Length; member++)
            {
                members[member] = (reader.ReadString(), (reader.ReadBoolean() ? -1 : 1) * (Int128)reader.ReadUInt64());
            }

            columns[at] = new RaftIndexColumn(name, kind, flags, [.. members]);
        }

        return [.. columns];
    }

    // "order => order.Customer" becomes "Customer".
    private static string NameOf(string? selector)
    {
        var name = string.Join(' ', (selector ?? "").Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        if (name.Split("=>", 2, StringSplitOptions.TrimEntries) is [var parameter, var body])
        {
            var owner = parameter.Split(' ')[^1].Trim('(', ')') + ".";
            name = body.StartsWith(owner, StringComparison.Ordinal) ? body[owner.Length..] : body;
        }

        return name.Length == 0 ? "value" : string.Concat(name.EnumerateRunes().Take(MaxNameLength));
    }
}
