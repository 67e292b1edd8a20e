using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Orleans.Raft.Tidy;

/// <summary>The style of CONTRIBUTING.md as far as a program can judge it.</summary>
public sealed class TidyTests
{
    private static Repository Repository => Repository.Current;

    [Fact]
    public void A_test_that_may_be_skipped_is_slow_so_that_the_quick_run_skips_nothing() =>
        Assert.Empty(
            from file in Repository.Tests
            let isSlowByDefault = file.Path.Contains(".Cluster.Tests/", StringComparison.Ordinal)
                || file.Path.Contains(".Package.Tests/", StringComparison.Ordinal)
            from method in file.All<MethodDeclarationSyntax>()
            let attributes = $"{method.AttributeLists}{(method.Parent as ClassDeclarationSyntax)?.AttributeLists}"
            where attributes.Contains("[Skippable", StringComparison.Ordinal)
            where !attributes.Contains("\"Nightly\"", StringComparison.Ordinal)
            where
                isSlowByDefault
                    ? attributes.Contains("\"Quick\"", StringComparison.Ordinal)
                    : !attributes.Contains("\"Slow\"", StringComparison.Ordinal)
            select $"{file.Path}: {method.Identifier}"
        );

    [Fact]
    public void A_class_has_no_more_state_than_a_reader_can_follow() =>
        Allowed.Check(
            "state",
            "Such a class may do the work of several: give some of it a class of its own. The reason for an exception "
                + "begins with the number of variables that the class may have.",
            Complexity.TooMuchState(Repository.Source, Allowed.MostState())
        );

    [Fact]
    public void A_method_has_no_more_branches_than_a_reader_can_follow() =>
        Allowed.Check(
            "branches",
            "Such a method may make several decisions: give each a name.",
            Complexity.TooManyBranches(Repository.Source)
        );

    [Fact]
    public void A_statement_makes_one_assignment() =>
        Allowed.Check(
            "tuple",
            "A tuple hides which value goes where: write one assignment on each line.",
            Complexity.PackedAssignments([.. Repository.Source, .. Repository.Samples])
        );

    [Fact]
    public void A_line_that_can_be_broken_has_at_most_120_columns() =>
        Allowed.Check(
            "line-length",
            "A line over 120 columns is cut off beside another file: dotnet tool restore && dotnet csharpier format .",
            Rules.LongLines(Repository.All)
        );

    [Fact]
    public void A_suppression_has_a_reason() =>
        Allowed.Check(
            "suppression",
            "A warning that is switched off says why: a comment beside the pragma, or Justification.",
            Rules.SuppressionsWithoutReason([.. Repository.All])
        );

    [Fact]
    public void Nothing_in_src_or_samples_is_left_unfinished() =>
        Allowed.Check(
            "unfinished",
            "What is not done belongs into an issue, not into a comment.",
            Rules.Unfinished([.. Repository.Source, .. Repository.Samples])
        );

    [Fact]
    public void A_test_waits_for_conditions_and_never_for_time() =>
        Allowed.Check(
            "sleep",
            "A sleep is too short on a slow machine and too long on a fast one: wait for the condition, or drive "
                + "fake time.",
            Rules.Sleeps(Repository.Tests)
        );

    [Fact]
    public void A_shared_mechanism_is_not_written_again() =>
        Allowed.Check(
            "mechanism",
            "Copies of a mechanism come to differ in their edge cases: see docs/internals/architecture.md#shared-mechanisms.",
            Mechanisms.WrittenAgain(Repository.Source.Except(Repository.Under("src/Orleans.Raft/Core/")))
        );

    [Fact]
    public void The_internals_of_Orleans_that_a_class_uses_are_checked_at_the_start() =>
        Allowed.Check(
            "internals",
            "The next Orleans may change what is looked up by name: put it into the package's folder Internals, and "
                + "pass the class's FindDifferences to RelyOnOrleans.",
            Internals.Unchecked(Repository.Source)
        );

    [Fact]
    public void A_log_event_has_a_number_of_its_own() =>
        Allowed.Check(
            "event-number",
            "Two events under one number can't be told apart: take the next free one.",
            Rules.SharedEventNumbers(Repository.Source)
        );

    [Fact]
    public void A_caught_exception_is_handled_or_explained() =>
        Allowed.Check(
            "empty-catch",
            "An empty catch hides the only sign of a fault: handle it, or say in a comment why nothing is right.",
            Rules.EmptyCatches(Repository.All)
        );

    [Fact]
    public void A_switch_over_a_protocol_enum_names_every_case() =>
        Allowed.Check(
            "protocol-switch",
            "With a discard arm the compiler can't report a forgotten case (CS8509): name every case, Ignore with a "
                + "reason where nothing happens.",
            Rules.IncompleteProtocolSwitches([.. Repository.Under("src/Orleans.Raft/Core/")])
        );

    [Fact]
    public void A_concept_has_one_name() =>
        Allowed.Check("name", "CONTRIBUTING.md has another word for this.", Names.Banned(Repository.Source));

    [Fact]
    public void Comments_and_messages_use_the_words_of_the_field() =>
        Allowed.Check(
            "word",
            "A reader who knows Raft and Orleans has to understand a comment or a message at the first reading.",
            Wording.Private(Repository.Source)
        );

    [Fact]
    public void A_public_class_is_sealed() =>
        Allowed.Check(
            "sealed",
            "Inheritance that nobody planned becomes a promise: seal it.",
            Rules.UnsealedPublicClasses(Repository.Source)
        );

    [Fact]
    public void All_state_of_a_type_is_in_its_main_file() =>
        Allowed.Check(
            "partial-field",
            "Fields belong into the file that bears only the type's name.",
            Rules.FieldsInSecondaryPartials(Repository.Source)
        );

    [Fact]
    public void A_test_is_skipped_only_through_Requires() =>
        Allowed.Check(
            "skip",
            "Requires (test/Orleans.Raft.TestSupport) turns a skip into a failure in CI; other ways of skipping hide.",
            Rules.OtherSkips(Repository.Tests)
        );

    [Fact]
    public void Every_arrow_between_layers_points_inward() =>
        Allowed.Check(
            "arrow",
            "docs/internals/architecture.md has the picture of what may know what.",
            Layer.All.SelectMany(layer => layer.WrongArrows())
        );

    [Fact]
    public void No_base_layer_may_use_a_feature()
    {
        // These two put the features together.
        string[] assemblers = ["Provider", "Options"];
        var isFeature = Layer.All.ToLookup(layer => layer.Folder.Contains("/Features/", StringComparison.Ordinal));
        var above = isFeature[true].Select(layer => layer.Name).Concat(assemblers).ToList();
        Assert.Empty(
            from layer in isFeature[false]
            where layer.Folder.Split('/')[0] is "Orleans.Raft" or "Orleans.Raft.Client" or "Orleans.Raft.Storage"
            where !assemblers.Contains(layer.Name)
            from used in layer.MayUse.Select(name => name.Replace(".Api", "")).Intersect(above)
            select $"{layer.Name} may use {used}"
        );
    }

    [Fact]
    public void The_way_of_a_call_through_the_provider_names_no_feature()
    {
        string[] names = ["RaftGrainStorage", "StateCodec", "CommandProposer"];
        var provider = Layer.All.Single(layer => layer.Name == "Provider");
        var files = provider.Files.Where(file => names.Contains(Path.GetFileNameWithoutExtension(file.Path))).ToList();
        Assert.Equal(names.Length, files.Count);
        var arrows = $"Options States {Layer.All.Single(layer => layer.Name == "States").Arrows}";
        Allowed.Check(
            "seam",
            "A feature attaches to the provider at one of the ProviderSeams.",
            new Layer(provider.Name, provider.Folder, provider.Namespaces, arrows).WrongArrows(files)
        );
    }

    [Fact]
    public void A_feature_sees_its_silo_only_through_the_host() =>
        Allowed.Check(
            "host",
            "A feature that knows the parts of a silo breaks when they change, or when a renewal replaces them: use "
                + "IFeatureHost, and add to it only the one thing that is needed.",
            SiloAccess.AroundTheHost(Repository.Source)
        );

    [Fact]
    public void The_arrows_between_layers_form_no_cycle() =>
        Assert.Empty(
            from place in Layer.All.Index()
            from later in Layer.All.Skip(place.Index)
            where place.Item.MayUse.Intersect([later.Name, $"{later.Name}.Api"]).Any()
            select $"{place.Item.Name} may use {later.Name}, which is not listed before it"
        );

    [Fact]
    public void Every_layer_has_one_namespace() =>
        Allowed.Check(
            "namespace",
            "One namespace per layer; extension methods in Orleans.Hosting, options in Orleans.Configuration, public "
                + "API in Orleans.Raft.",
            Layer.All.SelectMany(layer => layer.WrongNamespaces())
        );

    [Fact]
    public void Every_source_file_belongs_to_a_layer()
    {
        var homeless = Repository
            .Source.Where(file =>
                !Layer.All.Any(layer => file.Path.StartsWith($"src/{layer.Folder}/", StringComparison.Ordinal))
                && !file.Path.Contains("/Properties/", StringComparison.Ordinal)
            )
            .ToList();
        Assert.True(homeless.Count == 0, $"These files lie outside the layers' folders: {string.Join(", ", homeless)}");
    }

    [Fact]
    public void Every_exception_from_these_rules_names_a_rule_that_exists()
    {
        string[] rules =
        [
            "state",
            "branches",
            "tuple",
            "seam",
            "line-length",
            "event-number",
            "suppression",
            "unfinished",
            "sleep",
            "mechanism",
            "internals",
            "empty-catch",
            "protocol-switch",
            "name",
            "word",
            "citation",
            "sealed",
            "partial-field",
            "skip",
            "arrow",
            "host",
            "namespace",
        ];
        Assert.All(Allowed.Entries(), entry => Assert.Contains(entry.Rule, rules));
    }
}
