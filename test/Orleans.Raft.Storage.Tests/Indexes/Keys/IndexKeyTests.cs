using System.Globalization;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The bytes of index keys and the ranges of queries, in a culture with odd symbols.</summary>
public sealed class IndexKeyTests : IDisposable
{
    private readonly CultureInfo _culture = CultureInfo.CurrentCulture;
    private readonly Random _random;

    public IndexKeyTests(ITestOutputHelper output)
    {
        var seed = Random.Shared.Next();
        output.WriteLine($"seed {seed}");
        _random = new Random(seed);

        // The tests run without the system's culture data, so this one is made by hand.
        var odd = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        (odd.NumberFormat.NumberDecimalSeparator, odd.NumberFormat.NumberGroupSeparator) = (",", ".");
        (odd.NumberFormat.NegativeSign, odd.NumberFormat.PositiveInfinitySymbol) = ("\u2212", "∞");
        (odd.DateTimeFormat.TimeSeparator, odd.DateTimeFormat.ShortDatePattern) = (".", "d.M.yyyy");
        CultureInfo.CurrentCulture = odd;
    }

    public void Dispose() => CultureInfo.CurrentCulture = _culture;

    [Fact]
    public void The_bytes_of_random_tuples_sort_like_their_values_whatever_follows_them()
    {
        for (var round = 0; round < 300; round++)
        {
            var (columns, rows) = NextIndex(40);
            var indexKeys = Array.ConvertAll(rows, row => IndexKey.Encode(columns, row));
            foreach (var (left, right) in rows.Index().SelectMany(_ => rows.Index(), (one, other) => (one, other)))
            {
                var expected = columns
                    .Select(
                        (column, at) =>
                            SampleValues.Compare(left.Item[at], right.Item[at]) * (column.IsDescending ? -1 : 1)
                    )
                    .FirstOrDefault(order => order != 0);
                var (one, other) = (indexKeys[left.Index], indexKeys[right.Index]);
                var found = Math.Sign(IndexKey.Order.Compare(one, other));
                if (found != expected || (found != 0 && one.AsSpan().StartsWith(other)))
                {
                    Assert.Fail($"{string.Join(", ", left.Item)} and {string.Join(", ", right.Item)}: {found}");
                }
            }
        }
    }

    [Fact]
    public void A_term_is_decoded_printed_and_typed_again_from_the_stored_columns_alone()
    {
        for (var round = 0; round < 500; round++)
        {
            var (columns, rows) = NextIndex(20);
            var stored = RaftIndexColumn.Decode(RaftIndexColumn.Encode(columns));
            Assert.True(RaftIndexColumn.AreAlike(columns, stored));
            foreach (var indexKey in rows.Select(row => IndexKey.Encode(columns, row)))
            {
                var texts = stored.Zip(IndexKey.Decode(stored, indexKey), ColumnText.Format);
                var typed = stored.Zip(texts, (column, text) => text is null ? null : ColumnText.Parse(column, text));
                Assert.Equal(indexKey, IndexKey.Encode(stored, [.. typed]));
            }
        }
    }

    [Fact]
    public void The_range_of_a_random_query_contains_exactly_the_terms_whose_values_match()
    {
        for (var round = 0; round < 3000; round++)
        {
            var (columns, rows) = NextIndex(30);
            var (filter, conditions) = NextQuery(columns, rows);
            foreach (var row in rows)
            {
                var (indexKey, matches) = (
                    IndexKey.Encode(columns, row),
                    conditions.TrueForAll(condition => condition(row))
                );
                Assert.Equal(matches, filter.Ranges.Any(range => range.Contains(indexKey)));
                Assert.Equal(
                    matches,
                    filter.Ranges.Any(range => range.Contains([.. indexKey, byte.MaxValue, byte.MaxValue]))
                );
            }
        }
    }

    [Fact]
    public void Conditions_on_long_texts_match_exactly_the_values_that_meet_them_in_any_column()
    {
        for (var round = 0; round < 1000; round++)
        {
            RaftIndexColumn[] columns =
            [
                Column(typeof(string), _random.Next(2) == 0),
                Column(typeof(string), _random.Next(2) == 0),
                Column(typeof(long)),
            ];
            var rows = new object?[20][];
            for (var row = 0; row < rows.Length; row++)
            {
                rows[row] = [row > 2 ? rows[_random.Next(3)][0] : NextText(), NextText(), (long)_random.Next(2)];
            }

            var (filter, conditions) = NextQuery(columns, rows);
            foreach (var row in rows)
            {
                var indexKey = IndexKey.Encode(columns, row);
                var isFound =
                    filter.Ranges.Any(range => range.Contains(indexKey)) && filter.Check?.Invoke(row) is not false;
                Assert.Equal(conditions.TrueForAll(condition => condition(row)), isFound);
                Assert.Equal((Int128)(long)row[2]!, IndexKey.Decode(columns, indexKey)[2]);
            }
        }

        // Around the lengths at which a text is cut.
        string NextText() =>
            new string('m', _random.GetItems((int[])[0, 46, 47, 48, 505, 508, 509, 510, 2000], 1)[0])
            + string.Concat(_random.GetItems((string[])["a", "m", "z", "語"], _random.Next(3)));
    }

    [Fact]
    public void The_longest_terms_of_a_state_fit_one_list()
    {
        var columns = Enumerable.Repeat(Column(typeof(string)), IndexLimits.MaxColumns).ToArray();
        var indexKey = IndexKey.Encode(columns, [.. columns.Select(static _ => (object?)new string('語', 100_000))]);
        Assert.True(IndexKeyList.Of([.. Enumerable.Repeat(indexKey, IndexLimits.MaxEntries)]).IsWellFormed);
        Assert.Equal($"{new string('語', 170)}…", IndexKey.Decode(columns, indexKey)[0]);
    }

    [Fact]
    public void The_stored_bytes_do_not_change()
    {
        (object Value, string Bytes)[] golden =
        [
            ("", "0200"),
            ("a\0é", "026201C4AA00"),
            ('a', "026200"),
            (0, "0280"),
            (-1, "027F"),
            (256L, "02820100"),
            (-257, "027DFEFF"),
            (ulong.MaxValue, "0288FFFFFFFFFFFFFFFF"),
            (long.MinValue, "02778000000000000000"),
            (Payment.Paid, "0282012C"),
            (true, "028101"),
            (1.0, "02BFF0000000000000"),
            (-2f, "023FFFFFFFFFFFFFFF"),
            (-0.0, "028000000000000000"),
            (double.NaN, "020000000000000000"),
            ("\ud83d", "02F0C0BE00"),
            (new string('a', 510), $"02{string.Concat(Enumerable.Repeat("62", 510))}00"),
            (
                new string('a', 511),
                $"02{string.Concat(Enumerable.Repeat("62", 510))}FF058FC5084B6355A06099BFEF3DE8E360"
            ),
            (0.00m, "0280"),
            (19.950m, "02C2020A0A0600"),
            (-0.05m, "0240F9FF"),
            (Guid.Parse("0f8fad5b-d9cb-469f-a165-70867728950e"), "020F8FAD5BD9CB469FA16570867728950E"),
            (DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(2)), "0288089F7FF5F7B58000"),
            (DateTime.UnixEpoch, "0288089F7FF5F7B58000"),
            (DateTime.UnixEpoch.ToLocalTime(), "0288089F7FF5F7B58000"),
            (new DateTime(1970, 1, 1), "0288089F7FF5F7B58000"),
            (default(DateTime), "0280"),
            (new DateOnly(1970, 1, 1), "02830AF93A"),
            (new TimeOnly(0, 0, 1), "0283989680"),
            (TimeSpan.FromSeconds(-1), "027C676980"),
        ];
        Assert.All(golden, one =>
            Assert.Equal(one.Bytes, Convert.ToHexString(IndexKey.Encode([Column(one.Value.GetType())], [one.Value])))
        );
        RaftIndexColumn[] descending = [Column(typeof(string), true), Column(typeof(Payment?), true)];
        Assert.Equal("FD9DFFFE", Convert.ToHexString(IndexKey.Encode(descending, ["a", null])));
        Assert.Equal(
            "02"
                + "010101580000"
                + "020101580300044F70656E000000000000000000"
                + "0450616964002C01000000000000"
                + "044C6F7374010700000000000000",
            Convert.ToHexString(RaftIndexColumn.Encode(descending))
        );
        Assert.Equal(
            DateTimeOffset.UnixEpoch,
            IndexKey.ToInstant([.. IndexKey.OfInstant(DateTimeOffset.UnixEpoch), 1, 2])
        );
    }

    [Fact]
    public void A_value_converts_to_its_column_only_if_nothing_is_lost()
    {
        Assert.Equal(Encode(typeof(long), 5L), Encode(typeof(long), (byte)5));
        Assert.Equal(Encode(typeof(decimal), 5.0m), Encode(typeof(decimal), 5));
        Assert.Equal(Encode(typeof(float), 0.5f), Encode(typeof(float), 0.5));
        Assert.Equal(512, Encode(typeof(string), new string('x', 510)).Length);
        (Type Type, object Value, string Error)[] refused =
        [
            (typeof(string), 5, "takes a string"),
            (typeof(int), "5", "takes an integer"),
            (typeof(int), 5.5, "takes an integer"),
            (typeof(float), 0.1, "takes a float"),
            (typeof(double), long.MaxValue - 1, "takes a double"),
            (typeof(decimal), 0.1, "takes a decimal"),
            (typeof(Payment), DayOfWeek.Monday, "takes Payment"),
            (typeof(DateTimeOffset), new DateOnly(2027, 1, 5), "takes a DateTimeOffset"),
        ];
        Assert.All(refused, one => AssertRefused(one.Error, () => Encode(one.Type, one.Value)));
    }

    [Theory]
    [InlineData(typeof(string), " null ", " null ")]
    [InlineData(typeof(int), " +42 ", "42")]
    [InlineData(typeof(Payment), "paid", "Paid")]
    [InlineData(typeof(Payment), "-7", "Lost")]
    [InlineData(typeof(float), "0.1", "0.1")]
    [InlineData(typeof(decimal), "19.950", "19.95")]
    [InlineData(typeof(bool), "TRUE", "true")]
    [InlineData(typeof(Guid), "0F8FAD5BD9CB469FA16570867728950E", "0f8fad5b-d9cb-469f-a165-70867728950e")]
    [InlineData(typeof(DateTime), "2027-01-05", "2027-01-05T00:00:00Z")]
    [InlineData(typeof(DateTime), "2027-01-05 9:30", "2027-01-05T09:30:00Z")]
    [InlineData(typeof(DateTime), "2027-01-05T14:30:00.5+01:00", "2027-01-05T13:30:00.5Z")]
    [InlineData(typeof(TimeOnly), "9:30", "09:30:00")]
    [InlineData(typeof(TimeSpan), "2.12:00:00", "2.12:00:00")]
    public void People_type_values_in_the_usual_forms(Type type, string typed, string printed)
    {
        var column = Column(type);
        var indexKey = IndexKey.Encode([column], [ColumnText.Parse(column, typed)]);
        Assert.Equal(printed, ColumnText.Format(column, IndexKey.Decode([column], indexKey)[0]));
    }

    [Theory]
    [InlineData(typeof(int), "4.2", "whole number")]
    [InlineData(typeof(int), "99999999999999999999", "whole number")]
    [InlineData(typeof(Payment), "shipped", "one of Open, Paid, Lost")]
    [InlineData(typeof(decimal), "19,95", "19.95")]
    [InlineData(typeof(DateTime), "01/05/2027", "2027-01-05")]
    [InlineData(typeof(DateOnly), "2027-02-30", "2027-01-05")]
    [InlineData(typeof(TimeSpan), "90", "01:30:00")]
    [InlineData(typeof(TimeSpan), "48:00:00", "with days")]
    [InlineData(typeof(Guid), "42", "a Guid")]
    public void An_ambiguous_or_wrong_text_is_refused_with_the_form(Type type, string typed, string form) =>
        AssertRefused(form, () => ColumnText.Parse(Column(type), typed));

    [Fact]
    public void A_query_that_the_index_cannot_answer_is_refused()
    {
        var filter = new IndexKeyFilter("by-x", [Column(typeof(string)), Column(typeof(int))]);
        AssertRefused("more conditions", () => filter.Equal("a").Equal(1).Equal(2));
        AssertRefused("already limited", () => filter.Above("a", true).Equal(1));
        AssertRefused("already limited", () => filter.Above("a", true).Above("b", true));
        AssertRefused("already limited", () => filter.StartsWith("a").Below("b", true));
        AssertRefused("column of text", () => filter.Equal("a").StartsWith("1"));
        AssertRefused("combinations", () => filter.In(["a", "b"]).In(Enumerable.Range(0, 129).Cast<object?>()));
        AssertRefused("is null", () => filter.Above(null!, true));
        AssertRefused("Index 'by-x'", () => filter.Equal(1));
    }

    internal static void AssertRefused(string reason, Func<object?> action) =>
        Assert.Contains(reason, Assert.ThrowsAny<ArgumentException>(action).Message, StringComparison.Ordinal);

    private static RaftIndexColumn Column(Type type, bool descending = false) =>
        RaftIndexColumn.Of(type, "x => x.X", descending, each: false);

    private static byte[] Encode(Type type, object value) => IndexKey.Encode([Column(type)], [value]);

    // A value is often taken from an earlier row, so that later columns decide, too.
    private (RaftIndexColumn[] Columns, object?[][] Rows) NextIndex(int count)
    {
        var types = _random.GetItems(SampleValues.Types, _random.Next(1, 4));
        var rows = new object?[count][];
        for (var row = 0; row < count; row++)
        {
            rows[row] =
            [
                .. types.Select(
                    (type, at) =>
                        row > 0 && _random.Next(2) == 0 ? rows[_random.Next(row)][at] : SampleValues.Next(type, _random)
                ),
            ];
        }

        return (Array.ConvertAll(types, type => Column(type, _random.Next(2) == 0)), rows);
    }

    private (IndexKeyFilter, List<Predicate<object?[]>>) NextQuery(RaftIndexColumn[] columns, object?[][] rows)
    {
        var (filter, conditions) = (new IndexKeyFilter("x", columns), new List<Predicate<object?[]>>());
        var next = _random.Next(columns.Length + 1);
        foreach (var at in Enumerable.Range(0, next))
        {
            var values = Array.ConvertAll(rows[.._random.Next(1, 4)], row => row[at]);
            filter = values is [var only] ? filter.Equal(only) : filter.In(values);
            conditions.Add(row => values.Any(value => SampleValues.Compare(row[at], value) == 0));
        }

        if (next < columns.Length && rows[1][next] is string prefix && _random.Next(2) == 0)
        {
            conditions.Add(row => row[next] is string text && text.StartsWith(prefix, StringComparison.Ordinal));
            return (filter.StartsWith(prefix), conditions);
        }

        foreach (var side in next < columns.Length ? (int[])[1, -1] : [])
        {
            if (rows[_random.Next(rows.Length)][next] is { } bound && _random.Next(3) is > 0 and var kind)
            {
                filter = side > 0 ? filter.Above(bound, kind == 1) : filter.Below(bound, kind == 1);
                conditions.Add(row => row[next] is { } value && side * SampleValues.Compare(value, bound) >= kind - 1);
            }
        }

        return (filter, conditions);
    }
}
