using System.Reflection;
using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Deploy;
using Orleans.Raft.Hosting;
using Orleans.Raft.Tool;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Keeps all advice in <see cref="Remedies"/>, and all of it tested. Needs no silos.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed partial class RemedyTests
{
    internal static readonly Remedy[] All =
    [
        .. typeof(Remedies)
            .GetMethods(BindingFlags.Public | BindingFlags.Static)
            .Select(method =>
                (Remedy)method.Invoke(null, [.. method.GetParameters().Select(one => one.Name!.ToUpperInvariant())])!
            ),
    ];

    // The files that name a command without reporting a problem of the cluster. The tool's own texts may all do so.
    private static readonly string[] OtherTexts =
    [
        // Help on the console's pages.
        "app.js",
        "backups.js",
        "states.js",
        // Refusals of a request.
        "BackupContext.cs",
        "ClusterPlanner.Requests.cs",
        "DrainObstacles.cs",
        "ErasureRoutes.cs",
        "GroupRoutes.cs",
        "IndexRoutes.cs",
        "JobRoutes.cs",
        "MoveCheck.cs",
        "MoveHost.cs",
        "MoveManagement.cs",
        "MoveRoutes.cs",
        "RaftErasures.cs",
        "RecoveryPlanner.cs",
        "StateRoutes.cs",
        "SurvivorRecovery.cs",
        "VoterRoutes.cs",
        // The details in the status of a move.
        "MoveMonitor.cs",
        "StateTransfer.cs",
        // A remark of a healthy status.
        "HeldUpgradeFinisher.cs",
        "PortsView.cs",
        // The refusal of a start.
        "PortKeys.cs",
        // The refusals of what a person has typed.
        "TypedGrainType.cs",
        // Advice that is no part of the verdict.
        "Checklist.cs",
        // Exceptions for grains.
        "EventOperation.cs",
        "IRaftIndexManagement.cs",
        "IndexGroups.cs",
        "IndexReader.cs",
        "GateRefusal.cs",
        "GrainAnswer.cs",
        "MovingGrainStorage.cs",
        "Release.cs",
        "PayloadGuard.cs",
        "NonRaftStorage.cs",
        "RaftJournal.cs",
        "SetupCheck.cs",
        "SlotOwners.cs",
        "StreamQueues.cs",
        // Log messages.
        "ClusterRequests.cs",
        "FailingDeliveries.cs",
        "IndexBuilder.cs",
        "LogCompactor.cs",
        "MoveDriver.cs",
        "PortCloser.cs",
        "ReplicaKeeper.cs",
    ];

    private static readonly ReplicaFindings CatalogDown = ReplicaFindings.None with
    {
        WithoutMajority = [CatalogGroups.MetaId],
        CatalogCopies = [("s1", true), ("s2", false), ("s3", false)],
        Answering = ["s1"],
        Survivors = [("s1", "/data")],
    };

    [Fact]
    public void Every_command_in_a_remedy_is_run_by_a_test()
    {
        var printed =
            from remedy in All
            from command in remedy.FindCommands()
            select $"{remedy.Kind}: {Words().Match(command).Groups[1].Value}";
        var tested = Sources("test")
            .SelectMany(file => Trait().Matches(file.Text))
            .Select(match => match.Groups[1].Value);
        Assert.Equal(printed.Distinct().Order(StringComparer.Ordinal), tested.Distinct().Order(StringComparer.Ordinal));
        Assert.Distinct(All.Select(remedy => remedy.Kind));
    }

    [Fact]
    public void Every_alert_has_the_text_of_a_remedy()
    {
        var texts = Array.ConvertAll(All, remedy => remedy.Text);
        var others = Queries.Rules.Where(rule =>
            rule["alert"] is not null && !texts.Contains(Label().Replace(rule["annotations"]!.Text("remedy"), "SILO"))
        );
        Assert.Empty(others.Select(rule => rule.Text("alert")));
    }

    [Fact]
    public void Findings_and_health_checks_have_no_advice_of_their_own()
    {
        var judges = Sources("src").Where(file => Judge().IsMatch(file.Path)).ToArray();
        Assert.NotEmpty(judges);
        Assert.Empty(
            judges
                .Where(file => file.Text.Contains("'orleans-raft ", StringComparison.Ordinal))
                .Select(file => file.Path)
        );
        Assert.Empty(Sources("src").Where(file => Construction().IsMatch(file.Text)).Select(file => file.Path));
    }

    [Fact]
    public void No_command_but_status_is_recommended_from_elsewhere()
    {
        var naming =
            from file in Sources("src").Concat(Sources("src/Orleans.Raft.Admin/Console", "*.js"))
            where !file.Path.Contains("/Orleans.Raft.Tool/", StringComparison.Ordinal) && Mention().IsMatch(file.Text)
            select Path.GetFileName(file.Path);
        Assert.Equal(
            OtherTexts.Append("Remedies.cs").Order(StringComparer.Ordinal),
            naming.Order(StringComparer.Ordinal)
        );
    }

    // A letter for each of s2 and s3: down, empty, with its data and without the membership table, or not answering.
    [Theory]
    [InlineData("dd", "catalog-lost")]
    [InlineData("ee", "catalog-lost")]
    [InlineData("de", "catalog-lost")]
    [InlineData("ww", "membership-lost")]
    [InlineData("we", "membership-lost")]
    [InlineData("wd", "membership-lost")]
    [InlineData("uu", "unanswered")]
    [InlineData("ud", "unanswered")]
    public void The_catalog_is_not_recovered_while_a_majority_runs_with_its_data(string others, string kind)
    {
        var voters = new VoterSurvey(
            IsFirstStart: false,
            [
                new("s1", IsVoter: true, IsRunning: true) { HasTable = true, Directory = "/data" },
                .. others.Select(
                    (letter, i) =>
                        new SurveyedSilo($"s{i + 2}", IsVoter: true, letter is not ('d' or 'u'))
                        {
                            MayRun = letter == 'u',
                            IsEmpty = letter == 'e',
                            Directory = "/data",
                        }
                ),
            ]
        );
        Assert.Equal(kind, Outages.OfControl(CatalogDown, voters)!.Kind);
        Assert.Equal(kind, Outages.OfControl(ReplicaFindings.None, voters)!.Kind);
    }

    [Fact]
    public void No_recovery_is_advised_when_all_voters_run_without_a_catalog()
    {
        var voters = new VoterSurvey(
            IsFirstStart: false,
            [.. Enumerable.Range(1, 3).Select(one => new SurveyedSilo($"s{one}", true, true) { IsEmpty = true })]
        );
        Assert.Equal("catalog-gone", Outages.OfControl(ReplicaFindings.None, voters)!.Kind);
    }

    [Fact]
    public void No_recovery_is_advised_while_a_silo_with_the_data_is_known_to_run()
    {
        var down = HealthInput.Of(CatalogDown with { Silos = CatalogDown.Silos.Add("s2", "").Add("s3", "") }, null, []);
        Assert.Equal(["catalog-lost", "start-again", "start-again"], KindsOf(down));
        Assert.Equal(["rejected"], KindsOf(down with { Rejections = [("s2", "TLS failed."), ("S3", "TLS failed.")] }));
        Assert.Equal("restart-first", KindsOf(down with { Copies = down.Copies with { Stuck = ["s2"] } }).First());

        static IEnumerable<string?> KindsOf(HealthInput input) => Diagnosis.Of(input).Select(one => one.Kind);
    }

    [Fact]
    public void Silence_proves_no_loss()
    {
        var copies = CatalogDown with { Silos = CatalogDown.Silos.Add("s2", "").Add("s3", "") };
        var connected = copies.Silos.Keys.Select(name => new SiloHealthInput(name, SiloState.Live)
        {
            IsConnected = true,
        });
        Assert.Equal(
            ["unreached", "silo-slow", "silo-slow"],
            Diagnosis.Of(HealthInput.Of(copies, null, connected)).Select(one => one.Kind)
        );

        // These are only parts of messages that give their own condition, or concern a silo that answers or has no data.
        string[] exempt =
        [
            "drained",
            "last-resort",
            "copy-irreplaceable",
            "directory-damaged",
            "files-gone",
            "group-emptied",
            "not-scraped",
        ];
        Assert.All(
            All.ExceptBy(exempt, one => one.Kind)
                .Where(one => Regex.IsMatch(one.Text, @"\b(recover|empty|silo remove)\b")),
            one => Assert.StartsWith("First check", one.Text, StringComparison.Ordinal)
        );
    }

    [Fact]
    public void A_voter_that_is_cut_from_voters_whose_silos_answer_advises_nothing_that_empties_them()
    {
        var voters = new VoterSurvey(
            IsFirstStart: false,
            [new("s1", true, IsRunning: true) { HasTable = true }, new("s2", true, false), new("s3", true, false)]
        );
        var copies = ReplicaFindings.None with
        {
            CatalogCopies = [("s1", true), ("s2", true), ("s3", true)],
            Survivors = [("s1", ""), ("s2", ""), ("s3", "")],
        };
        var finding = Assert.Single(Judge(copies with { Answering = ["s1", "s2", "s3"] }));
        Assert.Equal(Remedies.VotersUnreachable("s2, s3").Text, finding.Remedy);
        Assert.StartsWith("This silo reaches no majority of the voters", finding.Message, StringComparison.Ordinal);
        Assert.Equal("membership-lost", Judge(copies with { Answering = ["s1"] })[0].Kind);

        Finding[] Judge(ReplicaFindings found) => Diagnosis.Of(HealthInput.Of(found, voters, []));
    }

    [Fact]
    public void The_recovery_names_all_survivors_and_no_path_that_would_not_work()
    {
        Assert.Equal("/data --allow-missing-groups", Arguments(CatalogDown with { HasVanishedGroups = true }));
        Assert.Equal("DIRECTORY_OF_s1", Arguments(CatalogDown with { Survivors = [("s1", "/my data/$x")] }));
        Assert.Equal(
            "DIRECTORY_OF_s1 --from-survivor DIRECTORY_OF_s4 --from-survivor /other",
            Arguments(CatalogDown with { Survivors = [("s1", "/data"), ("s4", "/data"), ("s5", "/other")] })
        );

        static string Arguments(ReplicaFindings findings) =>
            Outages.OfControl(findings, null)!.FindCommands().Single()[
                "orleans-raft recover --from-survivor ".Length..
            ];
    }

    [Fact]
    public void A_silo_gets_traffic_once_it_has_caught_up_with_the_groups_that_have_a_majority()
    {
        var behind = new RaftHealth
        {
            Silo = "s1",
            NotReady = new Dictionary<string, string> { ["a/0"] = "has no leader" },
        };
        var lost = ReplicaFindings.None with { WithoutMajority = [new("a", 0)] };
        var faulted = new RaftHealth { Silo = "s1", Faulted = behind.NotReady };
        Assert.NotNull(TrafficHealthCheck.WhyNot(behind, hasCaughtUp: false, lacksVote: false));
        Assert.Null(TrafficHealthCheck.WhyNot(behind, hasCaughtUp: true, lacksVote: true));
        Assert.Null(TrafficHealthCheck.WhyNot(behind with { Cluster = lost }, hasCaughtUp: false, lacksVote: false));
        Assert.NotNull(TrafficHealthCheck.WhyNot(behind with { Cluster = lost }, hasCaughtUp: false, lacksVote: true));
        Assert.NotNull(TrafficHealthCheck.WhyNot(faulted, hasCaughtUp: true, lacksVote: false));
        Assert.Null(TrafficHealthCheck.WhyNot(faulted with { Cluster = lost }, hasCaughtUp: true, lacksVote: false));
    }

    private static IEnumerable<(string Path, string Text)> Sources(string folder, string pattern = "*.cs") =>
        Directory
            .EnumerateFiles(Path.Combine(Programs.Repository, folder), pattern, SearchOption.AllDirectories)
            .Select(path => (path.Replace('\\', '/'), File.ReadAllText(path)));

    [GeneratedRegex("^orleans-raft ([a-z]+(?: [a-z][a-z-]*)?)")]
    private static partial Regex Words();

    [GeneratedRegex(@"\[Trait\(""Remedy"", ""([^""]+)""\)\]")]
    private static partial Regex Trait();

    [GeneratedRegex(@"^(?!\s*//).*orleans-raft (?!status)[a-z]", RegexOptions.Multiline)]
    private static partial Regex Mention();

    [GeneratedRegex(@"\{\{ \$labels\.\w+ \}\}")]
    private static partial Regex Label();

    [GeneratedRegex(
        @"Admin/Status/|Hosting/Diagnostics/|(HealthCheck|ReplicaFindings|Diagnosis|ReportedFindings)\.cs$"
    )]
    private static partial Regex Judge();

    [GeneratedRegex(@"new (Remedy|Finding)\(|new\(\s*HealthLevel\.")]
    private static partial Regex Construction();
}
