using Orleans.Raft.Storage.States;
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

    private static TypedSerializer SerializerOf(CompiledRelease release, int number) =>
        TypedSerializer.For(release.KindOf(number).Stored, release.With(CompiledRelease.Binary).Serializers.Writer!);

    private sealed record Case(string Name, string? Misread, string Value, string Sent, string Received);
}
