using System.IO.Hashing;
using System.Text.Json;
using System.Text.Json.Serialization;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// How one release stores one kind of state with one serializer: for each type that a state can contain, which stored
/// field goes to which member. It comes from the serializer's <see cref="Contract"/>, so no value has to be made up.
/// </summary>
/// <remarks>These records are stored as JSON, in the cluster, in backups and in applications' repositories.</remarks>
/// <param name="Class">The application's class.</param>
/// <param name="Serializer">The serializer's id, with the version of the class.</param>
/// <param name="Wrapper">The class in which Orleans stores a transactional or event-sourced state; otherwise
/// empty.</param>
/// <param name="Root">The type of the whole payload.</param>
/// <param name="Types">The types by their names. One that is missing is a plain value, such as a number.</param>
internal sealed record StateLayout(
    string Class,
    uint Serializer,
    string Wrapper,
    string Root,
    SortedDictionary<string, TypeLayout> Types
)
{
    /// <summary>
    /// A hash of what it describes. Each stored state has that of the layout with which it was written.
    /// </summary>
    public uint Tag { get; init; }

    /// <summary>The layout that had started last when this one was recorded; 0 for the first.</summary>
    public uint Parent { get; init; }

    /// <summary>The changes from this layout by which no stored state was affected.</summary>
    public string[]? Unneeded { get; init; }

    /// <summary>The changes from this layout whose loss has been accepted.</summary>
    public string[]? Accepted { get; init; }

    /// <summary>Finds the class that is read for a stored name, in the release that has this layout.</summary>
    [JsonIgnore]
    public Func<string, Type?>? Resolve { get; init; }

    public StateLayout Tagged() =>
        this with
        {
            Tag = OperationId.LayoutTagOf(
                XxHash32.HashToUInt32(JsonSerializer.SerializeToUtf8Bytes(this, ReleaseHistory.Json))
            ),
        };

    /// <summary>
    /// The type that a member names. A question mark after the name says that the member can be null.
    /// </summary>
    public TypeLayout TypeOf(string name) => Types.GetValueOrDefault(name.TrimEnd('?')) ?? TypeLayout.Plain;

    /// <summary>A type, and all that its values can contain.</summary>
    public IEnumerable<TypeLayout> Reached(string name)
    {
        var seen = new HashSet<TypeLayout>(ReferenceEqualityComparer.Instance);
        for (var open = new Queue<string>([name]); open.TryDequeue(out var next); )
        {
            var type = TypeOf(next);
            if (seen.Add(type))
            {
                yield return type;
                type.Named.ToList().ForEach(open.Enqueue);
            }
        }
    }

    /// <summary>Whether a member has another value than it gets from a payload that lacks it.</summary>
    public bool HasValue(MemberLayout member, StoredValue? stored)
    {
        var type = TypeOf(member.Type);
        return stored?.Resolved switch
        {
            null => false,
            var value when member.Initial is not (null or MemberLayout.New or MemberLayout.Varies) => value.Content
                != member.Initial,
            { IsNull: true } => false,
            _ when member is { CanBeNull: true, Initial: null } => true,

            // Bytes that are all zero are more than no bytes.
            { Parts: null } value when member.Type.EndsWith("[System.Byte]", StringComparison.Ordinal) => value.Text
                is not "",
            { Parts: null } value => !value.IsZero,
            var value when type.Form is TypeLayout.Object => (
                value.TypeName is { } name && type.Subclasses?.ContainsKey(name) is true
            ) || type.AllMembers.Any(one => value.Get(one.Key).Any(part => HasValue(one, part))),
            var value => type.Form is TypeLayout.Any
                || (type.Form is TypeLayout.Map ? value.Parts is not [] : !value.IsBlank),
        };
    }
}

/// <summary>How the values of one type are stored.</summary>
/// <param name="Form">One of the constants, or the name of a generic type of .NET. Types of one form are stored
/// alike.</param>
internal sealed record TypeLayout(string Form)
{
    public const string Value = "value";
    public const string Enum = "enum";
    public const string Object = "object";
    public const string List = "list";
    public const string Set = "set";
    public const string Map = "map";

    /// <summary>A member of the type <c>object</c>, or an interface. Only its subclasses have members.</summary>
    public const string Any = "any";

    /// <summary>
    /// A union, whose members are its cases. A value is stored as its case, and its kind of JSON shows which that is.
    /// </summary>
    public const string Union = "union";

    /// <summary>The same, if a classifier tells the case from the value's content.</summary>
    public const string ClassifiedUnion = "classified union";

    /// <summary>A type that the application's own converter stores. It may have a sample.</summary>
    public const string Converted = "converted";

    public static TypeLayout Plain { get; } = new(Value);

    /// <summary>The name that payloads have for it even where no subclass is meant.</summary>
    public string? StoredName { get; init; }

    /// <summary>How many sections a binary payload has for it; 0 for one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int MoreSections { get; init; }

    /// <summary>Whether it is a record whose parameters are its first section.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool BeginsWithParameters { get; init; }

    /// <summary>Whether the keys follow from the members' names, so that a renamed member is not found.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasNamedKeys { get; init; }

    /// <summary>Whether a payload with another key can't be read.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RejectsOtherKeys { get; init; }

    /// <summary>Whether a setting lets payloads refer to an object that is stored earlier in them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasReferences { get; init; }

    /// <summary>Whether a key is found whatever its case.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IgnoresCase { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsAbstract { get; init; }

    public MemberLayout[]? Members { get; init; }

    /// <summary>
    /// The types of its subclasses, by the names that payloads have for them. A generic one is described once, under
    /// its name <see cref="WithoutArguments"/>.
    /// </summary>
    public SortedDictionary<string, string>? Subclasses { get; init; }

    /// <summary>The member that has the name of the subclass, if that is not the format's usual one.</summary>
    public string? Discriminator { get; init; }

    public EnumValue[]? Values { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsFlags { get; init; }

    /// <summary>The integer type that an enum is stored as; null if its names are stored.</summary>
    public string? Number { get; init; }

    public ClassSample? Sample { get; init; }

    /// <summary>The type itself, in the release that has it.</summary>
    [JsonIgnore]
    public Type? Runtime { get; init; }

    /// <summary>What reads a sample there, if the converter is that of one member.</summary>
    [JsonIgnore]
    public Orleans.Storage.IGrainStorageSerializer? Serializer { get; init; }

    /// <summary>Whether each of its values is read as it was written, if those of its members are.</summary>
    [JsonIgnore]
    public bool IsExact { get; init; }

    /// <summary>The names of the fields that it has, does not store, and does not call transient.</summary>
    [JsonIgnore]
    public string[] Unstored { get; init; } = [];

    /// <summary>The members that it would lose, each with the remedy.</summary>
    [JsonIgnore]
    public string[] Faults { get; init; } = [];

    [JsonIgnore]
    public MemberLayout[] AllMembers => Members ?? [];

    /// <summary>The types of its members and its subclasses.</summary>
    [JsonIgnore]
    public IEnumerable<string> Named =>
        AllMembers.Select(static one => one.Type).Concat(Subclasses?.Values.AsEnumerable() ?? []);

    public static string WithoutArguments(string stored) => stored.Split("[[")[0];
}

/// <summary>One stored member.</summary>
/// <param name="Name">Its name in the class; empty for the parts of a type of .NET, such as a list's elements.</param>
/// <param name="Key">What <see cref="StoredValue.Get"/> finds it by.</param>
/// <param name="Type">The name of its type.</param>
internal sealed record MemberLayout(string Name, string Key, string Type)
{
    /// <summary>An <see cref="Initial"/> that comes from the clock or from chance.</summary>
    public const string Varies = "varies";

    /// <summary>An <see cref="Initial"/> that is empty, or an object as its constructor leaves it.</summary>
    public const string New = "new";

    /// <summary>
    /// The <see cref="StoredValue.Content"/> that it has if a payload lacks it; null for its type's default.
    /// </summary>
    public string? Initial { get; init; }

    /// <summary>Whether payloads lack it if it has its type's default.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool OmitsDefault { get; init; }

    /// <summary>Whether what is stored is added to the initial value, instead of replacing it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Merges { get; init; }

    /// <summary>Whether a payload that lacks it can't be read.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRequired { get; init; }

    [JsonIgnore]
    public bool CanBeNull => Type.EndsWith('?');
}

/// <summary>A named value of an enum.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Number">Its number.</param>
/// <param name="Stored">Its <see cref="StoredValue.Text"/>.</param>
internal sealed record EnumValue(string Name, long Number, string Stored);
