using System.Globalization;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// How one release stores one state class. For each member it has a few serialized states in which only that member has
/// a value. Reading them with another release's classes shows where each stored value goes.
/// </summary>
/// <remarks>These records are stored as JSON, in the cluster, in backups and in applications' repositories.</remarks>
/// <param name="Class">The name of the class.</param>
/// <param name="Serializer">The id of the serializer that wrote the states.</param>
/// <param name="Wrapper">The class in which Orleans stores a transactional or event-sourced state; otherwise
/// empty.</param>
/// <param name="First">The first of the serialized states. Each <see cref="SampledValue"/> is a difference from
/// it.</param>
/// <param name="Members">The members that the serializer has stored and read back.</param>
internal sealed record ClassSample(string Class, uint Serializer, string Wrapper, byte[] First, SampledMember[] Members)
{
    /// <summary>Whether the class has more members or values than the sample shows.</summary>
    public bool IsPartial { get; init; }

    /// <summary>Whether an earlier release has started since this one last did.</summary>
    public bool IsRolledBack { get; init; }

    /// <summary>Whether 0.7.0 has recorded a layout in its place, so that it no longer counts.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsJudged { get; init; }

    /// <summary>The paths of its members, and of each enum value and subclass that they can have.</summary>
    [JsonIgnore]
    public IReadOnlySet<string> Names =>
        field ??= Members
            .SelectMany(static member => member.Values.Select(member.PathOf).Append(member.Path))
            .ToHashSet(MemberPaths.Comparer);

    /// <summary>Whether some member can hold each of these subclasses.</summary>
    public bool HasSubclasses(IEnumerable<string> names) =>
        names.All(name =>
            Members.Any(member => member.Type == SampledMember.Subclasses && member.Values.Any(one => one.Text == name))
        );

    /// <summary>
    /// Whether it has a member or an enum value, in these subclasses if it knows them under their names.
    /// </summary>
    public bool Has(string path, string[] within) =>
        within is not [] && HasSubclasses(within)
            ? Members.Any(member =>
                member.Within.SequenceEqual(within)
                && member.Values.Select(member.PathOf).Append(member.Path).Contains(path, MemberPaths.Comparer)
            )
            : Names.Contains(path);

    /// <summary>The sample without some values, and without the members that have no other.</summary>
    public ClassSample Without(IReadOnlySet<(SampledMember, SampledValue)> values) =>
        new(
            Class,
            Serializer,
            Wrapper,
            First,
            [
                .. Members
                    .Select(member =>
                        member with
                        {
                            Values = [.. member.Values.Where(one => !values.Contains((member, one)))],
                        }
                    )
                    .Where(static member => member.Values is not []),
            ]
        )
        {
            IsPartial = true,
            IsRolledBack = IsRolledBack,
        };

    /// <summary>Whether it has all of another sample's members, with the same types and values.</summary>
    public bool Covers(ClassSample other) =>
        Serializer == other.Serializer
        && Wrapper == other.Wrapper
        && Describe(this).ToHashSet().IsSupersetOf(Describe(other));

    /// <summary>Whether both have the same members, stored as the same bytes.</summary>
    public bool IsSameAs(ClassSample other) =>
        Covers(other)
        && First.AsSpan().SequenceEqual(other.First)
        && Members
            .SelectMany(static one => one.Values)
            .SequenceEqual(other.Members.SelectMany(static one => one.Values));

    private static IEnumerable<(string, string, string)> Describe(ClassSample sample) =>
        sample.Members.SelectMany(static member =>
            member.Values.Select(value => (member.Path, member.Type, value.Text))
        );
}

/// <summary>One member of a state, at any depth.</summary>
/// <param name="Path">The way to it from the state, such as <c>.Lines[].Price</c>.</param>
/// <param name="Name">Its class and its own name, for messages.</param>
/// <param name="Type">Its type; or <see cref="Subclasses"/>, if its values are the classes that it can hold.</param>
/// <param name="Values">At least two, unless its type has only one.</param>
internal sealed record SampledMember(string Path, string Name, string Type, SampledValue[] Values)
{
    public const string Subclasses = "subclasses";

    /// <summary>The subclasses on the way to it. Its path does not name them, because they may be renamed.</summary>
    public string[] Within { get; init; } = [];

    /// <summary>The path of an enum value or a subclass. Those can be renamed or removed as members can.</summary>
    public string PathOf(SampledValue value) =>
        Type == Subclasses || value.Text.Contains('=', StringComparison.Ordinal)
            ? $"{Path}={value.Text.Split('=')[0]}"
            : Path;
}

/// <summary>A serialized state in which one member has one value.</summary>
/// <param name="Text">The value, as <see cref="SimpleValues.TextOf"/> writes it.</param>
/// <param name="Bytes">How many bytes it shares with the first state at its start and its end, and those
/// between.</param>
/// <param name="IsLarge">Whether it is a number that a narrower type can't hold.</param>
internal sealed record SampledValue(string Text, string Bytes, bool IsLarge = false)
{
    public static string Difference(ReadOnlySpan<byte> first, ReadOnlySpan<byte> state)
    {
        var start = first.CommonPrefixLength(state);
        var end = 0;
        while (start + end < Math.Min(first.Length, state.Length) && first[^(end + 1)] == state[^(end + 1)])
        {
            end++;
        }

        return string.Create(
            CultureInfo.InvariantCulture,
            $"{start} {end} {Convert.ToBase64String(state[start..^end])}"
        );
    }

    public byte[] ToState(byte[] first)
    {
        var parts = Bytes.Split(' ');
        var start = int.Parse(parts[0], CultureInfo.InvariantCulture);
        var end = int.Parse(parts[1], CultureInfo.InvariantCulture);
        return [.. first[..start], .. Convert.FromBase64String(parts[2]), .. first[^end..]];
    }
}
