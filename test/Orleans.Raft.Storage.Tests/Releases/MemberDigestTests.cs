using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.EventSourcing.StateStorage;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>One release sends a value with its digests, and another reads it.</summary>
public sealed class MemberDigestTests
{
    private const string Cents = "[G] class S { [0] int Cents {;} }";
    private const string Paid = "new() { Cents = 500 }";
    private const string Lines = "[G] class S { [0] Dictionary<string, (L, int)> V {;} } [G] class L ";
    private const string Stage = "[G] class S { [0] E V {;} } public enum E ";
    private const string Shapes =
        "[G] class S { [0] List<object> V {;} } [G] class A { [0] int N {;} } [G] class B { [0] int M {;} ";
    private const string Stamped = "[G] class S { [0] int Cents {;} public Guid Own {;} = Guid.NewGuid(); }";
    private const string Linked = "[G] class S { [0] S Next {;} [1] ImmutableArray<int> V {;} }";
    private const string Listed = "[G] class S { [0] Lines V {;} } [G] class Lines : List<int> ";
    private const string Compared = """
        [G] class S { [0] U V {;} } [G] class U {
            public override bool Equals(object o) => o.GetType() == GetType(); public override int GetHashCode() => 1; }
        """;

    private static readonly Case[] Cases =
    [
        new("class to record", "Cents", Paid, Cents, Cents.Replace("class", "record")),
        new("id forgotten", "Cents", Paid, Cents, "[G] class S { [1] int N {;} public int Cents {;} }"),
        new("unsigned", "Cents", Paid, Cents, Cents.Replace("int", "uint")),
        new(
            "nested ids swapped",
            "A",
            """new() { V = new() { ["ann"] = (new() { A = 1, B = 2 }, 3) } }""",
            Lines + "{ [0] int A {;} [1] int B {;} }",
            Lines + "{ [1] int A {;} [0] int B {;} }"
        ),
        new("enum value inserted", "V", "new() { V = E.B }", Stage + "{ A, B }", Stage + "{ A, X, B }"),
        new("enum value unknown", "V", "new() { V = E.X }", Stage + "{ A, X, B }", Stage + "{ A, B }"),
        new("enum value before a moved one", null, "new() { V = E.A }", Stage + "{ A, B }", Stage + "{ A, X, B }"),
        new("enum value renamed", null, "new() { V = E.B }", Stage + "{ A, B }", Stage + "{ A, X, C }"),
        new(
            "member of one subclass",
            null,
            "new() { V = [new A(), new B { N = 1 }] }",
            Shapes + "[1] int N {;} }",
            Shapes + "}"
        ),
        new("member that is not stored", null, Paid, Stamped, Stamped),
        new(
            "member that begins with the time",
            null,
            "new() { At = new DateTime(2001, 1, 1) }",
            "[G] class S { [0] DateTime At {;} }",
            "[G] class S { [1] DateTime At {;} = DateTime.Today; }"
        ),
        new("member set aside", null, Paid, Cents, "[G] class S { [0] int OldCents {;} [1] decimal Cents {;} }"),
        new(
            "setter that limits",
            null,
            Paid,
            Cents,
            "[G] class S { int _c; [0] int Cents { get => _c; set => _c = Math.Min(value, 9); } }"
        ),
        new("cycle", null, "new S() is var s ? s.Next = s : null", Linked, Linked),
        new(
            "two classes with one name in another order",
            null,
            "new() { V = [new A.X { N = 1 }, new B.X { N = 2 }] }",
            Namesakes(1, 2),
            Namesakes(2, 1)
        ),
        new(
            "float widened",
            null,
            "new() { Cents = 1.234567e-15f }",
            Cents.Replace("int", "float"),
            Cents.Replace("int", "decimal")
        ),
        new(
            "collection that gets a member",
            null,
            "new() { V = [1, 2] }",
            Listed + "{ }",
            Listed + "{ [0] int N {;} }"
        ),
        new("equality that expects an object", null, "new() { V = new() }", Compared, Compared),
    ];

    private static readonly Lazy<CompiledRelease> Sender = new(static () =>
        new(
            Cases.Select(static one => $"{one.Sent} public static class T {{ public static S Make() => {one.Value}; }}")
        )
    );

    private static readonly Lazy<CompiledRelease> Receiver = new(static () =>
        new(Cases.Select(static one => one.Received))
    );

    public static TheoryData<string> Names => [.. Cases.Select(static one => one.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_value_is_refused_exactly_if_a_member_would_be_misread(string name)
    {
        var number = Array.FindIndex(Cases, one => one.Name == name);
        var sender = SerializerOf(Sender.Value, number);
        var receiver = SerializerOf(Receiver.Value, number);
        var bytes = sender.Write(Sender.Value.Call(number, "Make"));
        var digests = MemberDigests.Of([sender.Read(bytes)]);

        var error = Record.Exception(() =>
            MemberDigests.Require(digests, [receiver.Read(bytes)], () => [receiver.Read(bytes)])
        );

        Assert.Equal(Cases[number].Misread, error?.Message.Split(" would get another value")[0].Split('.')[^1]);
    }

    // Queues keep these bytes, so a later release must compute the same.
    [Fact]
    public void The_digests_behind_an_event_keep_their_bytes()
    {
        string[] expected =
        [
            "722FF02363F60F98", // .OWNER
            "4842E4E7306CD5C2", // .CENTS
            "E7D06A17B2C8ECB6", // .STAGE
            "C16FDE9BB2C8ECB6", // .STAGE=Paid
            "986E4EAB3463430C", // .STAGE~Shipped
            "2B7A7EF500002040", // .RATE
            "A2A9A7BE0532A960", // .AT
            "972440BF02000000", // .LINES
            "8EB55C53E62B30C3", // .LINES[]
            "0900D1", // Their number, and the end.
        ];
        var serializer = SiloOf(typeof(Invoice)).GetRequiredService<Serializer>();
        var invoice = new Invoice("ann", 500, Tests.Releases.Stage.Paid, 2.5, new(100_000_000_000_000_000), [1, 2]);
        var events = serializer.SerializeToArray<object[]>([invoice]);
        var others = serializer.SerializeToArray<object[]>([invoice with { Cents = 7 }]);
        var digests = Convert.FromHexString(string.Concat(expected));
        byte[] stored = [.. events, .. digests];

        Assert.Equal(stored, EventReader.WithDigests(serializer, events).ToArray());
        Assert.Equal(500, Assert.IsType<Invoice>(Assert.Single(EventReader.ReadEvents(serializer, stored))).Cents);
        Assert.Throws<InvalidDataException>(() => EventReader.ReadEvents(serializer, (byte[])[.. others, .. digests]));
    }

    [Fact]
    public void A_change_that_the_silo_would_convert_passes_as_its_stored_class()
    {
        var change = SentBy(SiloOf(typeof(RoundedWallet)), new Wallet { Cents = 500 });

        Assert.Equal(5, change.GetState<RoundedWallet>()!.Cents);
        Assert.Equal(500, change.GetState<Wallet>()!.Cents);
    }

    [Fact]
    public void A_change_of_an_event_sourced_state_passes_as_the_class_around_it()
    {
        var stored = new GrainStateWithMetaData<Edition>(new() { GlobalVersion = 7 });

        var change = SentBy(SiloOf(typeof(Edition)), stored, new(nameof(Edition), "Printed") { IsLog = false });

        Assert.Equal(7, change.GetState<GrainStateWithMetaData<Edition>>()!.State.GlobalVersion);
    }

    [Fact]
    public void A_change_that_the_silo_cannot_read_goes_without_digests_and_with_one_warning()
    {
        var silo = SiloOf(typeof(Wallet.AsText));

        SentBy(silo, new Wallet { Cents = 500 });
        var change = SentBy(silo, new Wallet { Cents = 7 });

        Assert.Equal(7, change.GetState<Wallet>()!.Cents);
        Assert.Equal([LogLevel.Warning, LogLevel.Debug], (Levels)silo.GetRequiredService<ILogger<MemberDigests>>());
    }

    private static string Namesakes(int first, int second) =>
        $$"""
            [G] class S { [0] ImmutableHashSet<object> V {;} }
            public class A { [G] class X { [0] int N {;} public override int GetHashCode() => {{first}}; } }
            public class B { [G] class X { [0] int N {;} public override int GetHashCode() => {{second}}; } }
            """;

    private static ServiceProvider SiloOf(Type declared)
    {
        var options = new RaftGrainStorageOptions();
        options.AddConversion<Wallet, RoundedWallet>(static old => new(old.Cents / 100));
        return new ServiceCollection()
            .AddSerializer()
            .AddSingleton<ILogger<MemberDigests>>(new Levels())
            .AddKeyedSingleton<DeclaredClassOf>("raft", (GrainType _, string _) => declared)
            .AddKeyedSingleton<ISerializersById>("raft", (services, _) => Create(services))
            .BuildServiceProvider();

        StateSerializers Create(IServiceProvider services)
        {
            var binary = services.GetRequiredService<Serializer>();
            return new(
                "raft",
                new(new OrleansGrainStorageSerializer(binary), IsDefault: false, Silo: null, options.Conversions),
                router: null!,
                new(binary, services),
                new(services),
                TimeProvider.System,
                NullLogger.Instance
            );
        }
    }

    private static RaftStateChange SentBy<T>(ServiceProvider silo, T state, StateWrapper? wrapper = null)
    {
        var payload = silo.GetRequiredService<Serializer>().SerializeToArray(state);
        var grain = GrainId.Create("digested", "ann");
        var change = new RaftStateChange("raft", grain, "state", RaftStateChangeKind.Written, "1", payload, 1)
        {
            Wrapper = wrapper,
        };
        ((IOnDeserialized)change).OnDeserialized(new Arrival(silo));
        change.AddDigests();
        return change;
    }

    private static TypedSerializer SerializerOf(CompiledRelease release, int number) =>
        TypedSerializer.For(release.KindOf(number).Stored, release.With(CompiledRelease.Binary).Serializers.Writer!);

    private sealed record Case(string Name, string? Misread, string Value, string Sent, string Received);

    private sealed class Arrival(IServiceProvider services) : DeserializationContext
    {
        public override IServiceProvider ServiceProvider => services;

        public override object RuntimeClient => throw new NotSupportedException();
    }

    private sealed class Levels : List<LogLevel>, ILogger<MemberDigests>
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => Add(logLevel);
    }
}

[GenerateSerializer]
public sealed record Invoice(string Owner, int Cents, Stage Stage, double Rate, DateTime At, List<int> Lines);

[GenerateSerializer, RaftStateVersion(2)]
public sealed record RoundedWallet(int Cents);

[GenerateSerializer]
public sealed class Edition
{
    // Orleans' class around the state has a member of this name too.
    [Id(0)]
    public int GlobalVersion { get; set; }
}
