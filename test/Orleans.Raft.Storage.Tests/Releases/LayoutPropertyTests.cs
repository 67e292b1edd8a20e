using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>
/// Generates pairs of classes, and compares the verdict with what the real serializers do to generated values.
/// </summary>
public sealed class LayoutPropertyTests
{
    // Each type with values for it, the default first.
    private static readonly Dictionary<string, string[]> Types = new()
    {
        ["int"] = ["0", "7", "-3", "1 << 24"],
        ["uint"] = ["0", "7", "uint.MaxValue"],
        ["long"] = ["0", "7", "-3", "1L << 40"],
        ["short"] = ["0", "7", "-3"],
        ["byte"] = ["0", "200"],
        ["int?"] = ["null", "0", "7"],
        ["float"] = ["0", "2.5f"],
        ["double"] = ["0", "2.5", "0.123456789012"],
        ["decimal"] = ["0", "2.5m"],
        ["bool"] = ["false", "true"],
        ["string"] = ["null", "\"tea\"", "\"7\""],
        ["E"] = ["E.A", "E.B", "E.C"],
        ["List<int>"] = ["null", "[]", "[1, 1]"],
        ["int[]"] = ["null", "[]", "[1, 2]"],
        ["List<long>"] = ["null", "[1L << 40]"],
    };

    private static readonly string[] Holders =
    [
        "X|#|s.V",
        "List<X>|[#]|s.V[0]",
        "X[]|[#]|s.V[0]",
        "Dictionary<string, X>|new() { { \"k\", # } }|s.V[\"k\"]",
        "ImmutableList<X>|[#]|s.V[0]",
        "(int, X)|(1, #)|s.V.Item2",
    ];

    private static readonly Lazy<Generated> Few = new(static () => Generate(pairs: 24));
    private static readonly Lazy<Generated> Many = new(static () => Generate(pairs: 150));

    [Theory]
    [InlineData(CompiledRelease.Binary)]
    [InlineData(CompiledRelease.Newtonsoft)]
    [InlineData(CompiledRelease.SystemText)]
    public Task A_release_is_refused_if_a_value_would_be_misread_and_hardly_ever_otherwise(char serializer) =>
        JudgeAsync(Few.Value, serializer);

    [Theory]
    [Trait("Suite", "Nightly")]
    [InlineData(CompiledRelease.Binary)]
    [InlineData(CompiledRelease.Newtonsoft)]
    [InlineData(CompiledRelease.SystemText)]
    public Task So_it_is_for_many_more_pairs(char serializer) => JudgeAsync(Many.Value, serializer);

    private static async Task JudgeAsync(Generated generated, char serializer)
    {
        var (all, first, next) = generated;
        var (harmful, harmless) = (0, 0);
        var needless = new List<string>();
        foreach (var (number, pair) in all.Index())
        {
            var deployments = new Deployments(number, serializer);
            var state = first.Call(number, "Make")!;
            Assert.Null(await deployments.StartAsync(first));
            Assert.True(deployments.TryAdd(first, state), pair.First);
            var written = (string)first.Call(number, "Show", state)!;
            var read = ShowOrFail(() => next.Call(number, "Show", deployments.Read(next, 0)));
            var refusal = await deployments.StartAsync(next);

            var story = $"{pair.First}\n{pair.Next}\nwrote {written}, read {read}\n{refusal}";
            Assert.True(read == written || refusal is not null, story);
            (harmful, harmless) = read == written ? (harmful, harmless + 1) : (harmful + 1, harmless);
            needless.AddRange(read == written && refusal is not null ? [story] : []);
        }

        // A value may come out right by chance, as when two swapped members are equal.
        Assert.True(harmful > all.Length / 10 && harmless > all.Length / 3, $"{harmful} harmful, {harmless} harmless");
        Assert.True(needless.Count <= Math.Max(1, harmless / 20), string.Join("\n\n", needless));
    }

    private static string ShowOrFail(Func<object?> show)
    {
        try
        {
            return (string)show()!;
        }
        catch (Exception exception)
        {
            return exception.GetType().Name;
        }
    }

    private static Generated Generate(int pairs)
    {
        var random = new Random(108);
        Pair[] all = [.. Enumerable.Range(0, pairs).Select(_ => Generate(random))];
        return new(all, new(all.Select(static one => one.First)), new(all.Select(static one => one.Next)));
    }

    private static Pair Generate(Random random)
    {
        List<Member> before =
        [
            .. Enumerable
                .Range(0, random.Next(2, 5))
                .Select(at => new Member(at, $"M{at}", Any([.. Types.Keys]), $"M{at}")),
        ];
        var after = before.ToList();
        var (keyword, values) = ("class", "A, B, C");
        var at = random.Next(after.Count);
        var other = (at + 1) % after.Count;
        switch (random.Next(12))
        {
            case 0:
                after.RemoveAt(at);
                break;
            case 1:
                after.Add(new(9, "Added", Any([.. Types.Keys]), Origin: null));
                break;
            case 2:
                after[at] = after[at] with { Name = "Renamed" };
                break;
            case 3:
                after[at] = after[at] with { Id = 8 };
                break;
            case 4:
                (after[at], after[other]) = (after[at] with { Id = other }, after[other] with { Id = at });
                break;
            case 5:
                after[at] = after[at] with { Initial = Types[after[at].Type][^1] };
                break;
            case 6:
                keyword = "record";
                break;
            case 7:
                values = Any(["A, B, C, D", "A, D, B, C", "C, B, A"]);
                after[at] = before[at] = before[at] with { Type = "E" };
                break;
            default:
                after[at] = after[at] with { Type = Any([.. Types.Keys]) };
                break;
        }

        var holder = Any(Holders).Split('|');
        var state = holder[1]
            .Replace(
                "#",
                $"new X {{ {string.Join(", ", before.Select(one => $"{one.Name} = {Any(Types[one.Type])}"))} }}"
            );
        var kept = after.Where(static one => one.Origin is not null).ToList();
        return new(
            Source(
                before,
                "class",
                "A, B, C",
                kept.Select(static one => one.Origin!),
                $"public static S Make() => new() {{ V = {state}, End = 4 }};"
            ),
            Source(after, keyword, values, kept.Select(static one => one.Name), "")
        );

        string Any(string[] choices) => choices[random.Next(choices.Length)];

        // An enum value is the same as its number only if one of the two members is no enum.
        string Source(List<Member> members, string word, string names, IEnumerable<string> shown, string more) =>
            $$"""
                public enum E { {{names}} } [G] class S { [0] {{holder[0]}} V {;} [1] int End {;} }
                [G] {{word}} X { {{string.Concat(
                    members.Select(static one =>
                        $" [{one.Id}] {one.Type} {one.Name} {{;}} {(one.Initial is null ? "" : $"= {one.Initial};")}"
                    )
                )}} }
                public static class T { {{more}} public static string Show(S s) => s.End + string.Concat(new object[] { {{string.Join(
                    ", ",
                    shown.Select(one => $"{holder[2]}.{one}")
                )}} }.Select(Text));
                    static string Text(object v) => " " + v switch { null => "null", E e => {{(
                    values == "A, B, C" ? "$\"{(int)e}\"" : "$\"{e}\""
                )}}, string t => t, false => "0", System.Collections.IEnumerable l => $"[{string.Join(',', l.Cast<object>())}]", decimal d => $"{(double)d}", _ => $"{v}".ToLower() }; }
                """;
    }

    private sealed record Member(int Id, string Name, string Type, string? Origin, string? Initial = null);

    private sealed record Pair(string First, string Next);

    private sealed record Generated(Pair[] All, CompiledRelease First, CompiledRelease Next);
}
