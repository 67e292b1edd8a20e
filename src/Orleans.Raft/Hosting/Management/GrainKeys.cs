using System.Collections.Concurrent;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;

namespace Orleans.Raft.Hosting;

/// <summary>What a grain's key is in the program.</summary>
internal enum KeyKind
{
    /// <summary>This silo has no class for the grain type, or the class has keys of several kinds.</summary>
    Unknown,
    String,
    Integer,
    Guid,
}

/// <summary>
/// Translates between the two forms of a grain's key. The stored form is that of a <see cref="GrainId"/>, in which 42
/// is <c>2A</c> and a GUID has no hyphens. The program's form is what <c>GetGrain</c> was given. In both, the extension
/// of a compound key follows a plus sign. Only the grain's class tells whether the stored <c>42</c> is a text or 66.
/// </summary>
internal sealed class GrainKeys(IServiceProvider services)
{
    private readonly ConcurrentDictionary<string, (Type? Class, KeyKind Kind)> _types = new();

    /// <summary>Those of the silo whose classes it knows.</summary>
    public IServiceProvider Services => services;

    /// <summary>
    /// The key as the program wrote it; null if it has no such form. For an unknown kind it is a guess.
    /// </summary>
    public static string? ToProgram(KeyKind kind, string stored)
    {
        var (head, rest) = Split(stored);
        return kind switch
        {
            KeyKind.String => stored,
            not KeyKind.Integer when Guid.TryParseExact(head, "N", out var guid) && $"{guid:N}" == head =>
                $"{guid}{rest}",
            not KeyKind.Guid
                when long.TryParse(head, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
                    && $"{number:X}" == head => number.ToString(CultureInfo.InvariantCulture) + rest,
            _ => null,
        };
    }

    /// <summary>The stored keys that a program's key can mean: at most one, unless the kind is unknown.</summary>
    public static string[] ToStored(KeyKind kind, string written)
    {
        var (head, rest) = Split(written);
        string?[] readings =
        [
            kind is KeyKind.String or KeyKind.Unknown ? written : null,
            kind is KeyKind.Guid or KeyKind.Unknown && Guid.TryParse(head, out var guid) ? $"{guid:N}{rest}" : null,
            kind is KeyKind.Integer or KeyKind.Unknown
            && long.TryParse(head, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
                ? $"{number:X}{rest}"
                : null,
        ];
        return [.. readings.OfType<string>().Distinct()];
    }

    /// <summary>Whether a stored key is a given one, or a compound key that extends it.</summary>
    public static bool Extends(KeyKind kind, string stored, string given) =>
        stored == given || (kind != KeyKind.String && stored.StartsWith($"{given}+", StringComparison.Ordinal));

    public Type? ClassOf(string type) => Find(type).Class;

    public KeyKind KindOf(string type) => Find(type).Kind;

    public string? ProgramKeyOf(string type, string stored) => ToProgram(KindOf(type), stored);

    /// <summary>Whether a grain's key, as the program wrote it, is a given one or extends it.</summary>
    public bool Matches(string type, string stored, string written) =>
        ToStored(KindOf(type), written).Any(given => Extends(KindOf(type), stored, given));

    /// <summary>A grain for people: with the program's key, and then the stored one if that differs.</summary>
    public string Describe(string type, string stored)
    {
        var written = ProgramKeyOf(type, stored);
        if (written is null || written == stored)
        {
            return $"{type}/{stored}";
        }

        return KindOf(type) is KeyKind.Unknown
            ? $"{type}/{stored} (key {written} in the program, unless it is a string)"
            : $"{type}/{written} (stored as {stored})";
    }

    /// <inheritdoc cref="Describe(string, string)"/>
    public string Describe(GrainId grain) => Describe(grain.Type.ToString()!, grain.Key.ToString());

    /// <summary>
    /// The grain whose id a text is; null unless this silo has its class. A type may contain slashes.
    /// </summary>
    public (string Type, string Key)? Parse(string id) =>
        Enumerable
            .Range(1, Math.Max(0, id.Length - 1))
            .Where(at => id[at] == '/' && ClassOf(id[..at]) is not null)
            .Select(at => ((string, string)?)(id[..at], id[(at + 1)..]))
            .FirstOrDefault();

    private static (string Head, string Extension) Split(string key) =>
        key.IndexOf('+', StringComparison.Ordinal) is >= 0 and var plus ? (key[..plus], key[plus..]) : (key, "");

    private static KeyKind KindOf(Type grain) =>
        (
            grain.IsAssignableTo(typeof(IGrainWithStringKey)),
            grain.IsAssignableTo(typeof(IGrainWithIntegerKey))
                || grain.IsAssignableTo(typeof(IGrainWithIntegerCompoundKey)),
            grain.IsAssignableTo(typeof(IGrainWithGuidKey)) || grain.IsAssignableTo(typeof(IGrainWithGuidCompoundKey))
        ) switch
        {
            (true, false, false) => KeyKind.String,
            (false, true, false) => KeyKind.Integer,
            (false, false, true) => KeyKind.Guid,
            _ => KeyKind.Unknown,
        };

    private (Type? Class, KeyKind Kind) Find(string type)
    {
        if (_types.TryGetValue(type, out var known))
        {
            return known;
        }

        try
        {
            var classes = services.GetRequiredService<GrainClassMap>();
            known = classes.TryGetGrainClass(GrainType.Create(type), out var grain) ? (grain, KindOf(grain)) : default;
        }
        catch (Exception exception)
            when (exception is TypeLoadException or InvalidOperationException or ArgumentException or IOException)
        {
            // The arguments of a generic grain type name classes that this silo does not have.
            known = default;
        }

        return _types[type] = known;
    }
}
