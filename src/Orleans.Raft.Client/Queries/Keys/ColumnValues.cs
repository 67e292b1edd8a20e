using System.Globalization;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Converts the values of selectors and queries to the one type that their column encodes. A number converts only if
/// nothing is lost, so that a query never matches a value that merely rounds to the one it was given.
/// </summary>
internal static class ColumnValues
{
    /// <summary>Null if values of the type cannot be indexed.</summary>
    public static ColumnType? KindOf(Type type) =>
        Type.GetTypeCode(type) switch
        {
            TypeCode.String or TypeCode.Char => ColumnType.Text,
            >= TypeCode.SByte and <= TypeCode.UInt64 => ColumnType.Integer,
            TypeCode.Single => ColumnType.Single,
            TypeCode.Double => ColumnType.Double,
            TypeCode.Decimal => ColumnType.Decimal,
            TypeCode.Boolean => ColumnType.Boolean,
            TypeCode.DateTime => ColumnType.Instant,
            _ when type == typeof(DateTimeOffset) => ColumnType.Instant,
            _ when type == typeof(Guid) => ColumnType.Guid,
            _ when type == typeof(DateOnly) => ColumnType.Date,
            _ when type == typeof(TimeOnly) => ColumnType.Time,
            _ when type == typeof(TimeSpan) => ColumnType.Duration,
            _ => null,
        };

    /// <exception cref="ArgumentException">The value does not fit the column.</exception>
    public static object Convert(RaftIndexColumn column, object value) =>
        (column.Kind, value) switch
        {
            (_, Enum)
                when column.Kind != ColumnType.Integer || (column.EnumType ?? value.GetType()) != value.GetType() =>
                null,


            (ColumnType.Text, string)
            or
            (ColumnType.Single, float)
            or
            (ColumnType.Double, double)
            or
            (ColumnType.Decimal, decimal)
            or
            (ColumnType.Boolean, bool)
            or
            (ColumnType.Guid, Guid)
            or
            (ColumnType.Instant, DateTimeOffset)
            or
            (ColumnType.Date, DateOnly)
            or
            (ColumnType.Time, TimeOnly)
            or (ColumnType.Duration, TimeSpan) => value,
            (ColumnType.Text, char letter) => letter.ToString(),
            (ColumnType.CaselessText, string or char) => value.ToString()!.ToUpperInvariant(),
            (ColumnType.Instant, DateTime time) => InstantOf(time),
            (ColumnType.Integer, _) => IntegerOf(value),
            (ColumnType.Double, float number) => (double)number,
            (ColumnType.Single, double number) when number.Equals((float)number) => (float)number,
            (ColumnType.Single, _) when IntegerOf(value) is { } whole && (Int128)(float)whole == whole => (float)whole,
            (ColumnType.Double, _) when IntegerOf(value) is { } whole && (Int128)(double)whole == whole =>
                (double)whole,
            (ColumnType.Decimal, _) when IntegerOf(value) is { } whole => (decimal)whole,
            _ => (object?)null,
        }
        ?? throw new ArgumentException(
            $"Column {column.Name} takes {column.EnumType?.Name ?? TypeNameOf(column.Kind)}, and was given a value of "
                + $"type {value.GetType().Name}."
        );

    /// <summary>Checks that a column's values can be returned as a type.</summary>
    /// <exception cref="ArgumentException">They cannot.</exception>
    public static void Require<T>(RaftIndexColumn column)
    {
        var type = Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T);
        var isOtherEnum = type.IsEnum && type != (column.EnumType ?? type);
        if (KindOf(type) != (column.IsText ? ColumnType.Text : column.Kind) || isOtherEnum)
        {
            throw new ArgumentException(
                $"{column.Name} is {column.EnumType?.Name ?? TypeNameOf(column.Kind)}, and cannot be returned as "
                    + $"{type.Name}. Change the type argument."
            );
        }
    }

    /// <summary>A decoded value as a type that <see cref="Require"/> has accepted.</summary>
    /// <exception cref="OverflowException">An integer does not fit the type.</exception>
    public static T As<T>(object value)
    {
        var type = Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T);
        var culture = CultureInfo.InvariantCulture;
        return (T)(
            value switch
            {
                Int128 whole when type.IsEnum => Enum.ToObject(
                    type,
                    System.Convert.ChangeType((decimal)whole, Enum.GetUnderlyingType(type), culture)
                ),
                Int128 whole => System.Convert.ChangeType((decimal)whole, type, culture),
                DateTimeOffset instant when type == typeof(DateTime) => instant.UtcDateTime,
                string text => System.Convert.ChangeType(text, type, culture),
                _ => value,
            }
        );
    }

    /// <summary>The value of an integer or an enum; null for anything else.</summary>
    public static Int128? IntegerOf(object value) =>
        value switch
        {
            Int128 whole when whole >= long.MinValue && whole <= ulong.MaxValue => whole,
            IConvertible number => number.GetTypeCode() switch
            {
                TypeCode.UInt64 => number.ToUInt64(CultureInfo.InvariantCulture),
                >= TypeCode.SByte and <= TypeCode.Int64 => (Int128)number.ToInt64(CultureInfo.InvariantCulture),
                _ => (Int128?)null,
            },
            _ => null,
        };

    /// <summary>
    /// The instant of a time. Serializers keep the instant of a local time, so all silos find the same. A time without
    /// a kind counts as UTC, because silos can have different time zones. The extreme values stand for "not set" and
    /// "never".
    /// </summary>
    public static DateTimeOffset InstantOf(DateTime time) =>
        new(
            time.Kind is DateTimeKind.Local && time != DateTime.MinValue && time != DateTime.MaxValue
                ? time.ToUniversalTime().Ticks
                : time.Ticks,
            TimeSpan.Zero
        );

    private static string TypeNameOf(ColumnType kind) =>
        kind switch
        {
            ColumnType.Text or ColumnType.CaselessText => "a string",
            ColumnType.Integer => "an integer",
            ColumnType.Single => "a float",
            ColumnType.Double => "a double",
            ColumnType.Decimal => "a decimal",
            ColumnType.Boolean => "a bool",
            ColumnType.Guid => "a Guid",
            ColumnType.Instant => "a DateTimeOffset or a DateTime",
            ColumnType.Date => "a DateOnly",
            ColumnType.Time => "a TimeOnly",
            _ => "a TimeSpan",
        };
}
