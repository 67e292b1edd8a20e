using System.Globalization;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// A column's values as people type and read them. It needs only the stored description of the column, and does not
/// depend on the culture or the time zone.
/// </summary>
internal static class ColumnText
{
    private const NumberStyles Real = NumberStyles.Float;

    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;
    private static readonly string[] Times = ["H:mm", "H:mm:ss.FFFFFFF"];
    private static readonly string[] Instants =
    [
        "yyyy-MM-dd",
        .. Times.SelectMany(time => new[] { $"yyyy-MM-dd'T'{time}K", $"yyyy-MM-dd {time}K" }),
    ];

    /// <exception cref="ArgumentException">The text is no value of the column. The message shows the form.</exception>
    public static object Parse(RaftIndexColumn column, string text)
    {
        if (column.IsText)
        {
            return text;
        }

        if (TryParse(column, text.Trim()) is not { } value)
        {
            throw new ArgumentException($"'{text}' is no value for column {column.Name}. Type {FormOf(column)}.");
        }

        if (IsOutOfRange(value, text))
        {
            throw new ArgumentException($"'{text}' is too large or too near zero for column {column.Name}.");
        }

        return value;
    }

    /// <summary>A decoded value in a form that <see cref="Parse"/> reads; null for null.</summary>
    public static string? Format(RaftIndexColumn column, object? value) =>
        value switch
        {
            null => null,
            bool truth => truth ? "true" : "false",
            Int128 whole when column.Members.FirstOrDefault(member => member.Value == whole).Name is { } name => name,
            DateTimeOffset instant => instant.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'", Invariant),
            DateOnly date => date.ToString("yyyy-MM-dd", Invariant),
            TimeOnly time => time.ToString("HH:mm:ss.FFFFFFF", Invariant),
            _ => Convert.ToString(value, Invariant),
        };

    /// <summary>How a value of the column is typed.</summary>
    public static string FormOf(RaftIndexColumn column) =>
        column.Kind switch
        {
            ColumnType.Text => "any text",
            ColumnType.CaselessText => "any text, in upper or lower case",
            ColumnType.Integer when !column.Members.IsEmpty =>
                $"one of {string.Join(", ", column.Members.Select(member => member.Name))}, or a whole number",
            ColumnType.Integer => "a whole number such as 42",
            ColumnType.Single or ColumnType.Double or ColumnType.Decimal => "a number such as 19.95",
            ColumnType.Boolean => "true or false",
            ColumnType.Guid => "a Guid such as 0f8fad5b-d9cb-469f-a165-70867728950e",
            ColumnType.Instant => "a time such as 2027-01-05 or 2027-01-05T14:30 (both UTC), or 2027-01-05T14:30+01:00",
            ColumnType.Date => "a date such as 2027-01-05",
            ColumnType.Time => "a time of day such as 14:30 or 14:30:15",
            _ => "a duration such as 01:30:00 or, with days, 2.12:00:00",
        };

    private static object? TryParse(RaftIndexColumn column, string text) =>
        column.Kind switch
        {
            ColumnType.Integer when Int128.TryParse(text, NumberStyles.Integer, Invariant, out var whole) =>
                ColumnValues.IntegerOf(whole),
            ColumnType.Integer => MemberOf(column, text),
            ColumnType.Single when float.TryParse(text, Real, Invariant, out var number) => number,
            ColumnType.Double when double.TryParse(text, Real, Invariant, out var number) => number,
            ColumnType.Decimal when decimal.TryParse(text, Real, Invariant, out var number) => number,
            ColumnType.Boolean when bool.TryParse(text, out var truth) => truth,
            ColumnType.Guid when Guid.TryParse(text, out var guid) => guid,
            ColumnType.Instant
                when DateTimeOffset.TryParseExact(
                    text,
                    Instants,
                    Invariant,
                    DateTimeStyles.AssumeUniversal,
                    out var instant
                ) => instant,
            ColumnType.Date when DateOnly.TryParseExact(text, "yyyy-MM-dd", Invariant, default, out var date) => date,
            ColumnType.Time when TimeOnly.TryParseExact(text, Times, Invariant, default, out var time) => time,

            // The format also reads a single number, as days, which is rarely what it means.
            ColumnType.Duration
                when text.Contains(':', StringComparison.Ordinal)
                    && TimeSpan.TryParseExact(text, "c", Invariant, out var duration) => duration,
            _ => (object?)null,
        };

    // Parsing rounds such numbers to infinity or zero, and the query would find those.
    private static bool IsOutOfRange(object value, string text) =>
        value is float or double or decimal
        && Convert.ToDouble(value, Invariant) is 0 or double.PositiveInfinity or double.NegativeInfinity
        && text.Split('e', 'E')[0].AsSpan().ContainsAnyInRange('1', '9');

    private static Int128? MemberOf(RaftIndexColumn column, string text)
    {
        var similar = column.Members.Where(member => member.Name.Equals(text, StringComparison.OrdinalIgnoreCase));
        var found = similar.Count() > 1 ? similar.Where(member => member.Name == text) : similar;
        return found.Select(member => (Int128?)member.Value).FirstOrDefault();
    }
}
