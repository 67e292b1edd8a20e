using Xunit;

namespace Orleans.Raft.Tidy;

/// <summary>
/// Tidy's own rules find what is planted for them, and leave alone what is right: a rule that can't fail proves
/// nothing.
/// </summary>
public sealed class RulesTests
{
    [Theory]
    [InlineData("class C { void M() { Task.Delay(5); } }", 1)]
    [InlineData("class C { void M() { System.Threading.Thread.Sleep(5); } }", 1)]
    [InlineData("class C { void M() { clock.Advance(5); } }", 0)]
    public void Sleeps_are_found(string code, int count) => Assert.Equal(count, Rules.Sleeps([File(code)]).Count());

    [Theory]
    [InlineData("Wait(first * (1 << failures));", 1)]
    [InlineData("pause = pause * 2 < most ? pause * 2 : most;", 1)]
    [InlineData("var end = settings.Clock.Now + limit;", 1)]
    [InlineData("while (time.GetElapsedTime(began) < limit) { await Task.Delay(pause); }", 1)]
    [InlineData("await Task.WhenAny(work, Task.Delay(limit));", 1)]
    [InlineData("await work.WaitAsync(limit, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);", 1)]
    [InlineData("await control.ProposeAsync(new CatalogChange(catalog.Version, steps));", 1)]
    [InlineData("await group.ReadOnAsync(query, replica);", 1)]
    [InlineData("configuration.GetReloadToken();", 1)]
    [InlineData("const byte ChangeRecordPrefix = 7;", 1)]
    [InlineData("const byte ChangeRecordPrefix = StoredTags.GroupRows.SplitChangeRecord;", 0)]
    [InlineData("while (!TrySend()) { await Task.Delay(Pauses.After(count++)); }", 0)]
    [InlineData("await Task.WhenAny(one, other).WaitAsync(limit, time);", 0)]
    [InlineData("await control.ProposeAsync(new CatalogChange(null, steps));", 0)]
    public void Copies_of_shared_mechanisms_are_found(string code, int count) =>
        Assert.Equal(count, Mechanisms.WrittenAgain([File($"class C {{ async Task M() {{ {code} }} }}")]).Count());

    [Theory]
    [InlineData("[UnsafeAccessor(UnsafeAccessorKind.Field)] static extern ref int Of(Silo silo);", 1)]
    [InlineData("object M() => typeof(Silo).GetFields(BindingFlags.NonPublic);", 1)]
    [InlineData("object M() => typeof(Silo).Assembly.GetType(Name);", 1)]
    [InlineData("object M() => typeof(Silo).GetProperty(Name);", 1)]
    [InlineData("const string Name = \"Orleans.Runtime.Catalog\";", 1)]
    [InlineData("bool M() => call.MethodName == \"Ping\";", 1)]
    [InlineData("object M() => typeof(Silo).GetMethod(nameof(Silo.StopAsync));", 0)]
    [InlineData("object M() => json.GetProperty(\"format\").GetType();", 0)]
    [InlineData("object M() => silo.GetField(Name); void N() => all.RelyOnOrleans(Feature, FindDifferences);", 0)]
    [InlineData("object M() => silo.GetField(Name); void N() => all.RelyOnOrleans(Feature, Other.FindDifferences);", 1)]
    public void Unchecked_internals_are_found(string code, int count)
    {
        var inFolder = Repository.Parse("src/Internals/Planted.cs", $"class C {{ {code} }}");
        Assert.Equal(count, Internals.Unchecked([inFolder]).Count());
        Assert.Equal(
            code.Contains("RelyOnOrleans", StringComparison.Ordinal) ? 1 : count,
            Internals.Unchecked([File($"class C {{ {code} }}")]).Count()
        );
    }

    [Theory]
    [InlineData("class C { // ", " one word more", 1)]
    [InlineData("class C { void ", "() { }", 1)]
    [InlineData("class C { void ", "()", 0)]
    [InlineData("class C { string s = \"", " and on\";", 0)]
    public void Long_lines_are_found_unless_a_name_or_a_text_makes_them_long(string start, string end, int count) =>
        Assert.Equal(count, Rules.LongLines([File(start + new string('x', 110) + end)]).Count());

    [Theory]
    [InlineData("class C { void M() { try { } catch { } } }", 1)]
    [InlineData(
        "class C { void M() { try { } catch (IOException) { /* The file is gone, which is what was wanted. */ } } }",
        0
    )]
    [InlineData("class C { void M() { try { } catch { throw; } } }", 0)]
    public void Empty_catches_are_found(string code, int count) =>
        Assert.Equal(count, Rules.EmptyCatches([File(code)]).Count());

    [Theory]
    [InlineData("enum RaftEvent { A = 1, B = 2, C = 1 }", 1)]
    [InlineData("enum RaftEvent { A = 1, B = 2 }", 0)]
    [InlineData("enum Kind { A = 1, B = 1 }", 0)]
    public void Events_that_share_a_number_are_found(string code, int count) =>
        Assert.Equal(count, Rules.SharedEventNumbers([File(code)]).Count());

    [Theory]
    [InlineData("#pragma warning disable CS1591\nclass C;", 1)]
    [InlineData("#pragma warning disable CS1591 // Generated: documented in the schema.\nclass C;", 0)]
    [InlineData("// Generated: documented in the schema.\n#pragma warning disable CS1591\nclass C;", 0)]
    [InlineData("[SuppressMessage(\"A\", \"B\")] class C;", 1)]
    [InlineData("[SuppressMessage(\"A\", \"B\", Justification = \"Read by reflection.\")] class C;", 0)]
    public void Suppressions_without_a_reason_are_found(string code, int count) =>
        Assert.Equal(count, Rules.SuppressionsWithoutReason([File(code)]).Count());

    [Theory]
    [InlineData("class C { int M(E e) => e switch { E.A => 1, _ => 2 }; }", 1)]
    [InlineData("class C { int M(E e) => e switch { E.A => 1, E.B => 2 }; }", 0)]
    [InlineData("class C { int M(int e) => e switch { 1 => 1, _ => 2 }; }", 0)]
    [InlineData("class C { void M(E e) { switch (e) { case E.A: break; } } }", 1)]
    [InlineData("class C { void M(E e) { switch (e) { case E.A: break; default: break; } } }", 1)]
    [InlineData("class C { void M(E e) { switch (e) { case E.A: break; case E.B when x: break; } } }", 0)]
    public void Incomplete_switches_over_protocol_enums_are_found(string code, int count) =>
        Assert.Equal(count, Rules.IncompleteProtocolSwitches([File(code), File("enum E { A, B }")]).Count());

    [Theory]
    [InlineData("public class C;", 1)]
    [InlineData("public sealed class C;", 0)]
    [InlineData("public abstract class C;", 0)]
    [InlineData("internal class C;", 0)]
    [InlineData("public record C;", 1)]
    [InlineData("public readonly record struct C;", 0)]
    [InlineData("public class C; public sealed class D : C;", 0)]
    public void Unsealed_public_classes_are_found(string code, int count) =>
        Assert.Equal(count, Rules.UnsealedPublicClasses([File(code)]).Count());

    [Fact]
    public void Fields_and_stored_properties_of_all_parts_of_a_class_count_and_an_exception_covers_no_more_than_its_number()
    {
        SourceFile[] parts =
        [
            File($"partial class C {{ const int A = 1; static int _b; {Declared(1, 20)} }}"),
            File($"partial class C {{ {Declared(21, 31)} int P {{ get; }} int Q => field; int R => 1; }}"),
        ];
        var name = $"{parts[0].Path}:C";
        Assert.Equal("C", Assert.Single(Complexity.TooMuchState(parts, new Dictionary<string, int>())).Name);
        Assert.Equal(
            "C",
            Assert.Single(Complexity.TooMuchState(parts, new Dictionary<string, int> { [name] = 33 })).Name
        );
        Assert.NotEqual(
            "C",
            Assert.Single(Complexity.TooMuchState(parts, new Dictionary<string, int> { [name] = 32 })).Name
        );
        Assert.Empty(Complexity.TooMuchState(parts[..1], new Dictionary<string, int>()));

        static string Declared(int first, int last) =>
            string.Concat(Enumerable.Range(first, last - first + 1).Select(number => $"int _f{number};"));
    }

    [Theory]
    [InlineData("class C { int _lastLsn; }", 1)]
    [InlineData("class ShardMap;", 1)]
    [InlineData("class C { void M(long prevLogTerm) { } }", 1)]
    [InlineData("class C { long Committed; int Stripping; void Trimmed() { } }", 0)]
    public void Banned_names_are_found(string code, int count) =>
        Assert.Equal(count, Names.Banned([File(code)]).Count());

    [Theory]
    [InlineData("// Nobody answers.\nclass C;", 1)]
    [InlineData("/// <summary>\n/// Whoever asks.\n/// </summary>\nclass C;", 1)]
    [InlineData("class C { string s = $\"waits for the birth of {1}\"; }", 1)]
    [InlineData("class C { string s = \"AskBirth\"; void Greeting() { } }", 0)]
    [InlineData("// The caller waits for the handshake.\nclass C;", 0)]
    public void Private_words_are_found_in_comments_and_texts(string code, int count) =>
        Assert.Equal(count, Wording.Private([File(code)]).Count());

    [Theory]
    [InlineData("using System.IO; namespace Orleans.Raft.Hosting; class C;", "Hosting", 0)]
    [InlineData("using Orleans.Raft.Storage.Engine; class C;", "Hosting", 1)]
    [InlineData("class C { Orleans.Raft.Storage.Provider.D d; }", "Hosting", 1)]
    [InlineData("using Orleans.Runtime; class C;", "Hosting", 0)]
    [InlineData("using Orleans.Runtime; class C;", "Engine", 1)]
    [InlineData("using Orleans.Raft.Hosting; class C;", "Clustering", 1)]
    [InlineData("using Orleans.Raft.Cluster; class C;", "Client", 1)]
    [InlineData("using Orleans.Raft.Storage.Engine; class C;", "Client", 1)]
    [InlineData("using Orleans.Raft.Storage.Clustering; class C;", "Client", 0)]
    [InlineData("using Orleans.Raft.Hosting; class C;", "Provider", 0)]
    [InlineData("using Orleans.Raft.Storage.Engine; class C;", "Provider", 1)]
    [InlineData("using Orleans.Raft.Wire; class C;", "Core", 1)]
    [InlineData("namespace Orleans.Raft.Storage.Rows; class C { IRaftStorageCatalog c; }", "Rows", 1)]
    [InlineData("using Orleans.Configuration; class C { string s = nameof(RaftGrainStorageOptions); }", "Streams", 1)]
    [InlineData("class C { void M() => services.AddRaftGrainStorage(); }", "Streams", 1)]
    [InlineData("namespace Orleans.Raft.Storage.Indexes; class C { DeclaredIndex index; }", "States", 1)]
    [InlineData("namespace Orleans.Raft.Storage.Indexes; class C { DeclaredIndex index; }", "Expiry", 0)]
    [InlineData(
        "namespace Orleans.Raft.Storage.Indexes; record C(long Term) { bool b = Term.Equals(1); }",
        "States",
        0
    )]
    public void Wrong_arrows_are_found(string code, string layer, int count) =>
        Assert.Equal(count, Layer.All.Single(other => other.Name == layer).WrongArrows([File(code)]).Count());

    [Theory]
    [InlineData("Orleans.Raft.Storage/Provider", "class C(LocalRaft raft);", 1)]
    [InlineData("Orleans.Raft.Storage/Provider", "class C(IFeatureHost host);", 0)]
    [InlineData("Orleans.Raft.Storage/Provider", "class C(IBackupHost host);", 1)]
    [InlineData("Orleans.Raft.Rows/Backup", "class C(IBackupHost host);", 0)]
    [InlineData("Orleans.Raft.Streams/Delivery", "class C { object M() => s.Get<RaftHost>(); }", 1)]
    [InlineData("Orleans.Raft.Journaling", "class C(Cluster.RaftSilo silo);", 1)]
    [InlineData("Orleans.Raft.Clustering", "class C(RaftSilo own);", 0)]
    [InlineData("Orleans.Raft.Clustering", "class C(LocalRaft raft);", 1)]
    [InlineData("Orleans.Raft.Admin", "class C(LocalRaft raft);", 0)]
    [InlineData("Orleans.Raft/Hosting/Features", "interface I { Func<RaftSilo> Opened { get; } }", 1)]
    [InlineData("Orleans.Raft/Hosting/Features", "class C(LocalRaft raft) { public T M() => PeerClient.Timeout; }", 0)]
    public void Ways_around_the_host_are_found(string folder, string code, int count) =>
        Assert.Equal(count, SiloAccess.AroundTheHost([Repository.Parse($"src/{folder}/Planted.cs", code)]).Count());

    [Theory]
    [InlineData(20, 0)]
    [InlineData(21, 1)]
    public void Branches_count_however_they_are_laid_out(int branches, int count)
    {
        var code = $"class C {{ int M(bool b) => {string.Concat(Enumerable.Repeat("b ? 1 : ", branches))}0; }}";
        Assert.Equal(count, Complexity.TooManyBranches([File(code)]).Count());
    }

    [Theory]
    [InlineData("var (a, b) = (1, 2);", 1)]
    [InlineData("(_a, _b) = (_a + 1, b);", 1)]
    [InlineData("(a, b) = (b, a);", 0)]
    [InlineData("var (a, b) = Pair();", 0)]
    [InlineData("for (var (a, b) = (1, 2); ; ) { }", 0)]
    public void Packed_assignments_are_found(string code, int count) =>
        Assert.Equal(count, Complexity.PackedAssignments([File($"class C {{ void M() {{ {code} }} }}")]).Count());

    [Fact]
    public void A_field_in_a_second_file_of_a_partial_type_is_found()
    {
        const string Code = "partial class C { private int _hidden; private const int Fine = 1; }";

        Assert.Single(Rules.FieldsInSecondaryPartials([Repository.Parse("src/C.Part.cs", Code)]));
        Assert.Empty(Rules.FieldsInSecondaryPartials([Repository.Parse("src/C.cs", Code)]));
    }

    [Fact]
    public void Skips_around_Requires_are_found() =>
        Assert.Equal(
            2,
            Rules.OtherSkips([File("class C { [Fact(Skip = \"later\")] void M() { Skip.If(true); } }")]).Count()
        );

    private static SourceFile File(string code) => Repository.Parse("src/Planted.cs", code);
}
