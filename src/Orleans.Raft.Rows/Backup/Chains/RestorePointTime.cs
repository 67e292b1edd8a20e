using System.Globalization;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The times with which operators choose a restore point, and those that they are shown. No culture or time zone
/// affects them.
/// </summary>
internal static partial class RestorePointTime
{
    /// <summary>Completes a help text or an error.</summary>
    public const string Forms =
        "a time with its zone, such as 2027-01-05T14:30:00Z or 2027-01-05T15:30+01:00; 'now'; or how long ago, such as "
        + "90s, 10m, 2h30m or 1d";

    private static readonly long[] UnitSeconds = [86_400, 3600, 60, 1];

    // ISO 8601 in its extended and its basic form, and with a space for the T.
    private static readonly string[] LocalFormats =
    [
        "yyyy-MM-dd'T'HH:mm:ss.FFFFFFF",
        "yyyy-MM-dd'T'HH:mm",
        "yyyy-MM-dd HH:mm:ss.FFFFFFF",
        "yyyy-MM-dd HH:mm",
        "yyyyMMdd'T'HHmmss.FFFFFFF",
        "yyyyMMdd'T'HHmm",
    ];

    private static readonly string[] ZonedFormats =
    [
        .. LocalFormats.SelectMany(static local => (string[])[$"{local}'Z'", $"{local}zzz", $"{local}zz"]),
    ];

    /// <summary>Reads a time in one of the <see cref="Forms"/>.</summary>
    /// <exception cref="ArgumentException">It has another form, is ambiguous, or is in the future.</exception>
    public static DateTimeOffset Parse(string text, DateTimeOffset now)
    {
        text = text.Trim();
        if (text.Equals("now", StringComparison.OrdinalIgnoreCase))
        {
            return now;
        }

        var time = Ago().Match(text) is { Success: true, Length: > 0 } ago ? Before(now, ago) : Absolute(text);
        return time <= now
            ? time
            : throw new ArgumentException(
                $"'{text}' is in the future, since it is {Show(now)} now. Check its zone. For the newest restore point, give 'now'."
            );
    }

    /// <summary>
    /// A time in UTC. It is rounded up to milliseconds, so that the text of a restore point's time chooses that restore
    /// point.
    /// </summary>
    public static string Show(DateTimeOffset time) =>
        RoundUp(time).UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>The time that <see cref="Show(DateTimeOffset)"/> prints.</summary>
    public static DateTimeOffset RoundUp(DateTimeOffset time) =>
        DateTimeOffset.FromUnixTimeMilliseconds(
            time.AddTicks(TimeSpan.TicksPerMillisecond - 1).ToUnixTimeMilliseconds()
        );

    /// <summary>A duration in its two largest units.</summary>
    public static string Show(TimeSpan span)
    {
        if (span.Days > 0)
        {
            return $"{span.Days} d {span.Hours} h";
        }

        if (span.Hours > 0)
        {
            return $"{span.Hours} h {span.Minutes} min";
        }

        if (span.Minutes > 0)
        {
            return $"{span.Minutes} min {span.Seconds} s";
        }

        return string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.###} s");
    }

    private static DateTimeOffset Before(DateTimeOffset now, Match ago)
    {
        var seconds = UnitSeconds
            .Select((unit, place) => unit * long.Parse($"0{ago.Groups[place + 1].Value}", CultureInfo.InvariantCulture))
            .Sum();
        return seconds <= now.ToUnixTimeSeconds()
            ? now.AddSeconds(-seconds)
            : throw new ArgumentException($"'{ago.Value}' ago is before the year 1970.");
    }

    private static DateTimeOffset Absolute(string text)
    {
        // 'date -Ins' prints a comma and nine digits, and .NET reads a point and seven.
        var plain = Fraction().Replace(text.ToUpperInvariant(), ".$1");
        if (Read(ZonedFormats) is { } moment)
        {
            return moment;
        }

        if (Read(LocalFormats) is not null)
        {
            throw new ArgumentException(
                $"'{text}' has no time zone, so it could mean moments that are hours apart. Add Z for UTC, or an "
                    + "offset such as +01:00."
            );
        }

        throw new ArgumentException(
            Read("yyyy-MM-dd", "yyyyMMdd") is not null
                ? $"'{text}' is a whole day, and not one moment. Add the time and its zone, as in 2027-01-05T14:30:00Z."
                : $"'{text}' is not a time, or names one that does not exist. Give {Forms}."
        );

        DateTimeOffset? Read(params string[] formats) =>
            DateTimeOffset.TryParseExact(
                plain,
                formats,
                CultureInfo.InvariantCulture,
                DateTimeStyles.AssumeUniversal | DateTimeStyles.AllowInnerWhite,
                out var time
            )
                ? time
                : null;
    }

    // In lower case only, because 1M may be meant as a month.
    [GeneratedRegex(@"\A(?:([0-9]{1,9})d)?(?:([0-9]{1,9})h)?(?:([0-9]{1,9})m)?(?:([0-9]{1,9})s)?\z")]
    private static partial Regex Ago();

    [GeneratedRegex("[.,]([0-9]{1,7})[0-9]*")]
    private static partial Regex Fraction();
}
