using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>
/// Changes of state classes, with the verdict for the binary serializer, Json.NET and System.Text.Json.
/// </summary>
/// <remarks>
/// A verdict is <c>+</c> if all releases start, <c>-</c> if the last is refused, <c>w</c> if the write of the first
/// fails, and <c>.</c> if the case is not for that serializer. The first release stores the case's state, after
/// that of <c>T.Before</c> if there is one. A release that starts must also read and write it, and be rolled back,
/// unless its verdict is <c>&gt;</c>. The binary serializer needs generated code, which is slow to make, so the gate has
/// its verdict only for the common changes and for every eighth case.
/// </remarks>
public sealed class LayoutTests
{
    private const string Serializers = "BNS";
    private const string Cents = "[G] class S { [0] string Owner {;} [1] int Cents {;} }";
    private const string Owner = "[G] class S { [0] string Owner {;} }";
    private const string Paid = """new() { Owner = "ann", Cents = 500 }""";
    private const string Line = "[G] class L { [0] int A {;} [1] int B {;} }";
    private const string Swapped = "[G] class L { [1] int A {;} [0] int B {;} }";
    private const string One = "new L { A = 1, B = 2 }";
    private const string SharedLine = $"{One} is var l ? new() {{ Second = l, Third = l }} : null";
    private const string SharedList = "new List<int> { 1 } is var l ? new() { V = l, W = l } : null";
    private const string FixedLine = "[G] class L { [0] int A { get; init; } [1] int B { get; init; } }";
    private const string Card = "[G] abstract class P { [0] int Sum {;} } [G] class Card : P { [0] string No {;} }";
    private const string Transparent =
        "[SerializerTransparent] public abstract class B { } [G] class D : B { [0] L V {;} }";
    private const string Checked = "int _c; [9] int C { get => _c; set => _c = value; }";
    private const string Cached = "[field: NonSerialized] [Nj.JsonIgnore, Sj.JsonIgnore] public int Cache {;}";
    private const string View =
        "[G] class View : S { [0] int A {;} public int N { get; private set; } "
        + "public S Set() { N = 5; return this; } }";
    private const string Generic = "[G] abstract class P { } [G] class Q<X> : P { [0] X V {;} [1] int N {;} }";
    private const string Hook =
        "[System.Runtime.Serialization.OnDeserialized] void Up(System.Runtime.Serialization.StreamingContext c)";
    private const string Stage = "[G] class S { [0] E V {;} } public enum E ";
    private const string Based = "[G] class Base { [0] int A {;} } [G] class L : Base { [0] int B {;} }";
    private const string Strings = "[Sj.JsonNumberHandling((Sj.JsonNumberHandling)3)] ";
    private const string Preserve = "s.ReferenceHandler = Sj.ReferenceHandler.Preserve";
    private const string Strict = "s.RespectNullableAnnotations = true; s.DefaultIgnoreCondition = 0";
    private const string CamelCase =
        "s.PropertyNamingPolicy = System.Text.Json.JsonNamingPolicy.CamelCase; "
        + "n.ContractResolver = new Nj.Serialization.CamelCasePropertyNamesContractResolver()";
    private const string Pet = "[G] class S { [0] U V {;} } [G] record Cat(string Name); [G] record Dog(int Age); ";
    private const string CatOrNumber = Pet + "public union U(Cat, int);";
    private const string Classified =
        Pet + "[Sj.JsonUnion(TypeClassifier = typeof(Sj.JsonUnionTypeStructuralClassifier))] public union U(Cat, Dog);";
    private const string Tom = """new() { V = new Cat("Tom") }""";
    private const string Standing = """
        public class X { public int A {;} } [G] struct D { [0] int A; }
        [RegisterConverter] public sealed class Ds : IConverter<X, D> {
            public X ConvertFromSurrogate(in D d) => new() { A = d.A };
            public D ConvertToSurrogate(in X x) => new() { A = x.A }; }
        """;

    private const string GeneratedByTool = """
        [G] class S { [System.CodeDom.Compiler.GeneratedCode("tool", null)] [0] int V {;}
            string _unknown; public S Set() { _unknown = "x"; return this; } }
        """;

    private static readonly string[] AlwaysInGate =
    [
        "added",
        "removed",
        "widened",
        "renamed",
        "another id",
        "id used again",
        "record",
        "unsigned",
        "parameter inserted",
        "enum value inserted",
        "subclass renamed",
        "forgotten id",
        "inside List<L>",
    ];

    private static readonly Case[] Cases =
    [
        new("same", "+++", Paid, Cents, Cents),
        new(
            "added",
            "+++",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} [2] Guid Token {;} = Guid.NewGuid(); [3] int Level {;} = 3;")
        ),
        new("removed", "+++", Paid, Cents, Owner),
        new("widened", "+++", Paid, Cents, Cents.Replace("int", "long")),
        new("widened and back", "+++", Paid, Cents, Cents.Replace("int", "long"), Cents),
        new("renamed", "+--", Paid, Cents, Cents.Replace("Cents", "Balance")),
        new("renamed, nothing stored", "+++", """new() { Owner = "ann" }""", Cents, Cents.Replace("Cents", "Balance")),
        new(
            "renamed with its stored name",
            "+++",
            Paid,
            Cents,
            Cents.Replace(
                "[1] int Cents",
                """[Nj.JsonProperty("Cents"), Sj.JsonPropertyName("Cents")] [1] int Balance"""
            )
        ),
        new(
            "replaced in two steps",
            "+++",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} [2] int Euros {;}"),
            Cents.Replace("[1] int Cents", "[2] int Euros")
        ),
        new("another id", "-++", Paid, Cents, Cents.Replace("[1]", "[2]")),
        new("id used again", "-++", Paid, Cents, Owner, Cents.Replace("Cents", "Visits")),
        new("name used again", "+++", Paid, Cents, Owner, Cents.Replace("[1] int", "[2] long")),
        new("name used again and back", "+++", Paid, Cents, Owner, Cents.Replace("[1] int", "[2] long"), Cents),
        new("old member set aside", "+..", Paid, Cents, Cents.Replace("Cents {;}", "OldCents {;} [2] long Cents {;}")),
        new("record", "-++", Paid, Cents, Cents.Replace("class", "record")),
        new("positional record", "+++", Paid, Cents, "[G] record S(string Owner, int Cents);"),
        new(
            "base class",
            "-++",
            Paid,
            Cents,
            "[G] class B { [1] int Cents {;} } [G] class S : B { [0] string Owner {;} }"
        ),
        new("unsigned", "-++", Paid, Cents, Cents.Replace("int", "uint")),
        new("unsigned with a debt", "---", "new() { Cents = -5 }", Cents, Cents.Replace("int", "uint")),
        new("narrowed", "+++", Paid, Cents, Cents.Replace("int", "short")),
        new("narrowed too far", "---", "new() { Cents = 1 << 20 }", Cents, Cents.Replace("int", "short")),
        new("text", "-+-", Paid, Cents, Cents.Replace("int", "string")),
        new("decimal", "-++", Paid, Cents, Cents.Replace("int", "decimal")),
        new(
            "rounded",
            "---",
            "new() { Cents = 0.123456789012 }",
            Cents.Replace("int", "double"),
            Cents.Replace("int", "float")
        ),
        new("nullable", "+++", Paid, Cents, Cents.Replace("int", "int?")),
        new("nullable with a zero", "+-+", "new()", Cents, Cents.Replace("int", "int?")),
        new("not nullable", "+++", Paid, Cents.Replace("int", "int?"), Cents),
        new("not nullable with a null", "---", "new()", Cents.Replace("int", "int?"), Cents),
        new("initializer", "+++", Paid, Cents, Cents.Replace("Cents {;}", "Cents {;} = 100;")),
        new("initializer with a zero", "+-+", "new()", Cents, Cents.Replace("Cents {;}", "Cents {;} = 100;")),
        new("initializer with a null", "+--", "new()", Cents, Cents.Replace("Owner {;}", """Owner {;} = "nobody";""")),
        new(
            "initializer from the clock",
            "+++",
            "new()",
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} = DateTime.Today.Year;")
        ),
        new(
            "initial element",
            "+-+",
            "new() { V = [1] }",
            "[G] class S { [0] List<int> V {;} = []; }",
            "[G] class S { [0] List<int> V {;} = [7]; }"
        ),
        new(
            "setter that clamps",
            "+++",
            Paid,
            Cents,
            "[G] class S { int _c; [0] string Owner {;} [1] int Cents { get => _c; set => _c = Math.Max(100, "
                + "value); } }"
        ),
        new(
            "hook",
            "+++",
            "new()",
            Cents.Replace(
                "Cents {;}",
                "Cents {;} [System.Runtime.Serialization.OnDeserialized] void "
                    + "Up(System.Runtime.Serialization.StreamingContext c) => Cents = Math.Max(1, Cents);"
            ),
            Cents
        ),
        new(
            "getter that throws",
            "+--",
            "new() { V = [1], Cents = 5 }",
            "[G] class S { [0] List<int> V {;} [1] int Cents {;} public int Top => V.Max(); }",
            "[G] class S { [0] List<int> V {;} [1] int Sum {;} public int Top => V.Max(); }"
        ),
        new(
            "parameter inserted",
            "-++",
            """new("a", "b")""",
            "[G] record S(string Name, string City);",
            "[G] record S(string Name, string Mail, string City);"
        ),
        new(
            "parameter appended",
            "+++",
            """new("a", "b")""",
            "[G] record S(string Name, string City);",
            "[G] record S(string Name, string City, string Mail = null);"
        ),
        new(
            "first parameter removed",
            "-++",
            """new("a", "b")""",
            "[G] record S(string Name, string City);",
            "[G] record S(string City);"
        ),
        new(
            "generated ids",
            "+++",
            Paid,
            Generated("Cents"),
            Generated("Cents").Replace("Cents {;}", "Cents {;} public List<string?>? More {;}")
        ),
        new("generated ids, renamed", "---", Paid, Generated("Cents"), Generated("Balance")),
        new("generated ids, widened", "-++", Paid, Generated("Cents"), Generated("Cents").Replace("int", "long")),
        new(
            "generated ids, annotated",
            "-++",
            Paid,
            Generated("Cents"),
            Generated("Cents").Replace("string", "string?")
        ),
        new("enum value appended", "+++", "new() { V = E.B }", Stage + "{ A, B }", Stage + "{ A, B, C }"),
        new("enum value renamed", "+++", "new() { V = E.B }", Stage + "{ A, B }", Stage + "{ A, X }"),
        new("enum value inserted", "---", "new() { V = E.B }", Stage + "{ A, B }", Stage + "{ A, X, B }"),
        new("enum value inserted above", "+++", "new() { V = E.A }", Stage + "{ A, B }", Stage + "{ A, X, B }"),
        new("enum value inserted first", "---", "new() { V = E.A }", Stage + "{ A, B }", Stage + "{ X, A, B }"),
        new(
            "enum number used again",
            "---",
            "new() { V = E.B }",
            Stage + "{ A, B }",
            Stage + "{ A }",
            Stage + "{ A, X }"
        ),
        new(
            "flag added to all",
            "+++",
            "new() { V = E.All }",
            Flags("A = 1, B = 2, All = A | B"),
            Flags("A = 1, B = 2, C = 4, All = A | B | C")
        ),
        new("flag moved", "---", "new() { V = E.A | E.B }", Flags("A = 1, B = 2"), Flags("A = 1, C = 2, B = 4")),
        new("enum key renamed", "+--", "new() { V = new() { [E.B] = 1 } }", Keyed("A, B"), Keyed("A, X")),
        new("enum key inserted", "-++", "new() { V = new() { [E.B] = 1 } }", Keyed("A, B"), Keyed("A, X, B")),
        new("enum by name", ".++", "new() { V = E.B }", Named("A, B"), Named("A, X, B")),
        new("enum by name, renamed", ".--", "new() { V = E.B }", Named("A, B"), Named("A, X")),
        new("list to array", "+-+", "new() { V = [1] }", Holding("List<int>"), Holding("long[]")),
        new("list to interface", "+++", "new() { V = [1] }", Holding("List<int>"), Holding("IList<int>")),
        new("list to set", "-.-", "new() { V = [1, 1] }", Holding("List<int>"), Holding("HashSet<int>")),
        new(
            "class renamed",
            "+-+",
            $"new() {{ V = {One} }}",
            Holding("L") + Line,
            Holding("M") + Line.Replace(" L ", " M ")
        ),
        new(
            "addresses swapped",
            "-..",
            "new() { A = IPAddress.Loopback }",
            "[G] class S { [0] IPAddress A {;} [1] IPAddress B {;} }",
            "[G] class S { [1] IPAddress A {;} [0] IPAddress B {;} }"
        ),
        Inside("List<L>", $"[{One}]"),
        Inside("L[,]", $"new[,] {{ {{ {One} }} }}"),
        Inside("HashSet<L>", $"[{One}]"),
        Inside("Queue<L>", $"new([{One}])"),
        Inside("Stack<L>", $"new([{One}])"),
        Inside("IReadOnlyList<L>", $"new List<L> {{ {One} }}"),
        Inside("ReadOnlyCollection<L>", $"new([{One}])"),
        Inside("ImmutableArray<L>", $"[{One}]"),
        Inside("ImmutableDictionary<int, L>", $"ImmutableDictionary<int, L>.Empty.Add(1, {One})"),
        Inside("SortedDictionary<int, L>", $"new() {{ {{ 1, {One} }} }}"),
        Inside("Dictionary<L, int>", $"new() {{ {{ {One}, 1 }} }}"),
        Inside("ICollection<L>", $"new HashSet<L> {{ {One} }}"),
        Inside("IList<L>", $"new List<L> {{ {One} }}.AsReadOnly()"),
        Inside("IEnumerable<L>", $"ImmutableArray.Create({One})"),
        Inside("IReadOnlyCollection<L>", $"[{One}]"),
        Inside("IImmutableList<L>", $"ImmutableList.Create({One})"),
        Inside("IDictionary<int, L>", $"new SortedDictionary<int, L> {{ {{ 1, {One} }} }}"),
        Inside("IReadOnlyDictionary<int, L>", $"ImmutableDictionary<int, L>.Empty.Add(1, {One})"),
        Inside("List<P>", $"[new Q(), new Q {{ V = {One} }}]", "[G] class P { } [G] class Q : P { [0] L V {;} }"),
        Inside("D", $"new() {{ V = {One} }}", Transparent),
        Inside("R", $"new({One})", "[G] record R(L V, E? Kind = E.B); public enum E { A, B }"),
        Inside("C", $"new({One})", "[G] class C(L V) { [0] L V {;} = V; }"),
        Inside("Immutable<L>", $"new({One})"),
        Inside("(int, L)", $"(1, {One})"),
        Inside("Tuple<int, L>", $"new(1, {One})"),
        Inside("KeyValuePair<int, L>", $"new(1, {One})"),
        Inside("object", One),
        Inside("Lines", $"[{One}]", "[G] class Lines : List<L> { }"),
        Inside("Box<List<L>>", $"new() {{ V = [{One}] }}", "[G] class Box<X> { [0] X V {;} }"),
        new(
            "inside, nothing stored",
            "+++",
            "new() { V = [] }",
            Holding("List<L>") + Line,
            Holding("List<L>") + Swapped
        ),
        new(
            "subclass added",
            "++.",
            "new() { V = new Card() }",
            Holding("P") + Card,
            Holding("P") + Card + "[G] class Cash : P { }"
        ),
        new(
            "subclass renamed",
            "--.",
            "new() { V = new Card() }",
            Holding("P") + Card,
            Holding("P") + Card.Replace("Card", "Visa")
        ),
        new(
            "subclass renamed with alias",
            "+..",
            "new() { V = new Card() }",
            Holding("P") + Aliased("Card"),
            Holding("P") + Aliased("Visa")
        ),
        new(
            "unused subclass removed",
            "++.",
            "new() { V = new Card() }",
            Holding("P") + Card + "[G] class Cash : P { }",
            Holding("P") + Card
        ),
        new(
            "member of a subclass",
            "--.",
            """new() { V = new Card { No = "7" } }""",
            Holding("P") + Card,
            Holding("P") + Card.Replace("[0] string No", "[0] Guid No")
        ),
        new(
            "shared object removed",
            "+-.",
            "T.Shared()",
            Sharing("[0] L First {;}")
                + "public static partial class T { public static S Shared() { var l = "
                + One
                + "; return new() { First = l, Second = l, Third = l }; } }",
            Sharing("")
        ),
        new(
            "unshared object removed",
            "+++",
            $"new() {{ First = {One}, Second = {One} }}",
            Sharing("[0] L First {;}"),
            Sharing("")
        ),
        new("shared object", "++w", SharedLine, Sharing("")),
        new("shared object with references", "..+", SharedLine, Sharing("") + With(Preserve)),
        new("shared object that can't change", "+++", SharedLine, Sharing("").Replace(Line, FixedLine)),
        new("shared list", "+ww", SharedList, Twice("List<int>")),
        new("shared list with references", "..+", SharedList, Twice("List<int>") + With(Preserve)),
        new("shared list that can't be changed", "+++", SharedList, Twice("IReadOnlyList<int>")),
        new(
            "list that copies of a record share",
            "+++",
            "new R(1, [5]) is var r ? new() { V = [r, r with { N = 2 }] } : null",
            Holding("List<R>") + "[G] record R(int N, List<int> Items);"
        ),
        new(
            "text and number behind object",
            "+.w",
            """new() { V = new() { ["name"] = "tea", ["count"] = 3 } }""",
            Holding("Dictionary<string, object>")
        ),
        new(
            "element behind object",
            "..+",
            "new() { V = System.Text.Json.JsonSerializer.SerializeToElement(3) }",
            Holding("object")
        ),
        new("typed id", "..+", "new() { V = 7 }", Holding("int"), Holding("Id") + TypedId("v.V")),
        new(
            "typed id, other form",
            "..-",
            "new() { V = new(7) }",
            Holding("Id") + TypedId("v.V"),
            Holding("Id") + TypedId("v.V * 2").Replace("r.GetInt32()", "r.GetInt32() / 2")
        ),
        new(
            "parameters with their own getters, swapped",
            "-++",
            """new("ann", "bob")""",
            Route("string From, string To"),
            Route("string To, string From")
        ),
        new(
            "parameters with their own transient fields, swapped",
            "-++",
            """new("ann", "bob")""",
            Route("string From, string To", "[NonSerialized]"),
            Route("string To, string From", "[NonSerialized]")
        ),
        new(
            "bytes with another id",
            "-..",
            "new() { V = new byte[] { 1, 2 } }",
            Holding("ReadOnlyMemory<byte>"),
            Holding("ReadOnlyMemory<byte>").Replace("[0]", "[1]")
        ),
        new(
            "zero bytes with another id",
            "-..",
            "new() { V = new byte[2] }",
            Holding("ReadOnlyMemory<byte>"),
            Holding("ReadOnlyMemory<byte>").Replace("[0]", "[1]")
        ),
        new("class that omits zeros", "..w", "new() { Days = 0 }", Omitting(30) + Before("new() { Days = 3 }")),
        new("class that omits zeros, with an initial value", "..-", "new()", Omitting(0), Omitting(30)),
        new("generated member that is not stored", "+++", "new() { V = 5 }", GeneratedByTool),
        new("generated member with a value", "www", "new S().Set()", GeneratedByTool),
        new("forgotten id", "-++", Paid, Cents, Cents.Replace("[1]", "public")),
        new(
            "transient member",
            "+++",
            Paid,
            Cents,
            Cents.Replace(
                "Cents {;}",
                "Cents {;} [field: NonSerialized] public int Cache {;} readonly object _lock = new();"
            )
        ),
        new("private setter", "+--", Paid, Cents, Cents.Replace("Cents {;}", "Cents { get; private set; }")),
        new(
            "type that is not allowed",
            ".-+",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} [2] X More {;}") + "public class X { public int A {;} }"
        ),
        new("abstract member", "++-", Paid, Cents, Cents.Replace("Cents {;}", "Cents {;} [2] P More {;}") + Card),
        new(
            "subclass in a list",
            "++w",
            """new() { V = [new Gift { Note = "x" }] }""",
            Holding("List<L>") + Line + "[G] class Gift : L { [0] string Note {;} }"
        ),
        new("transient value", "+++", "new() { Cache = 5 }", $"[G] class S {{ {Checked} {Cached} }}"),
        new(
            "transient value in an exact member",
            "+++",
            "new() { V = [new X { Cache = 5 }] }",
            $"[G] class S {{ {Checked} [0] List<X> V {{;}} }} [G] sealed class X {{ [0] int A {{;}} {Cached} }}"
        ),
        new(
            "transient value of a subclass",
            "++.",
            "new() { V = new X { Cache = 5 } }",
            $"[G] class S {{ {Checked} [0] P V {{;}} }} [G] abstract class P {{ }} "
                + $"[G] class X : P {{ [0] int A {{;}} {Cached} }}"
        ),
        new(
            "extension data",
            ".++",
            "new()",
            "[G] class S { [0] int A {;} [Nj.JsonExtensionData, Sj.JsonExtensionData] "
                + "public Dictionary<string, object> More {;} }"
        ),
        new("subclass that is never stored", "+++", Paid, Cents + View + "public class Form : S { }"),
        new("subclass that forgets a member", "www", "new View().Set()", Cents + View),
        new(
            "equality that expects an object",
            "+++",
            "new()",
            $"[G] class S {{ {Checked} public override bool Equals(object o) => ((S)o).C == C; }}"
        ),
        new(
            "overridden property",
            "+++",
            "new() { A = 5 }",
            "[G] class B { [0] virtual int A {;} } [G] class S : B { [0] int C {;} public override int A {;} }"
        ),
        new(
            "required and init-only members",
            "+++",
            "new() { A = 5, V = new[] { 1, 2 }, Tags = { 3 } }",
            "[G] class S { [0] required int A { get; init; } [1] IReadOnlyList<int> V { get; init; } = []; "
                + "[Sj.JsonObjectCreationHandling(Sj.JsonObjectCreationHandling.Populate)] "
                + "[2] HashSet<int> Tags { get; } = []; }"
        ),
        new(
            "inherited parameters",
            "+++",
            "new(5, new(6), 0)",
            "[G] abstract record B(int A); [G] record S(int A, M Sum, int Limit = 30) : B(A); "
                + "[G] readonly record struct M(decimal V);"
        ),
        new(
            "forgotten id that a hook reads",
            "-++",
            Paid,
            Cents,
            Cents.Replace(
                "[1] int Cents {;}",
                "public int Cents {;} [System.Runtime.Serialization.OnDeserialized] void "
                    + "Up(System.Runtime.Serialization.StreamingContext c) => Owner ??= Cents.ToString();"
            )
        ),
        new(
            "zero that starts as 30",
            "+w+",
            "new() { V = 0 }",
            "[G] class S { [0] int V {;} = 30; }" + Before("new()")
        ),
        new(
            "comparer",
            "+ww",
            "new() { V = new(StringComparer.OrdinalIgnoreCase) }",
            Holding("Dictionary<string, int>")
        ),
        new("stack", "+ww", "new() { V = new([1, 2]) }", Holding("Stack<int>")),
        new(
            "exception beside a setter",
            "+..",
            "new() { V = T.Thrown() }",
            $"[G] class S {{ {Checked} [0] Exception V {{;}} }} public static partial class T "
                + $"{{ public static Exception Thrown() "
                + "{ try { throw new InvalidOperationException(); } catch (Exception e) { return e; } } }"
        ),
        new(
            "document of Json.NET",
            ".+.",
            """new() { V = Nj.Linq.JObject.Parse("{ a: 1, b: ['x'] }") }""",
            Holding("Nj.Linq.JObject")
        ),
        new(
            "document of System.Text.Json",
            "..+",
            """new() { V = new() { ["a"] = 1 } }""",
            Holding("System.Text.Json.Nodes.JsonObject")
        ),
        new(
            "forgotten id behind object",
            "w+w",
            "new() { V = new X { B = 5 } }",
            Holding("object") + "[G] class X { [0] int A {;} public int B {;} }"
        ),
        new(
            "forgotten id that a hook sets",
            "w++",
            "new() { Level = 7 }",
            "[SerializationCallbacks(typeof(H))] [G] class S { [0] int A {;} public int Level {;} }"
                + "public class H { public void OnDeserialized(S s) => s.Level = Math.Max(1, s.Level); }"
                + Before("new() { Level = 1 }")
        ),
        new(
            "cache that a hook fills",
            "+++",
            "new() { V = [1] }",
            Hooked("[0] List<int> V {;} HashSet<int> _all;", "_all = [.. V]")
        ),
        Private("cache for a lookup", "+++", "public bool Use() => (_p ??= [.. V]).Contains(1);"),
        Private(
            "cache for a lookup that is reset",
            "+++",
            "public bool Use(int n = 1) => (_p ??= V.Select(v => v + 1).ToList()).Contains(n); "
                + "public void Add(int n) { V.Add(n); _p = null; }"
        ),
        Private("cache that is handed out", ".--", "public List<int> P => _p ??= [.. V]; public void Use() { }"),
        Private("cache that is added to", ".--", "public bool Use() { (_p ??= [.. V]).Add(5); return true; }"),
        Private("cache of an argument", ".--", "public bool Use(int n = 5) => (_p ??= [n, .. V]).Contains(1);"),
        new(
            "cache of objects",
            ".--",
            "new() { V = [1] }",
            Holding("List<int>"),
            "[G] class S { [0] List<int> V {;} Dictionary<int, int[]> _p; "
                + "public object Get(int n) => (_p ??= V.ToDictionary(v => v, v => new int[1]))[n]; }"
        ),
        Private("cache of chance", ".--", "public bool Use() => (_p ??= [Random.Shared.Next(), .. V]).Contains(1);"),
        Private(
            "field behind an ignored property",
            "+++",
            "[Nj.JsonIgnore, Sj.JsonIgnore] public IEnumerable<int> P => _p; public void Use() => _p = [5];"
        ),
        Private(
            "field that an ignored property only uses",
            "---",
            "[Nj.JsonIgnore, Sj.JsonIgnore] public int Count => _p.Count; public void Use() => _p = [5];"
        ),
        new(
            "field for another serializer behind an ignored property",
            "-+-",
            Paid,
            Cents,
            Cents.Replace(
                "Cents {;}",
                "Cents {;} [Nj.JsonProperty] List<int> _p; [Nj.JsonIgnore, Sj.JsonIgnore] public List<int> P => _p;"
            )
        ),
        new(
            "hook that upgrades nested objects",
            "+++",
            $"new() {{ V = [{One}] }}",
            Hooked($"{Checked} [0] List<L> V {{;}}", "foreach (var l in V) l.A = 9") + Line
        ),
        new(
            "subclass in a list that a hook fills",
            "++w",
            """new() { V = [new Gift { Note = "x" }] }""",
            "[G] class S : Sj.IJsonOnDeserialized { [0] List<L> V {;} public void OnDeserialized() => V ??= []; }"
                + Line
                + "[G] class Gift : L { [0] string Note {;} }"
        ),
        new(
            "setter that fills a null",
            "+++",
            "new()",
            """[G] class S { string _n; [0] string N { get => _n; set => _n = value ?? ""; } }"""
        ),
        new(
            "forgotten id of a collection",
            "-++",
            "new()",
            Owner,
            Owner.Replace("Owner {;}", "Owner {;} [1] Lines V {;}")
                + "[G] class Lines : List<int> { [0] int A {;} public string Name {;} }"
        ),
        new(
            "property of a collection",
            "+ww",
            """new() { V = new() { Name = "x" } }""",
            Holding("Lines") + "[G] class Lines : List<int> { [0] string Name {;} }" + Before("new() { V = [] }")
        ),
        new(
            "list that begins with an element",
            "+-+",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} [2] List<int> V {;} = [7];")
        ),
        new(
            "omitted value that is not the initial one",
            "+w+",
            "new() { V = 5 }",
            "[G] class S { [System.ComponentModel.DefaultValue(5)] [0] int V {;} }" + Before("new() { V = 4 }")
        ),
        new(
            "field of a collection",
            "+ww",
            """new() { V = new() { Name = "x" } }""",
            Holding("Lines") + "[G] class Lines : List<int> { [0] string Name; }" + Before("new() { V = [] }")
        ),
        new(
            "get-only member",
            "www",
            "new(5)",
            "[G] class S { [0] int A {;} public S() { } public S(int to) => Level = to; public int Level { "
                + "get; } = 3; }"
                + Before("new()")
        ),
        new(
            "get-only member from the clock",
            "---",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} public DateTime Created { get; } = DateTime.Today;")
        ),
        new("constant member", "+++", Paid, Cents, Cents.Replace("Cents {;}", "Cents {;} readonly int _most = 3;")),
        new(
            "zero in an object that begins filled",
            "+w+",
            "new() { V = new() { B = 2 } }",
            "[G] class S { [0] L V {;} = new() { A = 5 }; }" + Line + Before("new()")
        ),
        new(
            "comparer of an immutable dictionary",
            "+.w",
            "new() { V = ImmutableDictionary.Create<string, int>(StringComparer.OrdinalIgnoreCase) }",
            Holding("ImmutableDictionary<string, int>")
        ),
        new(
            "comparer of a sorted dictionary",
            "+ww",
            "new() { V = new(StringComparer.OrdinalIgnoreCase) }",
            Holding("SortedDictionary<string, int>")
        ),
        new(
            "initial values swapped",
            "-++",
            "new()",
            "[G] class S { [0] int A {;} = 3; [1] int B {;} = 4; }",
            "[G] class S { [1] int A {;} = 3; [0] int B {;} = 4; }"
        ),
        new("alias added", "++.", "new() { V = new Card() }", Holding("P") + Card, Holding("P") + Aliased("Card")),
        new("alias removed", "-+.", "new() { V = new Card() }", Holding("P") + Aliased("Card"), Holding("P") + Card),
        new(
            "subclass renamed with its former name as alias",
            "-..",
            "new() { V = new Card() }",
            Holding("P") + Card,
            Holding("P") + Aliased("Visa").Replace("card", "Card,Shop")
        ),
        new("only subclass declared", ">+.", "new() { V = new Card() }", Holding("P") + Card, Holding("Card") + Card),
        new("discriminator renamed", "..-", "new() { V = new Q() }", Derived("kind"), Derived("type")),
        new(
            "positional record to class",
            "+++",
            """new("ann", 500)""",
            "[G] record S(string Owner, int Cents);",
            Cents
        ),
        new(
            "nested positional record",
            ">++",
            $"new() {{ V = [{One}, {One}] }}",
            Holding("List<L>") + Line,
            Holding("List<L>") + "[G] record L(int A, int B);"
        ),
        new(
            "nested positional record to class",
            "-++",
            "new() { V = [new(1, 2), new(3, 4)] }",
            Holding("List<L>") + "[G] record L(int A, int B);",
            Holding("List<L>") + Line
        ),
        new(
            "old member set aside with a hook",
            "+..",
            Paid,
            Cents,
            Hooked("[0] string Owner {;} [1] int OldCents {;} [2] decimal Cents {;}", "Cents += OldCents; OldCents = 0")
        ),
        new(
            "name passed to another type",
            "+..",
            Paid,
            Cents,
            Cents.Replace("Owner {;}", "Login {;} [2] L Owner {;} = new();") + Line
        ),
        new(
            "required member added",
            "+--",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} [Nj.JsonRequired, Sj.JsonRequired] [2] int Level {;}")
        ),
        new(
            "member becomes required",
            "+++",
            Paid,
            Cents,
            Cents.Replace("[0]", "[Nj.JsonRequired, Sj.JsonRequired] [0]")
        ),
        new(
            "removed from a strict class",
            "+--",
            Paid,
            Cents,
            "[Nj.JsonObject(MissingMemberHandling = Nj.MissingMemberHandling.Error), "
                + "Sj.JsonUnmappedMemberHandling(Sj.JsonUnmappedMemberHandling.Disallow)] "
                + Owner
        ),
        new(
            "no constructor",
            "+--",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} public S(int a) { } public S(string b) { }")
        ),
        new(
            "parameter without a member",
            "++-",
            Paid,
            Cents,
            Cents.Replace("Cents {;}", "Cents {;} public S(int start) => Cents = start;")
        ),
        new("converter of a member renamed", ".++", Paid, Scaled("Tens", 10), Scaled("Dimes", 10)),
        new("converter of a member changed", ".--", Paid, Scaled("Tens", 10), Scaled("Tens", 100)),
        new("surrogate of a type of .NET", "-..", "new() { V = new(1, 2) }", Surrogate(0, 1), Surrogate(1, 0)),
        new("setter removed", "+--", Paid, Cents, Cents.Replace("Cents {;}", "Cents { get; }")),
        new(
            "list made private",
            "+--",
            "new() { V = [1] }",
            Holding("List<int>"),
            "[G] class S { [Id(0)] readonly List<int> _v = []; public IEnumerable<int> V => _v.ToArray(); }"
        ),
        new(
            "made abstract",
            "---",
            $"new() {{ V = {One} }}",
            Holding("L") + Line,
            Holding("L") + Line.Replace("class", "abstract class") + "[G] class M : L { }"
        ),
        new("double to decimal", "+++", "new() { V = 2.5 }", Holding("double"), Holding("decimal")),
        new("decimal rounded", "---", "new() { V = 0.1234567890123456789m }", Holding("decimal"), Holding("double")),
        new(
            "typed id that rejects other values",
            "..+",
            "new() { V = new(7) }",
            Holding("Id") + TypedId("v.V"),
            Holding("Id") + TypedId("v.V").Replace("r.GetInt32()", "r.GetInt32() is 7 ? 7 : throw new Exception()")
        ),
        Inside("object", $"new List<L> {{ {One} }}"),
        Inside("P", $"new Q<L> {{ V = {One} }}", Generic),
        new(
            "generic subclass",
            "--.",
            "new() { V = new Q<int> { N = 5 } }",
            Holding("P") + Generic,
            Holding("P") + Generic.Replace("int N", "Guid N")
        ),
        new(
            "generic subclass of another class",
            "++.",
            "new() { V = new Q<int> { V = 5 } }",
            Holding("P") + Generic + Line,
            Holding("P") + Generic.Replace("N {;}", "N {;} [2] int M {;}") + Swapped
        ),
        new(
            "shared text removed",
            "+++",
            """new() { First = "a", Second = "a", Third = "b", Last = "b" }""",
            "[G] class S { [0] string First {;} [1] string Second {;} [2] string Third {;} [3] string Last {;} }",
            "[G] class S { [1] string Second {;} [2] string Third {;} [3] string Last {;} }"
        ),
        Retyped("int?", "long?", "5", "+++"),
        Retyped("uint", "long", "5", "-++"),
        Retyped("long", "double", "long.MaxValue - 1", "---"),
        Retyped("bool", "int", "true", "---"),
        Retyped("int", "bool", "5", "---"),
        Retyped("Guid", "string", "Guid.NewGuid()", "-++"),
        Retyped("string", "Guid", "\"ann\"", "---"),
        Retyped("string", "List<string>", "\"ann\"", "---"),
        Retyped("DateTime", "DateTimeOffset", "DateTime.UtcNow", "-++"),
        Retyped("DateTime", "DateOnly", "DateTime.UtcNow", "---"),
        Retyped("DateTimeOffset", "DateTime", "DateTimeOffset.UtcNow.ToOffset(new(5, 45, 0))", "---"),
        Retyped("int", "TimeSpan", "5", "---"),
        Retyped("int", "E", "1", "+++", "public enum E { A, B }"),
        Retyped("E", "int", "E.B", "+++", "public enum E { A, B }"),
        Retyped("E", "E?", "E.B", "+++", "public enum E { A, B }"),
        Retyped("E", "F", "E.B", "---", "public enum E { A, B } public enum F { B, A }"),
        Retyped("List<int?>", "List<int>", "[1, null]", "---"),
        Retyped("List<int>", "ImmutableList<int>", "[1]", "-.+"),
        Retyped("HashSet<int>", "List<int>", "[1]", "-.+"),
        Retyped("Queue<int>", "Stack<int>", "new([1, 2])", "---"),
        Retyped("Dictionary<int, int>", "Dictionary<long, long>", "new() { [1] = 2 }", "+.+"),
        Retyped("Dictionary<int, int>", "Dictionary<string, int>", "new() { [1] = 2 }", "--+"),
        Retyped("Dictionary<string, int>", "Dictionary<int, int>", "new() { [\"a\"] = 2 }", "---"),
        Retyped("Dictionary<int, int>", "SortedDictionary<int, int>", "new() { [1] = 2 }", "-.+"),
        Retyped("Dictionary<int, int>", "IReadOnlyDictionary<int, int>", "new() { [1] = 2 }", "+++"),
        Retyped("(int, string)", "(string, int)", "(1, \"a\")", "---"),
        Retyped("(int, int)", "L", "(1, 2)", "---", Line),
        Retyped("Box<int>", "Box<long>", "new() { V = 1 }", "+-+", "[G] class Box<X> { [0] X V {;} }"),
        Retyped("Card", "P", "new() { No = \"7\" }", "-+.", Card),
        Retyped("L", "object", One, "-+.", Line),
        Retyped("object", "L", One, ">+.", Line),
        Changed("class to struct", "+++", One, Line, "class L", "struct L"),
        Changed("class to struct with a null", "---", "null", Line, "class L", "struct L"),
        Changed("struct to class", "+++", One, Line.Replace("class", "struct"), "struct L", "class L"),
        Changed("sealed", "+++", One, Line, "class L", "sealed class L"),
        Changed("field", "+++", One, Line, "A {;}", "A;"),
        Changed("init-only", "+++", One, Line, "int A {;}", "required int A { get; init; }"),
        Changed("empty base class", "-++", One, Line + "[G] class Z { }", "class L", "class L : Z"),
        Changed("base class renamed", "+++", One, Based, "Base", "Entity"),
        Changed("base class merged", "-++", One, Based, "L : Base {", "L { [1] int A {;}"),
        Changed("member ignored", "+++", One, Line, "[0]", "[Nj.JsonIgnore, Sj.JsonIgnore] [0]"),
        Changed("contract without members", ".-.", One, Line, "[G]", "[System.Runtime.Serialization.DataContract] [G]"),
        Changed(
            "name in another case",
            "++-",
            One,
            Line,
            "[0]",
            "[Nj.JsonProperty(\"a\"), Sj.JsonPropertyName(\"a\")] [0]"
        ),
        Changed("names swapped", ".--", One, StoredAs("A", "B"), StoredAs("A", "B"), StoredAs("B", "A")),
        Changed(
            "omitted zero with an initializer",
            "-..",
            "new()",
            "[OmitDefaultMemberValues] " + Line,
            "A {;}",
            "A {;} = 3;"
        ),
        Changed("enum widened", "+++", "L.B", "public enum L { A, B }", "L {", "L : long {"),
        Changed("enum as a byte", "-++", "L.B", "public enum L { A, B }", "L {", "L : byte {"),
        new("enum behind object", "www", "new() { V = E.B }", Holding("object") + "public enum E { A, B }"),
        new(
            "empty list behind object",
            "--.",
            "new() { V = new List<L>() }",
            Holding("object") + Line,
            Holding("object")
        ),
        new(
            "enum elements behind object",
            "--.",
            "new() { V = new List<E> { E.B } }",
            Holding("object") + "public enum E { A, B }",
            Holding("object") + "public enum E { B, A }"
        ),
        new(
            "null behind object",
            "-..",
            "new() { V = new List<L> { new() } }",
            Holding("object") + Line.Replace("int A", "int? A"),
            Holding("object") + Line
        ),
        new("enum as names", ".++", "new() { V = E.B }", Stage + "{ A, B }", Named("A, B")),
        new("enum as numbers", ".+-", "new() { V = E.B }", Named("A, B"), Stage + "{ A, B }"),
        new(
            "enum as names only",
            "..-",
            "new() { V = E.B }",
            Stage + "{ A, B }",
            Stage + "{ A, B }" + With("s.Converters.Add(new Sj.JsonStringEnumConverter(null, false))")
        ),
        new(
            "enum with another stored name",
            ".--",
            "new() { V = E.B }",
            Named($"A, {Called("x")} B"),
            Named($"A, {Called("y")} B")
        ),
        new(
            "enum renamed with its stored name",
            ".++",
            "new() { V = E.B }",
            Named("A, B"),
            Named($"A, {Called("B")} X")
        ),
        new(
            "enum key with another stored name",
            ".-.",
            "new() { V = new() { [E.B] = 1 } }",
            Keyed($"A, {Called("x")} B"),
            Keyed($"A, {Called("y")} B")
        ),
        new("enum elements by name, renamed", ".-.", "new() { V = [E.B] }", Items("A, B"), Items("A, X")),
        new("enum elements by name, inserted", ".+.", "new() { V = [E.B] }", Items("A, B"), Items("A, X, B")),
        new("strings for numbers added", "..+", "new() { V = 1.50m }", Holding("decimal"), Quoted("decimal")),
        new("strings for numbers removed", "..-", "new() { V = 5 }", Quoted("long"), Holding("long")),
        new("strings for elements removed", "..-", "new() { V = [5] }", Quoted("List<long>"), Holding("List<long>")),
        new("strings for no element removed", "..+", "new() { V = [] }", Quoted("List<long>"), Holding("List<long>")),
        new("strings for a class removed", "..-", Paid, Strings + Cents, Cents),
        new("strings for all removed", "..-", Paid, Cents + With("s.NumberHandling = (Sj.JsonNumberHandling)3"), Cents),
        new(
            "strings only read",
            "..+",
            Paid,
            Strings + Cents,
            Cents + With("s.NumberHandling = (Sj.JsonNumberHandling)1")
        ),
        new("strings no longer read", "..-", "new() { V = \"5\" }", Holding("string"), Quoted("int"), Holding("int")),
        new(
            "infinity removed",
            "..-",
            "new() { V = double.PositiveInfinity }",
            Holding("double") + With("s.NumberHandling = (Sj.JsonNumberHandling)4"),
            Holding("double")
        ),
        new("naming policy", ".+-", Paid, Cents, Cents + With(CamelCase)),
        new(
            "naming policy in any case",
            "..>",
            Paid,
            Cents,
            Cents + With($"{CamelCase}; s.PropertyNameCaseInsensitive = true")
        ),
        new(
            "fields excluded",
            "..-",
            Paid,
            Cents.Replace("Cents {;}", "Cents;"),
            Cents.Replace("Cents {;}", "Cents;") + With("s.IncludeFields = false")
        ),
        new(
            "references added",
            "..+",
            $"new() {{ V = [{One}] }}",
            Holding("List<L>") + Line,
            Holding("List<L>") + Line + With(Preserve)
        ),
        new(
            "references removed",
            "..-",
            $"new() {{ V = [{One}] }}",
            Holding("List<L>") + Line + With(Preserve),
            Holding("List<L>") + Line
        ),
        new("unused references removed", "..+", Paid, Cents + With(Preserve), Cents),
        new("shared references removed", "..-", SharedLine, Sharing("") + With(Preserve), Sharing("")),
        new(
            "null no longer allowed",
            "..-",
            "new()",
            Holding("string?") + With(Strict),
            Holding("string") + With(Strict)
        ),
        new("null no longer accepted", ".-.", "new()", Required("AllowNull"), Required("Always")),
        new(
            "format of dates",
            ".-.",
            "new() { V = new(2020, 1, 2) }",
            Holding("DateTime") + With("n.DateFormatString = \"dd.MM.yyyy\""),
            Holding("DateTime") + With("n.DateFormatString = \"MM.dd.yyyy\"")
        ),
        new(
            "converter of dates removed",
            ".-.",
            "new() { V = DateTime.UnixEpoch.AddDays(1) }",
            Holding("DateTime") + With("n.Converters.Add(new Nj.Converters.UnixDateTimeConverter())"),
            Holding("DateTime")
        ),
        new(
            "type names removed",
            ".-.",
            "new() { V = new Card() }",
            Holding("P") + Card,
            Holding("P") + Card + With("n.TypeNameHandling = 0")
        ),
        new(
            "discriminator's value changed",
            "..-",
            "new() { V = new Q() }",
            Derived("kind"),
            Derived("kind").Replace("\"q\"", "\"r\"")
        ),
        new(
            "subclass renamed with its discriminator",
            "..+",
            "new() { V = new Q() }",
            Derived("kind"),
            Derived("kind").Replace("Q", "R")
        ),
        new(
            "own discriminator changed",
            "..-",
            "new() { V = new() }",
            Derived("kind").Replace("typeof(Q)", "typeof(P)"),
            Derived("kind").Replace("typeof(Q), \"q\"", "typeof(P), \"p\"")
        ),
        new(
            "surrogate replaced by the class",
            "+..",
            "new() { V = new() { A = 1 } }",
            Holding("X") + Standing,
            Holding("X") + "[G] class X { [0] int A {;} }"
        ),
        new("union, case added", "..+", Tom, CatOrNumber, CatOrNumber.Replace("int);", "int, bool);")),
        new("union, ambiguous case added", "..-", Tom, CatOrNumber, CatOrNumber.Replace("int);", "int, Dog);")),
        new("union, case removed", "..-", Tom, CatOrNumber, CatOrNumber.Replace("U(Cat,", "U(bool,")),
        new("union, unused case removed", "..+", Tom, CatOrNumber, CatOrNumber.Replace("int);", "bool);")),
        new("union, case renamed", "..+", Tom, CatOrNumber, CatOrNumber.Replace("Cat", "Feline")),
        new("union, member added", "..+", Tom, CatOrNumber, CatOrNumber.Replace("Name", "Name, int Lives")),
        new("union, member renamed", "..-", Tom, CatOrNumber, CatOrNumber.Replace("Name", "Title")),
        new("union, member of another case renamed", "..+", Tom, Classified, Classified.Replace("Age", "Years")),
        new("union, classifier removed", "..-", Tom, Classified, Pet + "public union U(Cat, Dog);"),
        new("union for its case", "..+", Tom, Pet.Replace("U V", "Cat V"), CatOrNumber),
        new("union, ambiguous", "..w", Tom, Pet + "public union U(Cat, Dog);"),
        new("union, value without a sign of its case", "..w", "new() { V = new Cat(null) }", Classified + Before(Tom)),
    ];

    private static readonly ConcurrentDictionary<(bool, bool), Lazy<CompiledRelease[]>> Compiled = new();

    public static TheoryData<string, char> InGate =>
        RunsWhere((number, serializer) => serializer is not CompiledRelease.Binary || IsBinaryInGate(number));

    public static TheoryData<string, char> AtNight =>
        RunsWhere((number, serializer) => serializer is CompiledRelease.Binary && IsBinaryAtNight(number));

    [Theory]
    [MemberData(nameof(InGate))]
    public Task A_change_starts_exactly_if_it_keeps_the_stored_values(string name, char serializer) =>
        JudgeAsync(name, serializer, isNightly: false);

    [Theory]
    [Trait("Suite", "Nightly")]
    [MemberData(nameof(AtNight))]
    public Task So_do_the_other_changes_with_the_binary_serializer(string name, char serializer) =>
        JudgeAsync(name, serializer, isNightly: true);

    // Orleans' generator does not compile a union for the binary serializer.
    [Fact]
    public async Task A_union_is_refused_at_the_start_with_a_serializer_that_would_lose_its_value()
    {
        var number = Array.FindIndex(Cases, static one => one.Name == "union, case added");

        var refusal = await new Deployments(number, CompiledRelease.Newtonsoft).StartAsync(ReleasesOf(number)[0]);

        Assert.Contains($"C{number}.U", refusal);
    }

    [Fact]
    public async Task Accepting_a_loss_names_one_change()
    {
        var number = Array.FindIndex(Cases, static one => one.Name == "inside List<L>");
        var (first, next) = (ReleasesOf(number)[0], ReleasesOf(number)[1]);
        var deployments = new Deployments(number, CompiledRelease.Binary);
        await deployments.StartAsync(first);
        deployments.TryAdd(first, first.Call(number, "Make")!);
        var changes = Regex
            .Matches((await deployments.StartAsync(next))!, "\"(.*?@.*?)\"")
            .Select(static one => one.Groups[1].Value)
            .ToList();
        Assert.Equal(2, changes.Count);

        var options = new RaftGrainStorageOptions { AcceptStateLoss = { changes[0], $"C{number}.L", $"C{number}.S" } };
        var rest = await deployments.StartAsync(next, next.Create(CompiledRelease.Binary, options));
        Assert.Equal([changes[1]], changes.Where(rest!.Contains));

        options.AcceptStateLoss.Add(changes[1]);
        Assert.Null(await deployments.StartAsync(next, next.Create(CompiledRelease.Binary, options)));
        Assert.Null(await deployments.StartAsync(next));
    }

    [Fact]
    public async Task A_state_that_the_previous_release_writes_after_the_check_is_not_misread()
    {
        var number = Array.FindIndex(Cases, static one => one.Name == "unsigned");
        var deployments = new Deployments(number, CompiledRelease.Binary);
        await deployments.StartAsync(ReleasesOf(number)[0]);
        Assert.Null(await deployments.StartAsync(ReleasesOf(number)[1]));

        deployments.TryAdd(ReleasesOf(number)[0], ReleasesOf(number)[0].Call(number, "Make")!);

        Assert.Equal(
            $"C{number}.S.Cents",
            Assert.Single(deployments.ViewOf(ReleasesOf(number)[1]).FindMisread(deployments.Stored[0])).Place
        );
        Assert.Empty(deployments.ViewOf(ReleasesOf(number)[0]).FindMisread(deployments.Stored[0]));
    }

    private static bool IsBinaryInGate(int number) =>
        Cases[number].Verdicts[0] is not '.' && (number % 8 == 0 || AlwaysInGate.Contains(Cases[number].Name));

    private static bool IsBinaryAtNight(int number) => Cases[number].Verdicts[0] is not '.' && !IsBinaryInGate(number);

    private static TheoryData<string, char> RunsWhere(Func<int, char, bool> isIncluded)
    {
        var runs = new TheoryData<string, char>();
        foreach (var (number, one) in Cases.Index())
        {
            foreach (var (serializer, verdict) in Serializers.Zip(one.Verdicts))
            {
                if (verdict is not '.' && isIncluded(number, serializer))
                {
                    runs.Add(one.Name, serializer);
                }
            }
        }

        return runs;
    }

    // The layout of a member of the type object has all classes of its assembly, so such cases get a small one.
    private static CompiledRelease[] ReleasesOf(int number, bool isNightly = false)
    {
        var reachesAll = Cases[number].ReachesAll;
        return Compiled.GetOrAdd((reachesAll, isNightly), _ => new(Compile)).Value;

        CompiledRelease[] Compile()
        {
            var count = Cases.Where(IsIncluded).Max(static one => one.Sources.Length);
            var sources = Enumerable
                .Range(0, count)
                .Select(at => Cases.Select(one => IsIncluded(one) ? one.SourceOf(at) : ""));
            return [.. sources.Select(all => new CompiledRelease(all, isNightly ? IsBinaryAtNight : IsBinaryInGate))];
        }

        bool IsIncluded(Case one) => one.ReachesAll == reachesAll;
    }

    private static async Task JudgeAsync(string name, char serializer, bool isNightly)
    {
        var number = Array.FindIndex(Cases, one => one.Name == name);
        var expected = Cases[number].Verdicts[Serializers.IndexOf(serializer)];
        var releases = ReleasesOf(number, isNightly)[..Cases[number].Sources.Length];
        var first = releases[0];
        var deployments = new Deployments(number, serializer);
        Assert.Null(await deployments.StartAsync(first));
        Assert.True(first.Call(number, "Before") is not { } before || deployments.TryAdd(first, before));
        var isWritten = deployments.TryAdd(first, first.Call(number, "Make")!);
        string? refusal = null;
        foreach (var release in releases[1..])
        {
            Assert.Null(refusal);
            refusal = await deployments.StartAsync(release);
        }

        Assert.Equal(expected is not 'w', isWritten);
        Assert.True(expected is 'w' || (expected is '-') == (refusal is not null), refusal ?? "It has started.");
        if (expected is '+' && releases is [.., var previous, var last])
        {
            Assert.True(deployments.TryAdd(last, deployments.Read(last, 0)), "It is not written again.");
            refusal = await deployments.StartAsync(previous);
            Assert.True(refusal is null, $"It is not rolled back: {refusal}");
        }
    }

    private static string Holding(string type) => $"[G] class S {{ [0] {type} V {{;}} }}";

    private static string Twice(string type) => $"[G] class S {{ [0] {type} V {{;}} [1] {type} W {{;}} }}";

    private static string Route(string parameters, string attribute = "") =>
        $$"""
            [G] record S({{parameters}}) {
                {{attribute}} readonly string _from = From; {{attribute}} readonly string _to = To;
                public string From { get => _from; init => _from = value.Trim(); }
                public string To { get => _to; init => _to = value.Trim(); } }
            """;

    private static string Omitting(int initial) =>
        "[Sj.JsonIgnore(Condition = Sj.JsonIgnoreCondition.WhenWritingDefault)] "
        + $"[G] class S {{ [0] int Days {{;}} = {initial}; }}";

    private static string Hooked(string members, string code) => $"[G] class S {{ {members} {Hook} {{ {code}; }} }}";

    private static string Before(string state) =>
        $"public static partial class T {{ public static S Before() => {state}; }}";

    private static string Derived(string discriminator) =>
        $$"""
            {{Holding("P")}} [G] class Q : P { }
            [Sj.JsonPolymorphic(TypeDiscriminatorPropertyName = "{{discriminator}}")]
            [Sj.JsonDerivedType(typeof(Q), "q")] [G] class P { }
            """;

    private static string Scaled(string name, int factor) =>
        $$"""
            {{Cents.Replace("[1]", $"[Nj.JsonConverter(typeof(N{name})), Sj.JsonConverter(typeof({name}))] [1]")}}
            public class {{name}} : Sj.JsonConverter<int> {
                public override int Read(ref System.Text.Json.Utf8JsonReader r, Type t,
                    System.Text.Json.JsonSerializerOptions o) => r.GetInt32() / {{factor}};
                public override void Write(System.Text.Json.Utf8JsonWriter w, int v,
                    System.Text.Json.JsonSerializerOptions o) => w.WriteNumberValue(v * {{factor}});
            }
            public class N{{name}} : Nj.JsonConverter<int> {
                public override int ReadJson(Nj.JsonReader r, Type t, int v, bool b, Nj.JsonSerializer s) =>
                    (int)(long)r.Value / {{factor}};
                public override void WriteJson(Nj.JsonWriter w, int v, Nj.JsonSerializer s) =>
                    w.WriteValue(v * {{factor}});
            }
            """;

    private static string Surrogate(int x, int y) =>
        $$"""
            {{Holding("System.Drawing.Point")}} [G] struct D { [{{x}}] int X; [{{y}}] int Y; }
            [RegisterConverter] public sealed class Ds : IConverter<System.Drawing.Point, D> {
                public System.Drawing.Point ConvertFromSurrogate(in D d) => new(d.X, d.Y);
                public D ConvertToSurrogate(in System.Drawing.Point p) => new() { X = p.X, Y = p.Y };
            }
            """;

    private static string Flags(string values) => $"{Holding("E")} [Flags] public enum E {{ {values} }}";

    private static string Keyed(string values) => $"{Holding("Dictionary<E, int>")} public enum E {{ {values} }}";

    private static string Named(string values) =>
        $"{Holding("E")} [Nj.JsonConverter(typeof(Nj.Converters.StringEnumConverter)), "
        + $"Sj.JsonConverter(typeof(Sj.JsonStringEnumConverter))] public enum E {{ {values} }}";

    private static string Aliased(string name) =>
        Card.Replace("[G] class Card", $"""[Alias("NAMESPACE.card")] [G] class {name}""");

    private static string Sharing(string first) =>
        $"[G] class S {{ {first} [1] L Second {{;}} [2] L Third {{;}} }} {Line}";

    private static string Generated(string member) =>
        "[GenerateSerializer(GenerateFieldIds = GenerateFieldIds.PublicProperties)] public class S "
        + $"{{ public string Owner {{;}} public int {member} {{;}} }}";

    private static string TypedId(string stored) =>
        $$"""
            [Sj.JsonConverter(typeof(Ids))] [G] record struct Id(int V);
            public class Ids : Sj.JsonConverter<Id> {
                public override Id Read(ref System.Text.Json.Utf8JsonReader r, Type t,
                    System.Text.Json.JsonSerializerOptions o) => new(r.GetInt32());
                public override void Write(System.Text.Json.Utf8JsonWriter w, Id v,
                    System.Text.Json.JsonSerializerOptions o) => w.WriteNumberValue({{stored}});
            }
            """;

    private static string With(string settings) =>
        "public static partial class T { public static void Configure(Nj.JsonSerializerSettings n, "
        + $"System.Text.Json.JsonSerializerOptions s) {{ {settings}; }} }}";

    private static string Quoted(string type) => Holding(type).Replace("[0]", $"{Strings}[0]");

    private static string Called(string name) =>
        $"""[System.Runtime.Serialization.EnumMember(Value = "{name}"), Sj.JsonStringEnumMemberName("{name}")]""";

    private static string StoredAs(string first, string second) =>
        Line.Replace("[0]", $"""[Nj.JsonProperty("{first}"), Sj.JsonPropertyName("{first}")] [0]""")
            .Replace("[1]", $"""[Nj.JsonProperty("{second}"), Sj.JsonPropertyName("{second}")] [1]""");

    private static string Items(string values) =>
        Holding("List<E>")
            .Replace("[0]", "[Nj.JsonProperty(ItemConverterType = typeof(Nj.Converters.StringEnumConverter))] [0]")
        + $"public enum E {{ {values} }}";

    private static string Required(string rule) =>
        Holding("string").Replace("[0]", $"[Nj.JsonProperty(Required = Nj.Required.{rule})] [0]")
        + With("n.NullValueHandling = 0; n.DefaultValueHandling = 0");

    private static Case Retyped(string from, string to, string value, string verdicts, string more = "") =>
        new($"{from} to {to}", verdicts, $"new() {{ V = {value} }}", Holding(from) + more, Holding(to) + more);

    private static Case Changed(string name, string verdicts, string value, string source, string from, string to) =>
        new(name, verdicts, $"new() {{ V = {value} }}", Holding("L") + source, Holding("L") + source.Replace(from, to));

    // A class with a private field that no serializer stores. If it is to start, a state with a value there is written.
    private static Case Private(string name, string verdicts, string members)
    {
        var source =
            $"[G] class S {{ [0] List<int> V {{;}} List<int> _p; {members} public S Used() {{ Use(); return this; }} }}";
        return verdicts is "+++"
            ? new(name, verdicts, "new S { V = [1] }.Used()", source)
            : new(name, verdicts, "new() { V = [1] }", Holding("List<int>"), source);
    }

    private static Case Inside(string type, string value, string more = "") =>
        new(
            type is "object" ? $"inside {value}" : $"inside {type}",
            "-..",
            $"new() {{ V = {value} }}",
            Holding(type) + more + Line,
            Holding(type) + more + Swapped
        );

    private sealed record Case(string Name, string Verdicts, string State, params string[] Sources)
    {
        public bool ReachesAll => Sources.Any(static one => one.Contains("object") || one.Contains(Generic));

        public string SourceOf(int release) =>
            release == 0
                ? $"{Sources[0]} public static partial class T {{ public static S Make() => {State}; }}"
                : Sources.ElementAtOrDefault(release) ?? "";
    }
}
