using System.Globalization;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The values that samples give to members of simple types, and their texts, by which they are compared.</summary>
/// <remarks>Stored samples have these texts, so the text of a value must never change.</remarks>
internal static class SimpleValues
{
    private const int MaxEnumValues = 256;

    private static readonly DateTime Day = new(2001, 2, 3, 0, 0, 0, DateTimeKind.Utc);

    // A third value is one that the next narrower type can't hold.
    private static readonly Dictionary<Type, object[]> Values = new object[][]
    {
        ["one", "other"],
        [true, false],
        ['a', 'b'],
        [(sbyte)1, (sbyte)2],
        [(byte)1, (byte)2],
        [(short)1, (short)2, (short)(1 << 10)],
        [(ushort)1, (ushort)2, (ushort)(1 << 10)],
        [1, 2, 1 << 20],
        [1U, 2U, 1U << 20],
        [1L, 2L, 1L << 40],
        [1UL, 2UL, 1UL << 40],
        [1F, 2F, 2.5F],
        [1D, 2D, 1234567.890625],
        [1M, 2M, 1234567.890625M],
        [new Guid(1, 0, 0, new byte[8]), new Guid(2, 0, 0, new byte[8])],
        [Day, Day.AddDays(1)],
        [new DateTimeOffset(Day), new DateTimeOffset(Day.AddDays(1))],
        [DateOnly.FromDateTime(Day), DateOnly.FromDateTime(Day.AddDays(1))],
        [new TimeOnly(1, 0), new TimeOnly(2, 0)],
        [TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2)],
        [new Uri("urn:one"), new Uri("urn:other")],
        [GrainId.Create("sample", "one"), GrainId.Create("sample", "other")],
    }.ToDictionary(static values => values[0].GetType());

    public static bool IsSimple(Type type) => type.IsEnum || Values.ContainsKey(type);

    public static IEnumerable<(object Value, bool IsLarge)> Of(Type type) =>
        type.IsEnum
            ? Enum.GetValues(type).Cast<object>().Distinct().Take(MaxEnumValues).Select(static one => (one, false))
            : Values[type].Select(static (one, place) => (one, place == 2));

    /// <summary>A text that is the same for equal values of different types, such as 1 as an int and as a decimal.</summary>
    public static string TextOf(object? value) =>
        value switch
        {
            null => "null",
            Enum choice => Enum.IsDefined(choice.GetType(), choice) ? $"{choice}={choice:D}" : $"{choice:D}",
            DateTime time => TextOf(
                new DateTimeOffset(time.Kind is DateTimeKind.Local ? time.ToUniversalTime().Ticks : time.Ticks, default)
            ),
            DateOnly day => TextOf(day.ToDateTime(default)),
            DateTimeOffset time => time.UtcDateTime.ToString("s", CultureInfo.InvariantCulture),
            decimal number => number.ToString("G29", CultureInfo.InvariantCulture),
            _ when IsSimple(value.GetType()) => Convert.ToString(value, CultureInfo.InvariantCulture)!,
            _ => StateShapes.NameOf(value.GetType()),
        };

    /// <summary>Whether two texts are those of the same stored value. An enum value counts by its number.</summary>
    public static bool AreSameValue(string one, string other) => one.Split('=')[^1] == other.Split('=')[^1];
}
