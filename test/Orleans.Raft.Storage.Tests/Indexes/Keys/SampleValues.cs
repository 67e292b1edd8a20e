using System.Text;

namespace Orleans.Raft.Storage.Tests.Provider;

internal enum Payment : long
{
    Lost = -7,
    Open = 0,
    Paid = 300,
}

/// <summary>Values of every type that can be indexed, and their order as .NET has it.</summary>
internal static class SampleValues
{
    public static readonly Type[] Types =
    [
        typeof(string),
        typeof(long),
        typeof(ulong),
        typeof(Payment),
        typeof(float),
        typeof(double),
        typeof(decimal),
        typeof(bool),
        typeof(Guid),
        typeof(DateTimeOffset),
        typeof(DateTime),
        typeof(DateOnly),
        typeof(TimeOnly),
        typeof(TimeSpan),
    ];

    private static readonly string[] Letters = ["\0", "\u0001", "a", "I", "i", "İ", "ı", "\uFFFF", "😀", "\U0010FFFF"];
    private static readonly double[] Reals =
    [
        0.0,
        -0.0,
        double.Epsilon,
        double.MaxValue,
        double.PositiveInfinity,
        0.1,
        double.NaN,
    ];
    private static readonly decimal[] Decimals = [0m, 0.00m, 1m, 1.0m, 10m, 100.00m, 1e-28m, decimal.MaxValue, 0.1m];

    /// <summary>Small values and extremes are frequent, so that equal values and neighbors meet.</summary>
    public static object? Next(Type type, Random random)
    {
        var sign = (random.Next(2) * 2) - 1;
        var whole = random.Next(8) == 0 ? long.MaxValue : random.NextInt64() >> random.Next(64);
        var signed = sign < 0 ? ~whole : whole;
        var real = sign * (random.Next(2) == 0 ? Pick(Reals) : Math.ScaleB(random.NextDouble(), random.Next(-99, 99)));
        var ticks = Math.Clamp(whole, TimeSpan.TicksPerDay, DateTime.MaxValue.Ticks - TimeSpan.TicksPerDay);
        object[] all =
        [
            string.Concat(Enumerable.Range(0, random.Next(4)).Select(_ => Pick(Letters))),
            signed,
            unchecked((ulong)signed),
            (Payment)(random.Next(2) == 0 ? 300 : signed),
            (float)real,
            real,
            random.Next(2) == 0
                ? sign * Pick(Decimals)
                : new decimal(Part(), Part(), Part(), sign < 0, (byte)random.Next(29)),
            sign < 0,
            new Guid([.. Enumerable.Range(0, 16).Select(_ => (byte)(random.Next(4) == 0 ? random.Next(256) : 0))]),
            new DateTimeOffset(ticks, TimeSpan.FromHours(random.Next(-2, 3))),
            new DateTime(ticks, DateTimeKind.Utc),
            DateOnly.FromDateTime(new DateTime(ticks)),
            new TimeOnly(whole % TimeSpan.TicksPerDay),
            new TimeSpan(signed),
        ];
        return random.Next(8) == 0 ? null : all[Array.IndexOf(Types, type)];

        T Pick<T>(T[] some) => some[random.Next(some.Length)];

        int Part() => random.Next(2) == 0 ? 0 : random.Next(int.MinValue, int.MaxValue) >> random.Next(32);
    }

    /// <summary>Null comes first, and strings are in the order of their code points.</summary>
    public static int Compare(object? left, object? right) =>
        Math.Sign(
            (left, right) is (string one, string other)
                ? Encoding.UTF8.GetBytes(one).AsSpan().SequenceCompareTo(Encoding.UTF8.GetBytes(other))
                : Comparer<object>.Default.Compare(left, right)
        );
}
