using System.Collections;
using System.Reflection;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class SurveyThrottleTests
{
    private static readonly ReplicaFindings Lack = new(
        [new("orders", 1), new("orders", 300), new("carts", 0)],
        [],
        ReplicaFindings.None.Silos.Add("s1", "is unavailable").Add("s2", "does not run its replica"),
        ["s3"]
    )
    {
        Unwritable = [new("carts", 0)],
        Unregistered = [new("audit", 0)],
        Disputed = [new("carts", 2)],
        Directories = [("s2", "a file is missing")],
        Answering = ["s2", "s3", "s4"],
        Survivors = [("s3", "/data/s3"), ("s4", "/data/s4")],
        CatalogCopies = [("s1", false), ("s3", true)],
        HasVanishedGroups = true,
        Thrown = [new(new("orders", 1), 70, 2)],
        Faulted = [(new("carts", 3), "s2", true)],
        Damaged = [(new("carts", 4), "s3")],
        Waiting = [("s2", "it has no catalog")],
        Leaderless = [new("carts", 1)],
        Voters = new() { HasLeader = true },
        Reported = [Finding.Unavailable("Writes fail.", Remedies.CallsFail("s4") with { Group = "carts/0" })],
        Stuck = ["s2"],
        Draining = ["s3"],
        HasNoHolder = true,
    };

    [Theory]
    [InlineData(5_000, 0)]
    [InlineData(30_000, 30)]
    [InlineData(1_000_000, 1000)]
    public void The_rest_grows_with_the_replicas(int replicas, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), SurveyThrottle.RestAfter(replicas));

    [Fact]
    public void Many_workers_make_a_silo_rest_too() =>
        Assert.Equal(
            (TimeSpan.Zero, TimeSpan.FromSeconds(21)),
            (SurveyThrottle.RestAfter(1000, workers: 40), SurveyThrottle.RestAfter(1000, workers: 200))
        );

    [Fact]
    public void The_next_silos_survey_in_place_of_those_of_the_control_group_that_are_gone()
    {
        SiloBinding[] silos =
        [
            .. Enumerable
                .Range(1, 6)
                .Select(static one => new SiloBinding(new(one), $"s{one}", Guid.NewGuid(), 1, default)),
        ];
        var catalog = CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [.. silos[..3]])) with { Silos = [.. silos] };

        Assert.Equal(["s1", "s2", "s3"], SurveyThrottle.Surveyors(catalog, static _ => false));
        Assert.Equal(
            ["s2", "s5", "s6"],
            SurveyThrottle.Surveyors(catalog, static silo => silo is "s1" or "s3" or "s4")
        );
    }

    [Fact]
    public void A_rest_counts_only_against_a_silo_that_was_dead_throughout()
    {
        var silo = new SiloBinding(new(1), "s1", Guid.NewGuid(), 1, default);
        var dead = new SiloBinding(new(2), "dead", Guid.NewGuid(), 1, default);
        var (timers, catalog) = (
            new SiloUptimeTracker(),
            CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [silo, dead]))
        );
        var (rest, occupied) = (TimeSpan.FromSeconds(30), new HashSet<string> { "s1" });
        Observations Round(bool isLateOneGone) =>
            new(
                new Dictionary<string, SiloObservation>
                {
                    ["s1"] = new(new SiloReport { Facts = new() { IsInService = true } }, IsGone: false),
                    ["dead"] = new(null, IsGone: true),
                    ["late"] = new(null, isLateOneGone),
                }
            );

        timers.Add(catalog, occupied, Round(isLateOneGone: false), TimeSpan.Zero);
        var seen = timers.Add(catalog, occupied, Round(isLateOneGone: true), rest, rest).Silos;

        Assert.Equal((rest, TimeSpan.Zero), (seen["dead"].DownFor, seen["late"].DownFor));

        var restarted = catalog with { Silos = [silo, dead with { OpenCounter = 2 }] };
        seen = timers.Add(restarted, occupied, Round(isLateOneGone: true), 2 * rest, rest).Silos;

        Assert.Equal((TimeSpan.Zero, rest), (seen["dead"].DownFor, seen["late"].DownFor));
    }

    [Fact]
    public void Findings_arrive_whole_while_the_catalog_has_no_majority()
    {
        var findings = Lack with { WithoutMajority = [CatalogGroups.MetaId, new("orders", 1)] };

        var read = FindingsCodec.Read(FindingsAnswer.Parser.ParseFrom(FindingsCodec.Encode(findings).ToByteArray()));

        // A property that is added later must get a value here, and a place in the message.
        Assert.All(typeof(ReplicaFindings).GetProperties(BindingFlags.Public | BindingFlags.Instance), property =>
        {
            Assert.NotEqual(Show(property.GetValue(ReplicaFindings.None)), Show(property.GetValue(findings)));
            Assert.Equal(Show(property.GetValue(findings)), Show(property.GetValue(read)));
        });

        static string Show(object? value) =>
            value is IEnumerable parts ? string.Join(", ", parts.Cast<object>()) : $"{value}";
    }

    [Fact]
    public void Other_findings_leave_out_the_silos_that_are_well_and_lead_to_the_same_remedies()
    {
        var read = FindingsCodec.Read(FindingsCodec.Encode(Lack));

        Assert.Equal<string>(["s2", "s3"], read.Answering);
        Assert.Equal(Advise(Lack), Advise(read));

        static IEnumerable<string> Advise(ReplicaFindings findings) =>
            Diagnosis.Of(HealthInput.Of(findings, null, [])).Select(static one => $"{one}");
    }
}
