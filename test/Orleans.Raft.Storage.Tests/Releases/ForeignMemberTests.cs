using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>A release is rolled back, and writes a state in which the later one has filled its new members.</summary>
public sealed class ForeignMemberTests
{
    private const string Classes = """
        [G] class S { [0] int Visits {;} #[1] string Note {;} [4] List<L> Gifts {;} = []; [5] int Level {;} = 3;#
            [2] List<L> Lines {;} = []; [3] Dictionary<string, L> ByName {;} = []; [6] L Last {;} }
        [G] record L { [0] int Count {;} #[1] string Note {;}# [2] string Name {;} }
        """;

    private const string Later = """
        public static class T {
            public static S Unused() => new() { Visits = 1, Lines = [new() { Count = 1 }], Last = new() };
            public static S Filled() => new() {
                Visits = 1, Note = "tea", Level = 9, Gifts = [new() { Note = "bow" }],
                Lines = [new() { Count = 1, Note = "tea", Name = "tea" }, new() { Count = 2 }], ByName = new() { ["a"] = new() { Count = 3, Note = "a" }, ["b"] = new() { Count = 3 } } };
            public static string Show(S s) => $"{s.Visits} {s.Note} {s.Level} {s.Gifts[0].Note} {string.Join(',', s.Lines.Select(l => $"{l.Count}{l.Note}{l.Name}"))} {string.Join(',', s.ByName.Select(l => $"{l.Key}{l.Value.Note}"))}";
        }
        """;

    private const string Earlier = """
        public static class T {
            public static void Visit(S s) { s.Visits++; s.Lines.Insert(0, new() { Count = 7, Name = "tea" }); s.Lines[2].Count = 5; s.ByName.Remove("b"); }
            public static void ChangeLine(S s) => s.Lines[0].Count++;
            public static void RemoveEntry(S s) => s.ByName.Remove("a");
        }
        """;

    // What stands between two # is only in the later release.
    private static readonly string[] Unchanged =
    [
        """
            [G] record S(int Visits#, int Level = 3#) { #[0] List<int> Tags {;} = [];# }
            #public static class T {
                public static S Filled() => new(1);
                public static bool IsKept(S s) => s is { Level: 3, Tags: [] }; }#
            """,
        """
            [G] class S { #[0] List<P> Old {;}# [1] List<P> All {;} #[2] P Last {;}# }
            [Sj.JsonDerivedType(typeof(Q), "q"), Sj.JsonDerivedType(typeof(R), "r")] [G] class P { }
            [G] class Q : P { [0] int A {;} #[1] int B {;}# } [G] class R : P { }
            #public static class T {
                public static S Filled() => new() {
                    Old = [new R(), new R()],
                    All = [new Q { A = 1 }, new Q { A = 2, B = 7 }, new R()], Last = new Q() };
                public static bool IsKept(S s) => s is { Old: [R, R], All: [Q, Q { A: 2, B: 7 }, R], Last: Q }; }#
            """,
        """
            [G] class S { #[0] P First {;}# [1] P Own {;} [2] Type Kind {;} }
            [G] class P { } [G] class Q : P { } [G] class R : P { }
            #public static class T {
                public static S Filled() => new() { First = new R(), Own = new Q(), Kind = typeof(Q) }; }#
            """,
        """
            [G] class S { [0] int Visits {;} [1] List<L> Lines {;} = []; }
            [G] class L { [0] S Owner {;} [1] int Count {;} #[2] int Note {;}# }
            public static partial class T { public static void Visit(S s) => s.Visits++; }
            #public static partial class T {
                public static S Filled() {
                    var s = new S();
                    s.Lines.AddRange(Enumerable.Range(1, 5000).Select(n => new L { Owner = s, Count = n, Note = n }));
                    return s; }
                public static bool IsKept(S s) =>
                    s.Visits == 1 && s.Lines.All(l => l.Note == l.Count && l.Owner == s); }#
            """,
        """
            [G] class S { [0] int Visits {;} [1] object List {;} [2] object Map {;} [3] P Box {;}
                [4] IEnumerable<B> All {;} }
            [G] class B { } [G] class L : B { [0] int Count {;} #[1] int Note {;}# }
            [G] abstract class P { } [G] class Q<X> : P { [0] X V {;} }
            public static partial class T {
                public static void Visit(S s) => s.Visits++;
                public static void Add(S s) => ((List<L>)s.List).Add(new());
                public static void Change(S s) => ((Q<L>)s.Box).V.Count++; }
            #public static partial class T {
                public static S Unused() => new() { List = new List<L> { new() { Count = 1 } } };
                public static S Filled() => new() {
                    List = new List<L> { new() { Count = 1 }, new() { Count = 1, Note = 5 } },
                    Map = new Dictionary<int, L[]> { [1] = [new() { Note = 6 }] },
                    Box = new Q<L> { V = new() { Note = 7 } }, All = new List<L> { new() { Note = 8 } } };
                public static bool IsKept(S s) => s is {
                    Visits: 1, List: List<L> and [{ Note: 0 }, { Note: 5 }], Box: Q<L> { V.Note: 7 } }
                    && s.All.Single() is L { Note: 8 } && ((Dictionary<int, L[]>)s.Map)[1][0].Note == 6; }#
            """,
    ];

    private static readonly Lazy<CompiledRelease> First = new(static () =>
        new(
            Unchanged
                .Prepend(Classes + Earlier)
                .Select(static one => string.Concat(one.Split('#').Where(static (_, at) => at % 2 == 0)))
        )
    );
    private static readonly Lazy<CompiledRelease> Next = new(static () =>
        new(Unchanged.Prepend(Classes + Later).Select(static one => one.Replace('#', ' ')))
    );

    public static TheoryData<char> Serializers => ['B', 'N', 'S'];

    [Theory]
    [MemberData(nameof(Serializers))]
    public async Task Their_values_outlast_its_writes(char serializer)
    {
        var deployments = await RollBackAsync(serializer, "Filled");

        Assert.Empty(Write(deployments, "Visit"));
        Assert.Empty(deployments.Replace(First.Value, 0, deployments.Read(First.Value, 0)));

        Assert.Null(await deployments.StartAsync(Next.Value));
        Assert.Equal("2 tea 9 bow 7tea,1teatea,5 aa", Next.Value.Call(0, "Show", deployments.Read(Next.Value, 0)));
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public async Task A_write_that_has_no_place_for_one_is_refused(char serializer)
    {
        var deployments = await RollBackAsync(serializer, "Filled");

        Assert.Equal(["Note"], Write(deployments, "ChangeLine"));
        Assert.Equal(["Note"], Write(deployments, "RemoveEntry"));
    }

    [Theory]
    [MemberData(nameof(Serializers))]
    public async Task Members_that_are_not_used_yet_fail_no_write(char serializer) =>
        Assert.Empty(Write(await RollBackAsync(serializer, "Unused"), "ChangeLine"));

    [Theory]
    [InlineData('B', 1)]
    [InlineData('N', 1)]
    [InlineData('S', 1)]
    [InlineData('B', 2)]
    [InlineData('N', 2)]
    [InlineData('S', 2)]
    public async Task Optional_parameters_and_subclasses_outlast_its_writes(char serializer, int number)
    {
        var deployments = await RollBackAsync(serializer, "Filled", number);

        Assert.Empty(deployments.Replace(First.Value, 0, deployments.Read(First.Value, 0)));

        Assert.Equal(true, Next.Value.Call(number, "IsKept", deployments.Read(Next.Value, 0)));
    }

    [Fact]
    public async Task A_write_in_which_they_would_change_a_stored_type_is_refused() =>
        Assert.Equal(["First"], Write(await RollBackAsync('B', "Filled", 3), "None", 3));

    [Theory]
    [InlineData('B')]
    [InlineData('N')]
    public async Task Those_of_many_elements_that_link_to_their_owner_outlast_a_change_of_the_owner(char serializer)
    {
        var deployments = await RollBackAsync(serializer, "Filled", 4);

        Assert.Empty(Write(deployments, "Visit", 4));

        Assert.Equal(true, Next.Value.Call(4, "IsKept", deployments.Read(Next.Value, 0)));
    }

    [Fact]
    public async Task Those_of_classes_that_only_a_type_argument_names_are_kept_or_fail_the_write()
    {
        var deployments = await RollBackAsync('B', "Filled", 5);

        Assert.Empty(Write(deployments, "Visit", 5));
        Assert.Equal(["Note"], Write(deployments, "Add", 5));
        Assert.Equal(["Note"], Write(deployments, "Change", 5));

        Assert.Equal(true, Next.Value.Call(5, "IsKept", deployments.Read(Next.Value, 0)));
        Assert.Empty(Write(await RollBackAsync('B', "Unused", 5), "Add", 5));
    }

    private static string[] Write(Deployments deployments, string change, int number = 0)
    {
        var state = deployments.Read(First.Value, 0);
        First.Value.Call(number, change, state);
        return deployments.Replace(First.Value, 0, state);
    }

    private static async Task<Deployments> RollBackAsync(char serializer, string state, int number = 0)
    {
        var deployments = new Deployments(number, serializer);
        Assert.Null(await deployments.StartAsync(First.Value));
        Assert.Null(await deployments.StartAsync(Next.Value));
        Assert.True(deployments.TryAdd(Next.Value, Next.Value.Call(number, state)!));
        Assert.Null(await deployments.StartAsync(First.Value));
        Assert.Empty(deployments.ViewOf(First.Value).FindMisread(deployments.Stored[0]));
        return deployments;
    }
}
