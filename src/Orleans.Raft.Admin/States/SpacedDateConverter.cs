using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>Reads dates in ISO 8601, and also with a space for the T, as databases and people write them.</summary>
internal static class SpacedDateConverter
{
    private const DateTimeStyles Styles = DateTimeStyles.RoundtripKind | DateTimeStyles.AllowInnerWhite;

    private static readonly string[] Formats = ["yyyy-MM-dd HH:mm:ss.FFFFFFFK", "yyyy-MM-dd HH:mmK"];

    public static JsonConverter OfDateTime { get; } =
        new Converter<DateTime>(JsonMetadataServices.DateTimeConverter, static text =>
            DateTime.TryParseExact(text, Formats, CultureInfo.InvariantCulture, Styles, out var time) ? time : null
        );

    public static JsonConverter OfDateTimeOffset { get; } =
        new Converter<DateTimeOffset>(JsonMetadataServices.DateTimeOffsetConverter, static text =>
            DateTimeOffset.TryParseExact(text, Formats, CultureInfo.InvariantCulture, Styles, out var time)
                ? time
                : null
        );

    private sealed class Converter<T>(JsonConverter<T> iso, Func<string?, T?> parse) : JsonConverter<T>
        where T : struct
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            parse(reader.GetString()) ?? iso.Read(ref reader, typeToConvert, options);

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            iso.Write(writer, value, options);
    }
}
