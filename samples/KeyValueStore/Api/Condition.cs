using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace KeyValueStore;

/// <summary>The preconditions of a request: <c>If-Match</c> and <c>If-None-Match</c>.</summary>
/// <param name="IfMatch">ETags of which one must be the stored one; "*" for any value; null without the header.</param>
/// <param name="IfNoneMatch">ETags of which none may be the stored one; "*" for "there must be no value"; null without
/// the header.</param>
[GenerateSerializer]
[Immutable]
[Alias("kv-condition")]
internal sealed record Condition([property: Id(0)] string[]? IfMatch, [property: Id(1)] string[]? IfNoneMatch)
{
    private const string Any = "*";

    public static readonly Condition None = new(null, null);

    /// <summary>Reads the headers; false if one is no list of entity tags.</summary>
    public static bool TryParse(IHeaderDictionary headers, [NotNullWhen(true)] out Condition? condition)
    {
        condition = null;
        if (
            !TryParse(headers.IfMatch, isWeakEqual: false, out var match)
            || !TryParse(headers.IfNoneMatch, isWeakEqual: true, out var none)
        )
        {
            return false;
        }

        condition = match is null && none is null ? None : new Condition(match, none);
        return true;
    }

    /// <summary>Whether a stored ETag (null: no value) meets the conditions.</summary>
    public bool Holds(string? stored) => IsMatched(stored) && !IsNoneMatched(stored);

    /// <summary>Whether <c>If-Match</c> lets a request pass.</summary>
    public bool IsMatched(string? stored) =>
        IfMatch is null || (stored is not null && (IfMatch is [Any] || IfMatch.Contains(Quoted(stored))));

    /// <summary>Whether <c>If-None-Match</c> stops a request.</summary>
    public bool IsNoneMatched(string? stored) =>
        IfNoneMatch is not null && stored is not null && (IfNoneMatch is [Any] || IfNoneMatch.Contains(Quoted(stored)));

    private static string Quoted(string stored) => $"\"{stored}\"";

    // A weak tag may say that there is nothing new, but never that a change is safe.
    private static bool TryParse(StringValues header, bool isWeakEqual, out string[]? tags)
    {
        tags = EntityTagHeaderValue.TryParseStrictList(header, out var parsed)
            ? [.. parsed.Where(tag => isWeakEqual || !tag.IsWeak).Select(tag => $"{tag.Tag}")]
            : null;
        return header.Count == 0 || tags is not null;
    }
}
