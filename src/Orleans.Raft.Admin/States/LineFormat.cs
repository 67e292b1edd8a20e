using System.Text;
using System.Text.Json;

namespace Orleans.Raft.Admin;

/// <summary>Recognizes the files that people mistake for JSON Lines, of which each line would be refused.</summary>
internal static class LineFormat
{
    private const string Remedy = "Nothing was imported. An import needs one JSON object on each line";

    /// <summary>Throws if the start of a file is that of a JSON array, of indented JSON, or of CSV.</summary>
    public static void RequireLines(ReadOnlySpan<byte> text)
    {
        if (text.StartsWith(Encoding.UTF8.Preamble))
        {
            text = text[Encoding.UTF8.Preamble.Length..];
        }

        text = text.TrimStart(" \t\r\n"u8);
        if (text.StartsWith("["u8))
        {
            throw new AdminException(400, $"The text is a JSON array. {Remedy}, as from: jq -c '.[]' FILE");
        }

        if (text.StartsWith("{"u8) && IsIndented(text))
        {
            throw new AdminException(400, $"The text is indented JSON. {Remedy}, as from: jq -c . FILE");
        }

        var hasObjectLine = text.StartsWith("{"u8) || text.IndexOf("\n{"u8) >= 0;
        if (!hasObjectLine && FirstLineOf(text).ContainsAny(",;\t"u8) && !text.Contains((byte)0))
        {
            throw new AdminException(400, $"The text is CSV. {Remedy}, with the fields type, key and value.");
        }
    }

    private static ReadOnlySpan<byte> FirstLineOf(ReadOnlySpan<byte> text)
    {
        var end = text.IndexOf((byte)'\n');
        return end < 0 ? text : text[..end];
    }

    // Whether the first object is still open on the second line, and goes on there with a member or its end.
    private static bool IsIndented(ReadOnlySpan<byte> text)
    {
        var firstLength = FirstLineOf(text).Length;
        var reader = new Utf8JsonReader(text, isFinalBlock: false, state: default);
        try
        {
            while (reader.Read())
            {
                if (reader.TokenStartIndex > firstLength)
                {
                    return true;
                }

                if (reader is { TokenType: JsonTokenType.EndObject, CurrentDepth: 0 })
                {
                    return false;
                }
            }
        }
        catch (JsonException)
        {
            // A first line that is only wrong is refused by itself.
        }

        return false;
    }
}
