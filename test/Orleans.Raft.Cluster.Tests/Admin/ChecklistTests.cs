using Orleans.Raft.Admin;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

[Trait("Suite", "Quick")]
public sealed class ChecklistTests
{
    private static readonly SiloSetup Good = new()
    {
        HasSchedule = true,
        EncryptsBackups = true,
        OpenFileLimit = 8192,
    };

    private static readonly PortsReport Secured = new(
        Protection.Secret,
        new(Protection.Secret, Protection.Secret),
        null,
        []
    );

    private static readonly SiloView Third = Holder("s3");

    [Fact]
    public void Each_shortcoming_gets_the_advice_of_one_item()
    {
        Assert.Equal("", Open(Judge(Third, Good)));
        Assert.Equal("advice copies", Open(Judge(Third, Good, copies: 2)));
        Assert.Equal("advice copies", Open(Judge(Third with { IsVoter = false }, Good)));
        Assert.Equal("advice zones", Open(Judge(Third with { Zone = null }, Good)));
        Assert.Equal("advice zones", Open(Judge(Third with { Zone = "s1" }, Good)));
        Assert.Equal("advice data-directory", Open(Judge(Third, Good with { HasRelativeDirectory = true })));
        Assert.Equal("advice data-directory", Open(Judge(Third, Good with { IsInMemory = true })));
        Assert.Equal("advice open-files", Open(Judge(Third, Good with { OpenFileLimit = 1024 })));
        Assert.Equal("advice open-files", Open(Judge(Third with { Disk = new(100L << 30, 0, 0) }, Good)));
        Assert.Equal(
            "advice ports",
            Open(Judge(Third, Good, ports: Secured with { Policy = PortPolicy.Open, Obstacle = "it waits" }))
        );
        Assert.Equal("advice ports", Open(Judge(Third, Good, ports: Secured with { HasWeakSecret = true })));
        Assert.Equal("advice backup-schedule", Open(Judge(Third, Good with { HasSchedule = false })));
        Assert.Equal("advice backup-verified", Open(Judge(Third, Good, isVerified: false)));
        Assert.Equal("advice backup-encryption", Open(Judge(Third, Good with { EncryptsBackups = false })));
    }

    [Fact]
    public void What_a_silo_has_not_told_is_unknown_and_not_ok()
    {
        var unsure = Good with { OpenFileLimit = null };
        Assert.Equal(
            "unknown ports, unknown open-files",
            Open(Judge(Third, unsure, ports: Secured with { Best = Protection.Plain, TrustsNetwork = true }))
        );
        Assert.Equal(5, Judge(Third, setup: null).Count(item => item is { Result: "unknown", Unchecked: ["s3"] }));
    }

    [Fact]
    public void Each_link_leads_into_the_manual() =>
        Assert.All(Judge(Third, Good).Select(item => item.Link.Split(".md")), link =>
            Assert.Contains(
                link[1] is ['#', .. var section] ? $"# {section.Replace('-', ' ')}\n" : "# ",
                File.ReadAllText($"{Programs.Repository}/{link[0]}.md"),
                StringComparison.OrdinalIgnoreCase
            )
        );

    private static SiloView Holder(string name) =>
        new(name, SiloState.Live, null, 0, 1, "")
        {
            IsHolder = true,
            IsVoter = true,
            Zone = name,
        };

    private static string Open(ChecklistItem[] items) =>
        string.Join(", ", items.Where(item => item.Result != "ok").Select(item => $"{item.Result} {item.Name}"));

    private static ChecklistItem[] Judge(
        SiloView third,
        SiloSetup? setup,
        int copies = 3,
        bool isVerified = true,
        PortsReport? ports = null
    )
    {
        var setups = new Dictionary<string, SiloSetup> { ["s1"] = Good, ["s2"] = Good };
        if (setup is not null)
        {
            setups[third.Name] = setup;
        }

        var groups = GroupCounts.Of([]);
        SiloView[] silos = [Holder("s1"), Holder("s2"), third];
        var status = new ClusterStatus("shop", "s1", default, [], groups, [new("raft", groups, copies, 0)], silos)
        {
            Ports = PortsView.Of([
                ("s1", Secured),
                ("s2", Secured),
                (third.Name, setup is null ? null : ports ?? Secured),
            ]),
        };
        return new Checklist(status, setups, isVerified).Judge();
    }
}
