using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>
/// Lives of a voter's directory that must not take part (docs/safety/history.md#openings): counted the same, or
/// counted on beside the one that runs.
/// </summary>
public sealed class VoterLifeTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly VoterCluster _cluster = new(3);

    public async Task InitializeAsync()
    {
        await _cluster.StartAllAsync();
        await _cluster["s1"].Client.ReadAsync(true, CancellationToken.None);
    }

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        output.WriteLine(_cluster.Log.ToString());
    }

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task A_backup_of_the_life_before_the_last_counts_as_many_openings_and_is_not_let_in_all_the_same()
    {
        await _cluster.StopAsync("s3");
        await _cluster.StartAsync("s3");
        var last = _cluster["s3"].Voter!.Self.OpenCounter;
        await _cluster.SeesAsync("s1", view => view.Voters[3].OpenCounter == last, "the start is logged");
        await _cluster.StopAsync("s3");
        _cluster.Stores.TurnBack("s3", last - 1);
        await _cluster.StartAsync("s3");
        Assert.Equal(last, _cluster["s3"].Voter!.Self.OpenCounter);
        await Until.TrueAsync(
            () =>
                _cluster.Log.Warnings.Any(static line =>
                    line.Contains("was refused", StringComparison.Ordinal)
                    && line.Contains("restored or copied", StringComparison.Ordinal)
                ),
            "it is not let in"
        );
        await Until.TrueAsync(
            () => _cluster["s3"].Voter!.Finding.Contains("restored or copied", StringComparison.Ordinal),
            "it notices itself"
        );
    }

    [Fact]
    public async Task A_copy_that_is_started_beside_the_original_is_not_let_in_and_does_not_shut_the_original_out()
    {
        var leader = _cluster.Leader.Name;
        var follower = _cluster.Names.First(name => name != leader);
        var original = _cluster[follower].Voter!.Self;
        await _cluster.SeesAsync(
            leader,
            view => view.Voters.Values.Any(voter => voter.Store == original.Store && voter.OpenCounter > 0),
            "its start is logged"
        );
        var copy = original with { OpenCounter = original.OpenCounter + 1 };
        await using var link = new Link(
            leader,
            new Handshake("test", "secret", () => copy),
            _ => [_cluster.AddressOf(leader)],
            null,
            TimeProvider.System,
            _cluster.Log
        );
        link.Start();
        await Until.TrueAsync(
            () => link.Failure.Contains("still answers at its address", StringComparison.Ordinal),
            "the copy is refused"
        );
        Assert.Equal("", _cluster[follower].Voter!.Finding);
        await using var again = new Link(
            leader,
            new Handshake("test", "secret", () => original),
            _ => [_cluster.AddressOf(leader)],
            null,
            TimeProvider.System,
            _cluster.Log
        );
        again.Start();
        await Until.TrueAsync(() => again.Peer is not null, "the original is let in once more");
    }

    [Fact]
    public async Task An_earlier_copy_that_was_started_often_enough_is_refused_and_leaves_no_start_in_the_table()
    {
        await _cluster.SeesAsync("s1", static view => view.Voters[3].OpenCounter == 1, "the start is logged");
        await _cluster.StopAsync("s3");
        await PutBackAsync("s3", registered: 0, opened: 5);
        var copy = (Voter)(await _cluster.StartAsync("s3")).Voter!;
        await Until.TrueAsync(
            () => copy.Finding.Contains("an earlier copy", StringComparison.Ordinal),
            "it is refused"
        );
        await copy.Announcing.WaitAsync(Until.Limit);
        await _cluster.StopAsync("s3");
        Assert.Equal(1, (await _cluster["s1"].Client.ReadAsync(true, default)).Voters[3].OpenCounter);

        // The other voters run on, and have heard the copy's higher opening.
        await PutBackAsync("s3", registered: 1, opened: 1);
        await _cluster.StartAsync("s3");
        await _cluster.SeesAsync("s3", static view => view.Voters[3].OpenCounter == 2, "the original takes part");
    }

    [Fact]
    public async Task A_voter_that_restarts_beside_a_second_process_of_its_name_votes_again()
    {
        string[] others = ["s1", "s2"];
        await using var elsewhere = new VoterCluster(3);
        var voters = others.ToDictionary(name => name, _cluster.AddressOf);
        voters["s3"] = elsewhere.AddressOf("s3");
        await _cluster.SeesAsync("s1", static view => view.Voters[3].OpenCounter == 1, "the start is logged");
        await _cluster.StopAsync("s3");
        var second = (await elsewhere.StartAsync("s3", voters)).Voter!.Self.Store;
        await Until.TrueAsync(
            () => others.All(name => _cluster[name].Links.LinkTo("s3")!.Peer?.Store == second),
            "the links lead to the second process"
        );

        await _cluster.StartAsync("s3");
        await _cluster.SeesAsync("s3", static view => view.Voters[3].OpenCounter == 2, "the voter takes part");
    }

    [Fact]
    public async Task Batches_of_a_second_process_under_the_name_of_a_live_voter_are_dropped()
    {
        var (voter, live) = ((Voter)_cluster["s1"].Voter!, _cluster["s2"].Voter!.Self);
        await Until.TrueAsync(() => _cluster["s1"].Links.LinkTo("s2")!.Peer is not null, "s2 is connected");

        // Batches are taken in their order, and one of another cluster costs a line with its sender.
        voter.OnBatch(live with { Store = Guid.NewGuid() }, BatchFrom("the-second"));
        voter.OnBatch(live, BatchFrom("the-first"));
        await Until.TrueAsync(() => $"{_cluster.Log}".Contains("the-first", StringComparison.Ordinal), "it is taken");
        Assert.DoesNotContain("the-second", $"{_cluster.Log}", StringComparison.Ordinal);

        static byte[] BatchFrom(string silo) =>
            ChannelCodec.Encode(
                new ChannelHeader(
                    ChannelCodec.ProtocolVersion,
                    Guid.NewGuid(),
                    silo,
                    Guid.NewGuid(),
                    1,
                    default,
                    0,
                    1,
                    1
                ),
                []
            );
    }

    [Fact]
    public async Task A_start_ends_the_row_of_the_last_life_also_where_Orleans_draws_a_new_name_each_time()
    {
        var follower = _cluster.Names.First(name => name != _cluster.Leader.Name);
        async Task StartAgainAsync(string silo)
        {
            await _cluster.StopAsync(follower);
            _cluster.OwnSilo = silo;
            await _cluster.StartAsync(follower);
            await _cluster.SeesAsync(
                follower,
                view => view.Voters.Values.Any(voter => voter.OwnSilo == silo),
                "the start is logged"
            );
        }

        await StartAgainAsync("127.0.0.1:1@1");
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow
            {
                Silo = "127.0.0.1:1@1",
                SiloName = "Silo_1a2b3",
                Status = 3,
            },
            Version = 1,
            VersionETag = _cluster[follower].Voter!.Table!.VersionETag,
        };
        Assert.Equal(TableResult.Done, await _cluster[follower].Client.ChangeAsync(insert, CancellationToken.None));
        await _cluster.SeesAsync(follower, static view => view.Rows.Count == 1, "it has the row");
        await StartAgainAsync("127.0.0.1:1@2");
        Assert.Equal(SiloRow.Dead, _cluster[follower].Voter!.Table!.Rows["127.0.0.1:1@1"].Status);
    }

    // What a copy of the directory remembers of its openings.
    private async Task PutBackAsync(string name, long registered, long opened)
    {
        await using var store = await _cluster.Stores.OpenAsync(new LogStoreSettings("", "", name), default);
        var record = new SiloRecord(name, store);
        await record.OpenAsync(default);
        await record.WriteAsync(record.Value with { Registered = registered });
        _cluster.Stores.TurnBack(name, opened);
    }
}
