using System.Diagnostics;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Votes that follow the configuration, over real connections (docs/safety/voters.md#moving-votes).</summary>
[Trait("Pace", "Waiting")]
public sealed class MovingVoteTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly VoterCluster _cluster = new(5)
    {
        Placement = new() { SettleTime = TimeSpan.FromMilliseconds(500) },
    };
    private readonly CancellationTokenSource _limit = new(Until.Limit * 3);
    private int _rows;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        output.WriteLine(_cluster.Log.ToString());
        _limit.Dispose();
    }

    [Fact]
    public async Task Voters_go_1_3_5_3_with_a_stop_in_each_move_and_a_spare_takes_a_dead_ones_vote_and_all_restart()
    {
        await StartAsync("5", list: "5");
        await WriteAsync('5');
        await StartAsync("34", list: "345");
        await RollAsync("5", list: "345");
        await InterruptMoveAsync('5', list: "345", "s3, s4");
        await AreVotersAsync("345");

        await StartAsync("12", list: "12345");
        await RollAsync("345", list: "12345");
        await InterruptMoveAsync('1', list: "12345", "s1, s2");
        await AreVotersAsync("12345");

        // s5 leaves the list, and one of the others becomes a spare.
        _cluster.VoterCount = 3;
        await RollAsync("12345", list: "1234");
        await InterruptMoveAsync('2', list: "1234", "leaves");
        await Until.TrueAsync(() => _cluster["s5"].Voter is null, "s5 has closed its voter");
        await Until.TrueAsync(async () => (await VotersAsync('5')).Length == 3, "three are left");

        var voters = await VotersAsync('5');
        var (dead, spare) = (voters[0], "1234".Except(voters).Single());
        _cluster.Placement = _cluster.Placement with { DeadAfter = TimeSpan.FromSeconds(2) };
        await _cluster.StopAsync($"s{dead}");
        voters = string.Concat(voters[1..].Append(spare).Order());
        await AreVotersAsync(voters);
        _cluster.Placement = _cluster.Placement with { DeadAfter = TimeSpan.FromHours(1) };

        await Task.WhenAll("12345".Except([dead]).Select(silo => _cluster.StopAsync($"s{silo}")));
        await StartAsync("12345", list: "1234");
        await Until.TrueAsync(() => _cluster[$"s{dead}"].Voter!.IsSpare, "the one that returns is a spare");
        await WriteAsync(dead);
        await AreVotersAsync(voters);
    }

    [Fact]
    public async Task Silos_that_leave_the_list_vote_until_the_last_has_restarted_and_their_folders_do_no_harm_later()
    {
        await StartAsync("123", list: "123");
        await _cluster.SeesAsync(
            "s1",
            static view => view.Voters.Values.All(one => one.Address != ""),
            "all have started"
        );
        await RollAsync("2", list: "1");
        Assert.NotNull(_cluster["s2"].Voter);
        await RollAsync("3", list: "1");
        await _cluster.StopAsync("s1");
        await WriteAsync('2');
        await StartAsync("1", list: "1");
        await AreVotersAsync("1");

        // The table is started anew on s2, and s1 still has the folder in which it is the only voter.
        await Task.WhenAll("123".Select(silo => _cluster.StopAsync($"s{silo}")));
        _cluster.Stores.Wipe("s2");
        await StartAsync("12", list: "2");
        await _cluster.Table("s1").InitializeMembershipTableAsync(true, _limit.Token);
        Assert.Equal(("2", null), (await VotersAsync('1'), _cluster["s1"].Voter));
    }

    [Fact]
    public async Task New_silos_that_would_be_all_the_voters_found_no_group_while_a_listed_silo_is_away()
    {
        await StartAsync("4", list: "4");
        await WriteAsync('4');
        await _cluster.StopAsync("s4");
        await StartAsync("123", list: "1234");
        await Until.TrueAsync(
            () =>
                _cluster["s1"].Voter!.Finding.Contains("s4 does not answer", StringComparison.Ordinal)
                || _cluster["s1"].Table is not null,
            "s1 has asked the others"
        );
        Assert.Null(_cluster["s1"].Table);

        await StartAsync("4", list: "1234");
        await WriteAsync('1');
        await Until.TrueAsync(async () => await VotersAsync('1') is [_, _, '4'], "two more vote");
    }

    [Fact]
    public async Task Clients_and_new_silos_find_a_group_whose_founders_are_gone()
    {
        await StartAsync("1", list: "1");
        await WriteAsync('1');
        var client = await _cluster.ClientAsync(voters: Known("1"));
        await StartAsync("2", list: "12");
        await Until.TrueAsync(() => client.Links.LinkTo("s2") is not null, "the client has heard of s2");
        await Until.TrueAsync(() => _cluster["s2"].Voter!.IsSpare, "s2 has joined");
        await RollAsync("12", list: "2");
        await AreVotersAsync("2");
        await _cluster.StopAsync("s1");
        Assert.Equal(_rows, (await client.Client.ReadAsync(true, _limit.Token)).Rows.Count);

        await StartAsync("3", list: "23");
        await Until.TrueAsync(() => _cluster["s3"].Voter!.IsSpare, "s3 has joined");
    }

    [Fact]
    public async Task A_voter_that_left_the_list_finds_a_successor_that_was_down_and_knows_no_other_address()
    {
        _cluster.Placement = _cluster.Placement with { SettleTime = TimeSpan.FromHours(1) };
        await StartAsync("1", list: "1");
        await WriteAsync('1');
        await StartAsync("2", list: "12");
        await Until.TrueAsync(() => _cluster["s2"].Voter!.IsSpare, "s2 has joined");
        await RollAsync("1", list: "2");
        await _cluster.StopAsync("s2");

        // A link dials for five seconds after its voter was last heard of, whether it is needed or not.
        var down = Stopwatch.StartNew();
        await Until.TrueAsync(() => down.Elapsed > TimeSpan.FromSeconds(7));
        await StartAsync("2", list: "2");
        await WriteAsync('2');
    }

    [Fact]
    public async Task A_spare_is_healthy_beside_a_wrong_address_and_a_voter_that_left_the_list_without_its_folder_is_not()
    {
        _cluster.Placement = _cluster.Placement with { SettleTime = TimeSpan.FromHours(1) };
        await StartAsync("123", list: "123");
        var list = Known("1234");
        list["s9"] = list["s1"];
        var spare = await _cluster.StartAsync("s4", list);
        await Until.TrueAsync(
            () => spare.Voter!.IsSpare && spare.Links.LinkTo("s9")!.Refusal is not null,
            "s4 has joined"
        );
        Assert.Equal(HealthStatus.Healthy, await CheckAsync(spare));

        await _cluster.StopAsync("s3");
        _cluster.Stores.Wipe("s3");
        await StartAsync("3", list: "124");
        await Until.TrueAsync(
            async () => await CheckAsync(_cluster["s3"]) is HealthStatus.Degraded,
            "s3 misses its vote"
        );
    }

    private static async Task<HealthStatus> CheckAsync(ClusteringNode node)
    {
        var check = new ClusteringHealthCheck(node);
        var context = new HealthCheckContext
        {
            Registration = new("raft-clustering", check, HealthStatus.Degraded, null),
        };
        return (await check.CheckHealthAsync(context)).Status;
    }

    private Dictionary<string, string> Known(string list) =>
        list.Select(static silo => $"s{silo}").ToDictionary(static name => name, _cluster.AddressOf);

    private Task StartAsync(string silos, string list) =>
        Task.WhenAll(silos.Select(silo => _cluster.StartAsync($"s{silo}", Known(list))));

    private async Task RollAsync(string silos, string list)
    {
        foreach (var silo in silos)
        {
            await _cluster.StopAsync($"s{silo}");
            await StartAsync($"{silo}", list);
            await _cluster.Table($"s{silo}").InitializeMembershipTableAsync(true, _limit.Token);
            await WriteAsync(silo);
        }
    }

    // Restarts a silo as soon as a move is stored. Its disk hangs first, so it loses what it has not written yet.
    private async Task InterruptMoveAsync(char silo, string list, string move)
    {
        await Until.TrueAsync(
            () =>
                _cluster.Log.All.Any(line =>
                    line.Contains("autopilot: the membership table", StringComparison.Ordinal)
                    && line.Contains(move, StringComparison.Ordinal)
                ),
            $"a move with '{move}' is stored"
        );
        _cluster.Stores.Hang($"s{silo}");
        await _cluster.StopAsync($"s{silo}");
        _cluster.Stores.Mend($"s{silo}");
        await StartAsync($"{silo}", list);
        await WriteAsync(silo);
    }

    private async Task<string> VotersAsync(char at)
    {
        var table = await _cluster[$"s{at}"].Client.ReadAsync(true, _limit.Token);
        return string.Concat(table.Voters.Values.Select(static voter => voter.Name[1]).Order());
    }

    private Task AreVotersAsync(string voters) =>
        Until.TrueAsync(
            async () =>
                await VotersAsync(voters[0]) == voters && voters.All(silo => _cluster[$"s{silo}"].Voter!.HasLeader),
            $"the voters are {voters}"
        );

    // Adds a row, and checks that all earlier ones are there.
    private async Task WriteAsync(char at)
    {
        var client = _cluster[$"s{at}"].Client;
        var view = await client.ReadAsync(true, _limit.Token);
        Assert.Equal(_rows, view.Rows.Count);
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow { Silo = $"127.0.0.1:{++_rows}@1" },
            Version = view.Version + 1,
            VersionETag = view.VersionETag,
        };
        Assert.Equal(TableResult.Done, await client.ChangeAsync(insert, _limit.Token));
    }
}
