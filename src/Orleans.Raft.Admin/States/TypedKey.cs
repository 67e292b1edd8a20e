using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>
/// A grain's key as a person, a request or a line of an import gives it. All of them are read here.
/// </summary>
/// <remarks>
/// A key has <see cref="GrainKeys">two forms</see>, and people type either. Each stored key that a text can mean is a
/// <b>reading</b>. Most texts have one. The integer key <c>42</c> has two, because it is also the stored form of 66.
/// What changes data takes only a key with one reading (docs/safety/console.md#typed-keys).
/// </remarks>
/// <param name="Type">The grain type.</param>
/// <param name="Key">The key in either form.</param>
/// <param name="ProgramKey">The key in the program's form.</param>
/// <param name="StoredKey">The key in the stored form.</param>
internal sealed record TypedKey(string Type, string? Key, string? ProgramKey, string? StoredKey)
{
    /// <summary>Takes the three forms from the arguments of a request, or from the fields of a line.</summary>
    public static TypedKey Of(string type, Func<string, string?> find) =>
        new(type, find("key"), find("programKey"), find("storedKey"));

    /// <summary>The stored keys that all given forms can mean, with the reading as the program's key first.</summary>
    /// <exception cref="AdminException">There is none.</exception>
    public string[] ReadAll(GrainKeys forms)
    {
        var kind = forms.KindOf(Type);
        var given = new List<(string Text, IEnumerable<string> Readings)>();
        if (Key is not null)
        {
            given.Add((Key, GrainKeys.ToStored(kind, Key).Union(AsStored(kind, Key)).Where(Fits)));
        }

        if (ProgramKey is not null)
        {
            given.Add((ProgramKey, GrainKeys.ToStored(kind, ProgramKey).Where(Fits)));
        }

        if (StoredKey is not null)
        {
            given.Add((StoredKey, AsStored(kind, StoredKey)));
        }

        if (given.Count == 0)
        {
            throw new AdminException(400, "The grain's 'key', 'programKey' or 'storedKey' is missing.");
        }

        var agreed = given[0].Readings;
        foreach (var (text, readings) in given)
        {
            if (!readings.Any())
            {
                throw new AdminException(
                    400,
                    $"The grains of the type '{Type}' have {DescribeKeys(forms)}, and '{text}' is not one."
                );
            }

            agreed = agreed.Intersect(readings);
        }

        if (!agreed.Any())
        {
            var texts = string.Join(" and ", given.Select(static one => $"'{one.Text}'"));
            throw new AdminException(
                400,
                $"The keys {texts} name different grains. Give only one of 'key', 'programKey' and 'storedKey'."
            );
        }

        return [.. agreed];

        bool Fits(string stored) => IsCompound(forms) is not { } isCompound || isCompound == stored.Contains('+');
    }

    /// <summary>The one stored key that is meant.</summary>
    /// <param name="forms">Knows the grains' classes.</param>
    /// <param name="command">The tool's command that takes the key, such as <c>erase</c>; null for an import.</param>
    /// <exception cref="AdminException">There is none, or there are several.</exception>
    public string ReadOne(GrainKeys forms, string? command)
    {
        var readings = ReadAll(forms);
        if (readings.Length == 1)
        {
            return readings[0];
        }

        var choices = readings.Select(stored =>
            $"For {forms.Describe(Type, stored)}, {DescribeChoice(forms, stored, command)}."
        );
        throw new AdminException(
            409,
            $"The key {Key ?? ProgramKey} has two readings, so nothing was changed. {string.Join(' ', choices)}"
        );
    }

    /// <summary>The option of the tool that names only one of the readings.</summary>
    public string OptionFor(GrainKeys forms, string stored) =>
        IsProgramReading(forms, stored) ? $"--program-key {Key}" : $"--stored-key {stored}";

    private static string[] AsStored(KeyKind kind, string text) =>
        kind is KeyKind.Unknown || GrainKeys.ToProgram(kind, text) is not null ? [text] : [];

    private bool IsProgramReading(GrainKeys forms, string stored) =>
        forms.KindOf(Type) is not KeyKind.Unknown && stored != Key;

    private string DescribeChoice(GrainKeys forms, string stored, string? command)
    {
        var field = IsProgramReading(forms, stored) ? $"\"programKey\":\"{Key}\"" : $"\"storedKey\":\"{stored}\"";
        return command is null
            ? $"write {field} instead"
            : $"run 'orleans-raft {command} {Type} {OptionFor(forms, stored)}', or send {field}";
    }

    // Null if the class has keys with and without an extension, or keys that are texts.
    private bool? IsCompound(GrainKeys forms)
    {
        if (forms.KindOf(Type) is not (KeyKind.Integer or KeyKind.Guid))
        {
            return null;
        }

        var grain = forms.ClassOf(Type)!;
        var isPlain =
            grain.IsAssignableTo(typeof(IGrainWithIntegerKey)) || grain.IsAssignableTo(typeof(IGrainWithGuidKey));
        var isCompound =
            grain.IsAssignableTo(typeof(IGrainWithIntegerCompoundKey))
            || grain.IsAssignableTo(typeof(IGrainWithGuidCompoundKey));
        return isPlain == isCompound ? null : isCompound;
    }

    private string DescribeKeys(GrainKeys forms)
    {
        var isGuid = forms.KindOf(Type) is KeyKind.Guid;
        var example = isGuid ? "0f8fad5b-d9cb-469f-a165-70867728950e" : "42";
        var extension = IsCompound(forms) is true ? "+extension" : "";
        return $"{(isGuid ? "GUID" : "integer")} keys, such as {example}{extension}";
    }
}
