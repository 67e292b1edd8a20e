using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Serialization;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A round trip's losses are found and named, and a complete copy raises no alarm.</summary>
public sealed class StateComparisonTests
{
    private const string Prefix = "Orleans.Raft.Storage.Tests.Provider.StateComparisonTests.";

    private static readonly Serializer Binary = new ServiceCollection()
        .AddSerializer()
        .BuildServiceProvider()
        .GetRequiredService<Serializer>();

    public static TheoryData<object, object> Different { get; } =
        new()
        {
            { 1, 1L },
            { "a", "A" },
            { DateTime.UnixEpoch, DateTime.SpecifyKind(DateTime.UnixEpoch, DateTimeKind.Unspecified) },
            { DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(1)) },
            { new Stack<int>([1, 2]), new Stack<int>([2, 1]) },
            { new HashSet<int>([1, 2]), new HashSet<int>([1, 3]) },
            { new HashSet<string>(StringComparer.OrdinalIgnoreCase), new HashSet<string>() },
            {
                new Dictionary<int, int> { [1] = 2 },
                new Dictionary<int, int> { [1] = 3 }
            },
            { new List<int>([1]), new List<int>([1, 1]) },
            { (1, "a"), (1, "b") },
            { GrainId.Create("a", "b"), GrainId.Create("a", "c") },
        };

    [Fact]
    public void Each_member_that_the_binary_serializer_skips_is_named_once()
    {
        var account = new Account
        {
            Credit = 99.5m,
            Field = 1,
            Hidden = 2,
            Lines = [new(1) { Note = "a" }, new(2) { Note = "b" }],
        };
        account.Tags.Add("new");
        string[] lost = ["Account.Credit", "Account.Field", "Account.Hidden", "Account.Tags", "Line.Note"];
        Assert.Equal(lost.Select(static name => Prefix + name), ChangedByRoundTrip(account));
        Assert.Equal(
            [$"{Prefix}Line.Note"],
            ChangedByRoundTrip(account, [.. lost[..^1].Select(static name => Prefix + name)])
        );
    }

    [Fact]
    public void A_member_that_is_skipped_but_has_its_initial_value_is_no_loss() =>
        Assert.Empty(ChangedByRoundTrip(new Account()));

    [Fact]
    public void Complete_copies_of_common_types_are_equal()
    {
        var (shared, many) = (new Line(7), Enumerable.Range(0, 1000).ToDictionary(static key => $"{key}"));
        var emptied = new Dictionary<string, int>(many, StringComparer.OrdinalIgnoreCase);
        emptied.Remove("3");
        object?[] values =
        [
            null,
            1.10m,
            double.NaN,
            'x',
            DayOfWeek.Friday,
            Guid.NewGuid(),
            DateTime.UnixEpoch,
            DateTimeOffset.UnixEpoch,
            TimeSpan.MaxValue,
            DateOnly.MaxValue,
            new Uri("a/b", UriKind.Relative),
            new Version(1, 2),
            IPAddress.Loopback,
            typeof(int),
            new byte[] { 1 },
            new ReadOnlyMemory<byte>([1, 2, 3], 1, 1),
            new int[2, 2],
            shared,
            shared,
            (shared, 1),
            Tuple.Create(1, shared),
            GrainId.Create("a", "b"),
            StreamId.Create("a", "b"),
            new Providers.Streams.Common.EventSequenceTokenV2(1, 2),
            many,
            emptied,
            new ConcurrentDictionary<string, int>(many),
            many.ToImmutableDictionary(),
            many.Keys.ToImmutableHashSet(),
            new Dictionary<string, int>(StringComparer.Ordinal),
            new SortedDictionary<string, int>(many),
            new SortedSet<int>([2, 1]),
            new Queue<Line>([shared]),
            new HashSet<Link>([new(), new() { Next = new() }]),
            default(ImmutableArray<int>),
            ImmutableArray.Create(1),
            new List<int>(100),
        ];
        Assert.All(values, static value => Assert.Empty(ChangedByRoundTrip(value)));
        Assert.Empty(ChangedByRoundTrip(values));
    }

    [Theory]
    [MemberData(nameof(Different), DisableDiscoveryEnumeration = true)]
    public void A_value_that_differs_is_found(object original, object copy) =>
        Assert.Equal(["the state itself"], StateComparison.FindChanged(original, copy, []).Keys);

    [Fact]
    public void A_collection_may_come_back_as_another_kind_or_as_a_set_in_another_order()
    {
        Assert.Empty(
            StateComparison.FindChanged<IReadOnlyList<int>>(Enumerable.Range(1, 2).ToArray(), new List<int>([1, 2]), [])
        );
        Assert.Empty(StateComparison.FindChanged(new HashSet<int>([1, 2]), [2, 1], []));
    }

    [Fact]
    public void A_ring_that_is_longer_than_the_stack_is_compared_to_its_end()
    {
        Assert.Empty(StateComparison.FindChanged(Ring(0), Ring(0), []));
        Assert.Equal([$"{Prefix}Link.Value"], StateComparison.FindChanged(Ring(0), Ring(1), []).Keys);

        static Link Ring(int lastValue)
        {
            var last = new Link { Value = lastValue };
            return last.Next = Enumerable
                .Range(0, 30_000)
                .Aggregate(last, static (next, _) => new Link { Next = next });
        }
    }

    private static string[] ChangedByRoundTrip<T>(T state, params string[] transient) =>
        [.. StateComparison.FindChanged(state, Binary.Deserialize<T>(Binary.SerializeToArray(state)), transient).Keys];

#pragma warning disable ORLEANS0004 // The members without [Id] are the subject.
    [GenerateSerializer]
    internal sealed class Account
    {
        public int Field;

        [Id(0)]
        public List<Line> Lines { get; set; } = [];

        public decimal Credit { get; set; }

        public List<string> Tags { get; } = [];

        [field: NonSerialized]
        public int Hidden { get; set; }
    }

    [GenerateSerializer]
    internal sealed record Line(int Number)
    {
        public string? Note { get; init; }

        // As an entity's, its equality looks only at the key.
        public bool Equals(Line? other) => Number == other?.Number;

        public override int GetHashCode() => Number;
    }
#pragma warning restore ORLEANS0004

    [GenerateSerializer]
    internal sealed class Link
    {
        [Id(0)]
        public Link? Next { get; set; }

        [Id(1)]
        public int Value { get; set; }
    }
}
