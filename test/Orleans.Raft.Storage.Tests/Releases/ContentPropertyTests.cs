using System.Text;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>
/// Generates contents that an application's users can supply. A state that is written must be read as it was, by an
/// account of its own that the product's comparison has no part in.
/// </summary>
public sealed class ContentPropertyTests
{
    private const int States = 300;

    // The first class is exact for the binary serializer, and the second is not.
    private static readonly Lazy<CompiledRelease> Compiled = new(static () =>
        new([Source("string", "List<int>"), Source("object", "Stack<int>")])
    );

    private static readonly string[] Texts =
    [
        "$type",
        "$id",
        "$ref",
        "$values",
        "$",
        "2027-01-08T10:00:00+09:00",
        "2027-01-08T10:00:00Z",
        "/Date(0)/",
        "half \ud83d",
        "\ude00",
        "whole \ud83d\ude00",
        "\ufffd",
        "",
    ];

    [Theory]
    [InlineData(0, CompiledRelease.Binary)]
    [InlineData(0, CompiledRelease.Newtonsoft)]
    [InlineData(0, CompiledRelease.SystemText)]
    [InlineData(1, CompiledRelease.Binary)]
    [InlineData(1, CompiledRelease.Newtonsoft)]
    [InlineData(1, CompiledRelease.SystemText)]
    public async Task A_write_is_refused_exactly_if_its_content_would_not_be_read_back(int number, char serializer)
    {
        var compiled = Compiled.Value;
        var deployments = new Deployments(number, serializer);
        Assert.Null(await deployments.StartAsync(compiled));
        var random = new Random(125);
        var refused = 0;
        for (var at = 0; at < States; at++)
        {
            var depth = random.Next(8) == 0 ? random.Next(25, 80) : random.Next(3);
            var state = compiled.Call(number, "Make", Any(), Any(), depth, random.Next(8))!;
            if (deployments.TrySerialize(compiled, state) is not { } payload)
            {
                continue;
            }

            var written = Show(() => state);
            var read = Show(() => deployments.Read(compiled, payload));
            var isAdded = deployments.TryAdd(compiled, state);
            Assert.True(isAdded == (read == written), $"Stored: {isAdded}. Wrote {written}, and read {read}");
            refused += isAdded ? 0 : 1;
        }

        Assert.InRange(refused, 1, States - 20);

        string Any() => random.Next(3) == 0 ? Texts[random.Next(Texts.Length)] : $"text {random.Next(9)}";

        string Show(Func<object> get)
        {
            try
            {
                var text = new StringBuilder();
                compiled.Call(number, "Show", get(), text, 0);

                // Half a surrogate pair may become U+FFFD.
                return string.Concat($"{text}".EnumerateRunes());
            }
            catch (Exception exception)
            {
                return exception.GetType().Name;
            }
        }
    }

    // Shape 0 shares a collection, 1 makes a cycle, 2 has no tag, and 3 shares an object.
    private static string Source(string value, string numbers) =>
        $$"""
            [G] sealed class S { [0] Dictionary<string, {{value}}> Tags {;} [1] List<S> Replies {;}
                [2] {{numbers}} First {;} [3] {{numbers}} Second {;} [4] S Parent {;} [5] S Best {;} }
            public static class T {
                public static S Make(string key, string text, int depth, int shape) {
                    var root = new S { Tags = new() { [key] = text, ["half \ufffd"] = "en" }, First = new([1]), Second = new([2]) };
                    if (shape == 0) root.Second = root.First;
                    if (shape == 2) root.Tags = null;
                    for (var last = root; depth-- > 0; last = last.Replies[0])
                        last.Replies = [new S { Parent = shape == 1 ? last : null }];
                    if (shape == 3) root.Best = root.Replies?[0];
                    return root;
                }
                public static void Show(S s, System.Text.StringBuilder text, int level) {
                    foreach (var (key, tag) in s.Tags ?? []) text.Append($"{key}={tag.GetType().Name} {tag};");
                    text.Append($"{level}: {s.First?.Sum()} {s.Second?.Sum()} {s.Parent?.Replies[0] == s};");
                    text.Append($"{s.Replies?.IndexOf(s.Best)} {s.First == s.Second};");
                    foreach (var reply in s.Replies ?? []) Show(reply, text, level + 1);
                }
            }
            """;
}
