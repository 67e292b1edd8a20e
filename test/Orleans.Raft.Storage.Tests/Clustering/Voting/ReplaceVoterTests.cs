using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Voters that are lost or go, and those that take their places (docs/safety/history.md#openings,
/// #finding-groups).</summary>
[Trait("Pace", "Waiting")]
public sealed class ReplaceVoterTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly VoterCluster _cluster = new(3);
    private readonly CancellationTokenSource _limit = new(Until.Limit);

    public async Task InitializeAsync()
    {
        await _cluster.StartAllAsync();
        await InsertAsync("s1", "127.0.0.1:1@1");

        // A majority has the row; what follows is about voters that all had it.
        foreach (var name in (string[])["s1", "s2", "s3"])
        {
            await Until.TrueAsync(
                () => _cluster[name].Voter is { HasLeader: true, Table.Rows.Count: 1 },
                $"{name} has the row"
            );
        }
    }

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        output.WriteLine(_cluster.Log.ToString());
        _limit.Dispose();
    }

    [Fact]
    public async Task A_voter_whose_directory_was_wiped_votes_again_once_it_is_replaced_by_itself()
    {
        await _cluster.StopAsync("s1");
        _cluster.Stores.Wipe("s1");
        await _cluster.StartAsync("s1");
        await Until.TrueAsync(
            () => _cluster["s1"].Voter!.Finding.Contains("ReplacementDelay", StringComparison.Ordinal),
            "s1 says what is to be done"
        );
        await ReplaceAsync("s2", "s1", "s1");

        Assert.Equal([2, 3, 4], (await VotersAsync("s3")).Select(voter => voter.Replica));
        await _cluster.StopAsync("s2");
        await InsertAsync("s1", "127.0.0.1:2@2");
        Assert.Equal(2, (await ReadAsync("s3")).Rows.Count);

        // The same again does nothing more; the store of the first life could come back and would not be let in.
        await _cluster.StartAsync("s2");
        await Assert.ThrowsAsync<TableUnavailableException>(() => ReplaceAsync("s2", "s1", "s1"));
        Assert.Equal([2, 3, 4], (await VotersAsync("s3")).Select(voter => voter.Replica));
    }

    [Fact]
    public async Task A_replacement_is_not_refused_where_the_newcomer_registers_at_the_same_time()
    {
        await _cluster.SeesAsync(
            "s1",
            static view => view.Voters.Values.All(voter => voter.OpenCounter > 0),
            "all start"
        );
        var leader = _cluster.Leader.Name;
        var others = _cluster.Names.Where(name => name != leader).ToArray();
        var (lost, silo) = (others[0], SiloOf((Voter)_cluster[leader].Voter!));
        var former = _cluster[lost].Voter!.Self.Store;
        await _cluster.StopAsync(lost);
        _cluster.Stores.Wipe(lost);
        var newcomer = (await _cluster.StartAsync(lost)).Voter!.Self;
        await Until.TrueAsync(
            () => _cluster[leader].Links.LinkTo(lost)!.Peer?.Store == newcomer.Store,
            "it is reached"
        );

        // The registration is in the log, and not committed, when the replacement reads the catalog.
        var gate = new TaskCompletionSource();
        _cluster.Stores.Hold(others[1], gate.Task);
        var last = silo.Record.Log.Reader.LastIndex;
        var binding = new SiloBinding(default, lost, newcomer.Store, newcomer.OpenCounter, newcomer.Process);
        var registering = silo.Control.TryProposeAsync(new MetaCommand.Announce(binding, former), _limit.Token);
        await Until.TrueAsync(() => silo.Record.Log.Reader.LastIndex > last, "the registration is proposed");
        var replacing = ReplaceAsync(leader, lost, lost);
        await Until.TrueAsync(() => silo.Record.Log.Reader.LastIndex > last + 1, "the replacement is proposed");
        gate.SetResult();

        await Task.WhenAll(registering, replacing);
        await VotesAsync(lost);
    }

    [Fact]
    public async Task Voters_whose_directories_were_wiped_get_their_votes_back_by_themselves_one_after_the_other()
    {
        _cluster.ReplacementDelay = TimeSpan.Zero;
        foreach (var name in _cluster.Names)
        {
            await _cluster.StopAsync(name);
            _cluster.Stores.Wipe(name);
            await _cluster.StartAsync(name);
            await VotesAsync(name);
        }

        await AreVotersAsync(4, 5, 6);
        Assert.Single((await ReadAsync("s1")).Rows);
    }

    [Fact]
    public async Task Two_of_five_voters_that_are_wiped_at_once_get_their_votes_back()
    {
        await using var five = new VoterCluster(5);
        await five.StartAllAsync();
        await Until.TrueAsync(() => five.Names.All(name => five[name].Voter!.HasLeader), "all vote");
        five.ReplacementDelay = TimeSpan.FromMilliseconds(100);
        string[] lost = ["s2", "s4"];
        foreach (var name in lost)
        {
            await five.StopAsync(name);
            five.Stores.Wipe(name);
        }

        await Task.WhenAll(lost.Select(name => five.StartAsync(name)));
        await Until.TrueAsync(() => lost.All(name => five[name].Voter!.HasLeader), "both vote again");
        await five.SeesAsync("s1", static view => view.Voters.Count == 5, "the lost ones have left");
        Assert.Equal(five.Names, five["s1"].Voter!.Table!.Voters.Values.Select(static voter => voter.Name).Order());
        output.WriteLine(five.Log.ToString());
    }

    [Fact]
    public async Task A_wiped_voter_has_to_wait_while_another_silo_of_its_name_lives()
    {
        await InsertAsync("s2", "127.0.0.1:2@2", "s1");
        _cluster.ReplacementDelay = TimeSpan.Zero;
        await _cluster.StopAsync("s1");
        _cluster.Stores.Wipe("s1");
        await _cluster.StartAsync("s1");
        await Until.TrueAsync(
            () => _cluster["s1"].Voter!.Finding.Contains("127.0.0.1:2@2", StringComparison.Ordinal),
            "s1 says who has its name"
        );
        Assert.Equal([1, 2, 3], (await VotersAsync("s3")).Select(voter => voter.Replica));

        var view = await ReadAsync("s2");
        var end = new TableCommand
        {
            Kind = TableCommandKind.Update,
            Row = view.Rows["127.0.0.1:2@2"] with { Status = SiloRow.Dead },
            Version = view.Version + 1,
            VersionETag = view.VersionETag,
            RowETag = view.Rows["127.0.0.1:2@2"].ETag,
        };
        Assert.Equal(TableResult.Done, await _cluster["s2"].Client.ChangeAsync(end, _limit.Token));
        await VotesAsync("s1");
    }

    [Fact]
    public async Task A_wiped_voter_that_stops_before_it_votes_goes_on_when_it_is_back()
    {
        _cluster.ReplacementDelay = TimeSpan.Zero;
        await _cluster.StopAsync("s1");
        _cluster.Stores.Wipe("s1");
        await _cluster.StartAsync("s1");
        await _cluster.SeesAsync("s3", static view => view.Voters.ContainsKey(4), "s1 has a new place");
        await _cluster.StopAsync("s1");
        await _cluster.StartAsync("s1");
        await VotesAsync("s1");
        await AreVotersAsync(2, 3, 4);
    }

    // Its silo works through the others, so nothing else shows that the next loss may take the majority.
    [Fact]
    public async Task A_silo_is_degraded_while_its_voter_does_not_vote_and_says_what_to_do()
    {
        await _cluster.StopAsync("s1");
        _cluster.Stores.Wipe("s1");
        var silo = await _cluster.StartAsync("s1");
        await Until.TrueAsync(
            async () => (await CheckAsync(silo)).Description!.Contains("ReplacementDelay", StringComparison.Ordinal),
            "the silo of s1 says what to do"
        );
        Assert.Equal(HealthStatus.Degraded, (await CheckAsync(silo)).Status);
        await ReplaceAsync("s2", "s1", "s1");
        await Until.TrueAsync(
            async () => (await CheckAsync(silo)).Status is HealthStatus.Healthy,
            "the silo of s1 is healthy again"
        );
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task All_voters_are_replaced_one_by_one_while_writes_go_on_and_the_group_restarts_without_the_old_ones()
    {
        string[] gone = ["s1", "s2", "s3"];
        string[] come = ["s4", "s5", "s6"];
        var leftOver = (await ReadAsync("s1")).Version;
        for (var i = 0; i < gone.Length; i++)
        {
            _cluster.Add(come[i]);
            string[] voters = [.. come[..(i + 1)], .. gone[(i + 1)..]];
            await _cluster.StartAsync(come[i], voters.ToDictionary(name => name, _cluster.AddressOf));

            // Asked of the one that is to go, too: it may be the leader.
            await ReplaceAsync(gone[i], gone[i], come[i]);
            await InsertAsync(come[i], $"127.0.0.1:{i + 2}@1");
            await _cluster.StopAsync(gone[i]);
        }

        Assert.Equal(come, (await VotersAsync("s4")).Select(voter => voter.Name));
        foreach (var name in come)
        {
            await _cluster.StopAsync(name);
            _cluster.Move(name);
        }

        // All at new addresses, which configuration tells; those that are recorded are dead, and those of voters that
        // are gone, too.
        await Task.WhenAll(come.Select(name => _cluster.StartAsync(name, Known(come))));
        var view = await ReadAsync("s6");
        Assert.Equal((4, leftOver + 3), (view.Rows.Count, view.Version));
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task A_voter_that_was_replaced_while_it_was_away_gives_clients_no_old_table_once_they_know_of_others()
    {
        await _cluster.StopAsync("s1");
        _cluster.Add("s4");
        await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        await ReplaceAsync("s2", "s1", "s4");
        await InsertAsync("s2", "127.0.0.1:2@2");
        await _cluster.HaveRowsAsync(2, "s2", "s3", "s4");
        await _cluster.StartAsync("s1", Known("s1", "s2", "s3"));
        await Until.TrueAsync(
            async () =>
                (await CheckAsync(_cluster["s1"])).Description!.Contains("is a spare", StringComparison.Ordinal),
            "it says that it has no vote any more"
        );
        Assert.Equal(HealthStatus.Healthy, (await CheckAsync(_cluster["s1"])).Status);

        // Configured with the old voter alone, which asks the others.
        var client = await _cluster.ClientAsync(voters: Known("s1"));
        Assert.Equal(2, (await client.Client.ReadAsync(false, _limit.Token)).Rows.Count);
    }

    [Fact]
    public async Task A_voter_that_was_away_while_another_one_was_replaced_gives_the_newcomer_its_vote()
    {
        // The newcomer's only source for the address of s3.
        await _cluster.SeesAsync("s2", static view => view.Voters[3].Address.Length > 0, "s3 has announced itself");
        await _cluster.StopAsync("s3");
        _cluster.Add("s4");
        await _cluster.StartAsync("s4", Known("s1", "s2", "s4"));
        await ReplaceAsync("s2", "s1", "s4");
        await Until.TrueAsync(
            () => _cluster["s4"].Voter!.Table?.Voters.ContainsKey(1) is false,
            "s4 knows that s1 has left"
        );
        await _cluster.StopAsync("s1");
        await _cluster.StopAsync("s2");

        // Two of s2, s3 and s4 are a majority; s3 has never heard of s4.
        await _cluster.StartAsync("s3", Known("s1", "s2", "s3"));
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        Assert.Single((await _cluster["s4"].Client.ReadAsync(true, limit.Token)).Rows);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_newcomer_that_is_lost_before_it_votes_leaves_no_voter_too_many(bool runsAgainWithoutItsStore)
    {
        _cluster.Add("s4");
        _cluster.Add("s5");
        await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        await Until.TrueAsync(() => _cluster["s4"].Voter!.IsSpare, "s4 has registered");
        _cluster.Stores.Hang("s4");
        var replacing = ReplaceAsync("s3", "s1", "s4");
        await _cluster.SeesAsync("s3", static view => view.Voters.Count == 4, "s4 has a place");
        await _cluster.StopAsync("s4");
        if (runsAgainWithoutItsStore)
        {
            _cluster.Stores.Wipe("s4");
            await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        }

        await _cluster.StartAsync("s5", Known("s2", "s3", "s5"));
        Assert.Contains("is being replaced already", await RefusedAsync("s1", "s5"), StringComparison.Ordinal);
        await ReplaceAsync("s3", "s4", "s5");
        await Assert.ThrowsAsync<TableUnavailableException>(() => replacing);
        Assert.Equal(["s2", "s3", "s5"], (await VotersAsync("s3")).Select(voter => voter.Name));
    }

    [Fact]
    public async Task A_voter_that_was_replaced_is_retired_until_it_takes_a_place_again()
    {
        _cluster.Add("s4");
        await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        await ReplaceAsync("s3", "s1", "s4");
        Assert.Equal(["s1"], await RetiredAsync());
        await ReplaceAsync("s3", "s4", "s1");
        Assert.Equal(["s4"], await RetiredAsync());
        Assert.Equal(["s1", "s2", "s3"], (await VotersAsync("s3")).Select(voter => voter.Name).Order());
    }

    [Fact]
    public async Task Without_a_majority_clients_still_find_gateways()
    {
        await _cluster.StopAsync("s1");
        await _cluster.StopAsync("s2");
        await Until.TrueAsync(() => _cluster["s3"].Voter is { HasLeader: false }, "the last voter has no leader");
        var client = await _cluster.ClientAsync();
        Assert.Single((await client.Client.ReadAsync(false, _limit.Token)).Rows);
    }

    [Fact]
    public async Task A_waiting_voter_names_those_that_have_lost_their_folders_and_not_those_that_were_replaced()
    {
        _cluster.Add("s4");
        await _cluster.StartAsync("s4");
        await ReplaceAsync("s2", "s1", "s4");
        await _cluster.SeesAsync("s2", static table => !table.Voters.ContainsKey(1), "s1 has left");
        foreach (var name in (string[])["s1", "s3", "s4"])
        {
            await _cluster.StopAsync(name);
            _cluster.Stores.Wipe(name);
        }

        await Task.WhenAll(_cluster.StartAsync("s3"), _cluster.StartAsync("s4"));
        await Until.TrueAsync(
            () => _cluster["s2"].DescribeWaiting().Contains("clustering: s3, s4.", StringComparison.Ordinal),
            "s2 names both"
        );
        Assert.DoesNotContain("Start these", _cluster["s2"].DescribeWaiting(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replacement_that_waits_for_its_newcomer_says_so_in_the_log()
    {
        _cluster.Time = new HastyTime();
        await _cluster.ClientAsync();
        _cluster.Add("s4");
        var replacing = ReplaceAsync("client", "s1", "s4");
        await _cluster.Log.WarnsAsync("s1 is not yet replaced by s4");
        await _cluster.StartAsync("s4");
        await replacing;
    }

    [Fact]
    public async Task Only_a_founder_with_an_empty_directory_warns_that_its_directory_was_lost()
    {
        _cluster.Add("s4");
        await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        await ReplaceAsync("s2", "s1", "s4");
        await _cluster.StopAsync("s3");
        _cluster.Stores.Wipe("s3");
        await _cluster.StartAsync("s3");

        await _cluster.Log.WarnsAsync("its directory was lost or replaced");
        var warning = Assert.Single(_cluster.Log.Warnings, static line =>
            line.Contains("lost or replaced", StringComparison.Ordinal)
        );
        Assert.Contains("Raft on s3", warning, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replaced_voter_is_not_dialed_by_voters_or_clients_until_a_present_voter_is_missing()
    {
        var client = await _cluster.ClientAsync();
        _cluster.Add("s4");
        await _cluster.StartAsync("s4", Known("s2", "s3", "s4"));
        await ReplaceAsync("s2", "s1", "s4");
        await _cluster.StopAsync("s1");
        client.Learn(await ReadAsync("s2"));

        // Whatever gets the address next sees nobody for three times the longest pause of a link.
        using var successor = new TcpListener(IPAddress.Loopback, _cluster.PortOf("s1"));
        successor.Start();
        var lastDialed = TimeProvider.System.GetTimestamp();
        await Until.TrueAsync(
            () =>
            {
                for (; successor.Pending(); lastDialed = TimeProvider.System.GetTimestamp())
                {
                    successor.AcceptSocket().Dispose();
                }

                return TimeProvider.System.GetElapsedTime(lastDialed) > TransportLimits.MaxBackOff * 4.5;
            },
            "s1 is not dialed any more"
        );

        await _cluster.StopAsync("s4");
        await Until.TrueAsync(successor.Pending, "s1 is dialed again");
    }

    [Fact]
    public async Task A_voter_whose_table_is_old_dials_a_voter_that_it_hears_although_all_that_it_knows_answer()
    {
        // s4 is in no table. Its first dialing fails, as when its port opens a moment after it has connected.
        _cluster.Add("s4");
        var (voter, links) = ((Voter)_cluster["s3"].Voter!, _cluster["s3"].Links);
        var stranger = new PeerIdentity("s4", Guid.NewGuid(), 1, Guid.Empty, Guid.NewGuid(), _cluster.AddressOf("s4"));
        Assert.Null(voter.Admit(stranger));
        await Until.TrueAsync(() => !links.LinkTo("s4")!.IsNeeded(), "the link to s4 rests");

        using var listening = new TcpListener(IPAddress.Loopback, _cluster.PortOf("s4"));
        listening.Start();
        voter.OnBatch(stranger, new byte[] { 0 });
        await Until.TrueAsync(listening.Pending, "s4 is dialed");
    }

    [Fact]
    public async Task A_replacement_by_a_silo_that_runs_and_does_not_listen_fails_with_the_remedy()
    {
        _cluster.Add("s4");
        await InsertAsync("s1", "127.0.0.1:4@4", name: "s4");

        var failure = await RefusedAsync("s1", "s4");

        Assert.Contains("Add s4 to its own RaftClusteringOptions.Voters", failure, StringComparison.Ordinal);
        Assert.Contains(_cluster.AddressOf("s4"), failure, StringComparison.Ordinal);
        Assert.Equal(["s1", "s2", "s3"], (await VotersAsync("s3")).Select(static voter => voter.Name));
    }

    [Fact]
    public async Task Who_cannot_take_the_place_is_refused_and_the_reason_is_said()
    {
        Assert.Contains("already", await RefusedAsync("s1", "s2"), StringComparison.Ordinal);
        Assert.Contains("s1", await RefusedAsync("s1", "s1"), StringComparison.Ordinal);
        var unknown = await Assert.ThrowsAsync<ArgumentException>(() => ReplaceAsync("s2", "s9", "s1"));
        Assert.Contains("'s9' is not a voter; the voters are s1, s2, s3", unknown.Message, StringComparison.Ordinal);
        var noAddress = await Assert.ThrowsAsync<ArgumentException>(() =>
            ManagementOf("s2").ReplaceVoterAsync("s1", "s4", "nowhere", _limit.Token)
        );
        Assert.Contains("host:port", noAddress.Message, StringComparison.Ordinal);

        // Nobody is there: it waits, and the caller's limit ends it with what it waits for.
        using var shortly = new CancellationTokenSource(TimeSpan.FromSeconds(3));
        var nobody = await Assert.ThrowsAsync<TableUnavailableException>(() =>
            ManagementOf("s2").ReplaceVoterAsync("s1", "s4", $"127.0.0.1:{VoterCluster.FreePort()}", shortly.Token)
        );
        Assert.Contains("s4 does not answer", nobody.Message, StringComparison.Ordinal);
        Assert.Equal([1, 2, 3], (await VotersAsync("s3")).Select(voter => voter.Replica));
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_silo")]
    private static extern ref RaftSilo SiloOf(Voter voter);

    private static async Task<HealthReportEntry> CheckAsync(ClusteringNode silo)
    {
        var services = new ServiceCollection().AddLogging().AddSingleton(silo);
        services.AddHealthChecks().AddRaftClustering();
        await using var provider = services.BuildServiceProvider();
        return (await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft-clustering"];
    }

    private async Task<string> RefusedAsync(string name, string by) =>
        (await Assert.ThrowsAsync<TableUnavailableException>(() => ReplaceAsync("s3", name, by))).Message;

    // Retired silos don't hold the group's feature level down.
    private async Task<IEnumerable<string>> RetiredAsync()
    {
        var voters = (await ReadAsync("s3")).Voters.Keys;
        await AreVotersAsync([.. voters]);
        var request = new PeerRequest { Protocol = ChannelCodec.ProtocolVersion, Catalog = -1 };
        var answer = await _cluster["s3"].Voter!.AskAsync(FrameKind.Peer, request.ToByteArray(), _limit.Token);
        var catalog = MetaCodec.ReadCatalog(SchemaBytes.Read<PeerAnswer>(answer.Body).Catalog.Catalog.Memory);
        return catalog.Silos.Where(static silo => silo.IsRetired).Select(static silo => silo.Silo);
    }

    private Dictionary<string, string> Known(params string[] names) =>
        names.ToDictionary(name => name, _cluster.AddressOf);

    private RaftClusteringManagement ManagementOf(string node) =>
        new(
            _cluster[node],
            new Microsoft.Extensions.Logging.Logger<RaftClusteringManagement>(_cluster.Log),
            ports: null!
        );

    private Task ReplaceAsync(string at, string name, string by) =>
        ManagementOf(at).ReplaceVoterAsync(name, by, _cluster.AddressOf(by), _limit.Token);

    private Task<IReadOnlyList<RaftClusteringVoter>> VotersAsync(string at) =>
        ManagementOf(at).GetVotersAsync(_limit.Token);

    private async Task<TableView> ReadAsync(string at) => (await _cluster[at].Client.ReadAsync(true, _limit.Token));

    private Task AreVotersAsync(params long[] replicas) =>
        _cluster.SeesAsync("s3", view => view.Voters.Keys.SequenceEqual(replicas), $"the voters are {replicas}");

    private Task VotesAsync(string name) => Until.TrueAsync(() => _cluster[name].Voter!.HasLeader, $"{name} votes");

    private async Task InsertAsync(string at, string silo, string name = "")
    {
        var view = await ReadAsync(at);
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow
            {
                Silo = silo,
                SiloName = name,
                Status = 3,
            },
            Version = view.Version + 1,
            VersionETag = view.VersionETag,
        };
        Assert.Equal(TableResult.Done, await _cluster[at].Client.ChangeAsync(insert, _limit.Token));
    }

    /// <summary>Timers of ten seconds that repeat do so every 50 ms.</summary>
    private sealed class HastyTime : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            period == TimeSpan.FromSeconds(10)
                ? base.CreateTimer(callback, state, dueTime / 200, period / 200)
                : base.CreateTimer(callback, state, dueTime, period);
    }
}
