using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// The packages in an application on other versions of Orleans, and on one whose internals are renamed. The names are
/// those of the table in docs/internals/orleans-internals.md, which says what must happen without each.
/// </summary>
[Trait("Suite", "Nightly")]
public sealed partial class OrleansVersionTests(PackagedSilos packages, ITestOutputHelper output)
    : IClassFixture<PackagedSilos>
{
    private const string Works = "All features work.";
    private const string Warned = "relies on internals that differ";
    private const string TestCluster = "RaftTestCluster";

    private static readonly string[] Refusing = ["AddRaftStreams", "UseRaftSingleActivation", "UseRaftDurableJobs"];

    /// <summary>Each name in the table, with the call that turns its feature on, and whether that refuses the start.</summary>
    public static TheoryData<string, string, bool> Members
    {
        get
        {
            var members = new TheoryData<string, string, bool>();
            foreach (var (name, call, isRefused) in ReadTable())
            {
                members.Add(name, call, isRefused);
            }

            return members;
        }
    }

    [Fact]
    public Task Nothing_is_lost_if_a_silo_on_the_oldest_Orleans_is_killed_and_returns_on_the_newest() =>
        RunAsync(PackagedSilos.Oldest, PackagedSilos.Newest, rolled: []);

    [Fact]
    public Task Nothing_is_lost_in_a_rolling_upgrade_from_the_oldest_Orleans_to_the_newest() =>
        RunAsync(PackagedSilos.Oldest, PackagedSilos.Oldest, [.. Enumerable.Repeat(PackagedSilos.Newest, 3)]);

    [Fact]
    public Task Nothing_is_lost_if_a_silo_on_the_newest_Orleans_is_killed() =>
        RunAsync(PackagedSilos.Newest, PackagedSilos.Newest, rolled: []);

    [Theory]
    [InlineData("10.3.1")]
    [InlineData("10.4.0")]
    [InlineData("10.4.1")]
    [InlineData("10.4.2")]
    public async Task All_features_work_without_a_warning_about_Orleans(string version)
    {
        var printed = await TryFeaturesAsync(await packages.BuildAsync(version), Refusing);
        Assert.Contains(Works, printed, StringComparison.Ordinal);
        Assert.Contains("Grain<TState>: works.", printed, StringComparison.Ordinal);
        Assert.DoesNotMatch($"{Warned}|differ in version|is newer than", printed);
    }

    [Theory]
    [InlineData("10.4.0")]
    [InlineData("10.4.1")]
    [InlineData("10.4.2")]
    public async Task An_application_that_raises_only_the_server_works_without_a_warning(string version)
    {
        var program = await packages.BuildAsync(version, isMixed: true);
        var printed = await TryFeaturesAsync(program, [.. Refusing, "UseOrleansClient", TestCluster]);
        Assert.Contains(Works, printed, StringComparison.Ordinal);
        Assert.DoesNotMatch($"{Warned}|differ in version", printed);
    }

    [Fact]
    public async Task A_client_and_the_test_cluster_work_on_the_oldest_Orleans()
    {
        var program = await packages.BuildAsync(PackagedSilos.Oldest, isMixed: true);
        var printed = await TryFeaturesAsync(program, "UseOrleansClient", TestCluster);
        Assert.Contains(Works, printed, StringComparison.Ordinal);
        Assert.DoesNotMatch($"{Warned}|differ in version", printed);
    }

    [Fact]
    public async Task Without_all_internals_only_streams_single_activation_and_jobs_refuse_the_start()
    {
        using var changed = new ChangedOrleans(await packages.BuildAsync(PackagedSilos.Tested));
        changed.Rename([.. ReadTable().Select(static row => row.Name)]);
        Assert.Contains(Works, await TryFeaturesAsync(changed.Program), StringComparison.Ordinal);
        var printed = await TryFeaturesAsync(changed.Program, Refusing);
        Assert.All(Refusing, call => AssertRefused(call, printed));
    }

    [Theory]
    [MemberData(nameof(Members))]
    public async Task Without_one_internal_member_a_silo_does_what_the_manual_says(
        string name,
        string call,
        bool isRefused
    )
    {
        using var changed = new ChangedOrleans(await packages.BuildAsync(PackagedSilos.Tested, call == TestCluster));
        changed.Rename([name]);
        var printed = await TryFeaturesAsync(changed.Program, call);
        if (isRefused)
        {
            AssertRefused(call, printed);
        }
        else
        {
            Assert.Contains(Warned, printed, StringComparison.Ordinal);
            Assert.Contains(Works, printed, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Without_the_storage_of_a_grains_base_class_only_an_outbox_for_that_state_is_refused()
    {
        using var changed = new ChangedOrleans(await packages.BuildAsync(PackagedSilos.Tested));
        changed.HideStorageOfGrain();
        var printed = await TryFeaturesAsync(changed.Program, "AddRaftStreams");
        Assert.Contains(Works, printed, StringComparison.Ordinal);
        Assert.Matches("The outbox of Grain<TState>: .*cannot give its guarantees", printed);
    }

    private static void AssertRefused(string call, string printed) =>
        Assert.Matches($"Refused: .*{call} cannot give its guarantees.*Use Orleans {PackagedSilos.Tested}", printed);

    private static IEnumerable<(string Name, string Call, bool IsRefused)> ReadTable() =>
        from line in File.ReadLines(Path.Combine(Programs.Repository, "docs", "internals", "orleans-internals.md"))
        let row = Row().Match(line)
        where row.Success
        from name in Quoted().Matches(row.Groups["names"].Value)
        select (
            name.Groups[1].Value,
            Quoted().Match(row.Groups["feature"].Value).Groups[1].Value,
            row.Groups["refused"].Success
        );

    [GeneratedRegex(@"^\|(?<names>[^|]*)\|(?<feature>[^|]*)\| (The \w+ warns|(?<refused>The silo does not start))")]
    private static partial Regex Row();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Quoted();

    private async Task<string> TryFeaturesAsync(string program, params string[] calls)
    {
        using var data = new TemporaryDirectory();
        var arguments = $"features \"{data.Path}\" {string.Join(' ', LoopbackPorts.Take(3))} {string.Join(' ', calls)}";
        var printed = await Child.RunAsync(Programs.Command(program, arguments));
        output.WriteLine(printed);
        return printed;
    }

    // Three silos run under load. One is killed and returns, and then the first silos are restarted in turn.
    private async Task RunAsync(string first, string afterKill, string[] rolled)
    {
        var builds = new Dictionary<string, string>();
        foreach (var version in rolled.Append(first).Append(afterKill).Distinct())
        {
            builds[version] = await packages.BuildAsync(version);
        }

        await using var cluster = new HistoryScene(output, "vouchers", builds[first]);
        var silos = cluster.Silos;
        await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
        {
            var chain = new ApplicationLoad(silos, "send", "chain") { Pace = TimeSpan.FromMilliseconds(100) };
            var vouchers = new ApplicationLoad(silos, "issue", "owner") { Pace = TimeSpan.FromMilliseconds(250) };
            await chain.DuringAsync(() =>
                vouchers.DuringAsync(async () =>
                {
                    await AdvancesAsync();
                    await silos[1].KillAsync();
                    await cluster.WaitForWritesAsync();
                    await cluster.ReturnAsync(silos[1], builds[afterKill]);
                    await AdvancesAsync();
                    foreach (var (silo, version) in silos.Zip(rolled))
                    {
                        await cluster.RestartAsync(silo, builds[version]);
                        await AdvancesAsync();
                    }
                })
            );

            // The next number may have been taken without an answer.
            var issued = vouchers.Counts.Single().Count + 1;
            await ContinuesAsync(silos[0], "chain", chain.Counts.Single().Count + 1);
            await AnswersAsync(silos[0], "issue", "owner", $"{issued}");
            var expected = $"{issued}/{issued / 2}/{issued - (issued / 5)}/{issued / 5}";
            await Safety.CheckAsync(() => AnswersAsync(silos[0], "vouchers", "owner", expected));

            // Five vouchers include a dead letter and offers that expire.
            Task AdvancesAsync() => Task.WhenAll(chain.AdvancesAsync(10), vouchers.AdvancesAsync(5));
        });
    }
}
