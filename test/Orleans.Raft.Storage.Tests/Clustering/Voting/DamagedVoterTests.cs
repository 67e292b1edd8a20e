using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Engine;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Voters whose files are corrupt or gone, with no operator (docs/safety/damage.md#renewal).</summary>
[Trait("Suite", "Slow")]
[Trait("Pace", "Waiting")]
public sealed class DamagedVoterTests(ITestOutputHelper output) : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task A_voter_renews_its_folder_at_its_start_and_while_it_runs_and_the_table_keeps_its_rows()
    {
        await using var cluster = NewCluster(3);
        try
        {
            await StartWithRowAsync(cluster);

            await cluster.StopAsync("s2");
            FlipInLog("s2");
            await cluster.StartAsync("s2");
            await UntilAllVoteAsync(cluster);
            Assert.Single(Directory.GetDirectories(Path.Combine(_directory.Path, "s2", "damaged")));

            var former = cluster["s3"].Voter!.Self.Store;
            FlipInLog("s3");
            await Until.TrueAsync(
                () => cluster["s3"].Voter is { } now && now.Self.Store != former,
                "s3 has a new store"
            );
            await UntilAllVoteAsync(cluster);

            // The two renewed voters are the majority now.
            await cluster.StopAsync("s1");
            await InsertAsync(cluster["s2"]);
            await cluster.HaveRowsAsync(2, "s2", "s3");
        }
        finally
        {
            output.WriteLine(cluster.Log.ToString());
        }
    }

    [Fact]
    public async Task The_only_voter_keeps_its_damaged_folder()
    {
        await using var cluster = NewCluster(1);
        await cluster.StartAllAsync();
        await InsertAsync(cluster["s1"]);
        await cluster.StopAsync("s1");
        FlipInLog("s1");
        await Assert.ThrowsAsync<CorruptionException>(() => cluster.StartAsync("s1"));
        Assert.False(Directory.Exists(Path.Combine(_directory.Path, "s1", "damaged")));
    }

    [Fact]
    public async Task A_voter_that_was_killed_after_emptying_its_folder_founds_no_table_although_it_lists_only_itself()
    {
        await using var cluster = NewCluster(3);
        cluster.ReplacementDelay = TimeSpan.Zero;
        await StartWithRowAsync(cluster);
        var table = cluster["s1"].Voter!.Self.Incarnation;
        await Task.WhenAll(cluster.Names.Select(cluster.StopAsync));
        var files = new Storage.Engine.EngineDirectory(
            new WalPaths(Path.Combine(_directory.Path, "s1")),
            false,
            TimeProvider.System
        );
        files.SetAside("a reason");

        var voter = (await cluster.StartAsync("s1", OnlyFirst(cluster))).Voter!;
        await Until.TrueAsync(
            () => voter.Self.Incarnation != Guid.Empty || voter.Finding.Contains("no silo of its cluster answers"),
            "s1 has looked for its table"
        );
        Assert.Equal(Guid.Empty, voter.Self.Incarnation);

        await Task.WhenAll(cluster.StartAsync("s2"), cluster.StartAsync("s3"));
        await UntilAllVoteAsync(cluster);
        Assert.Equal(table, voter.Self.Incarnation);
        await cluster.HaveRowsAsync(1, "s1");
        Assert.False(files.IsRenewing());
    }

    [Fact]
    public async Task A_renewal_that_fails_is_tried_again_once_the_other_voters_have_confirmed_it_again()
    {
        await using var cluster = NewCluster(3);
        await StartWithRowAsync(cluster);

        // No evidence can be saved while a file has the name of its folder.
        var obstacle = Path.Combine(_directory.Path, "s3", "damaged");
        await File.WriteAllTextAsync(obstacle, "");
        FlipInLog("s3");
        await Until.TrueAsync(() => cluster["s3"].Vacancy?.Contains(obstacle) is true, "the first attempt has failed");

        await cluster.StopAsync("s2");
        File.Delete(obstacle);
        await Until.TrueAsync(() => cluster["s3"].Vacancy?.Contains("stays, because") is true, "s3 has asked again");
        Assert.False(Directory.Exists(obstacle));

        await cluster.StartAsync("s2");
        await UntilAllVoteAsync(cluster);
        await cluster.HaveRowsAsync(1, "s3");
    }

    [Fact]
    public async Task A_voter_with_a_damaged_folder_does_not_report_that_it_works()
    {
        await using var cluster = NewCluster(1);
        var node = await cluster.StartAsync("s1");
        await InsertAsync(node);
        await Until.TrueAsync(() => new ClusteringVote(node).Report().IsWorking, "s1 works");
        FlipInLog("s1");
        await Until.TrueAsync(() => node.Voter is { Damage: not null, HasLeader: true }, "s1 has found the damage");
        Assert.False(new ClusteringVote(node).Report().IsWorking);
    }

    private static Dictionary<string, string> OnlyFirst(VoterCluster cluster) =>
        new() { ["s1"] = cluster.AddressOf("s1") };

    private static async Task StartWithRowAsync(VoterCluster cluster)
    {
        await cluster.StartAllAsync();
        await InsertAsync(cluster["s1"]);
        await cluster.HaveRowsAsync(1, cluster.Names);
        await UntilAllVoteAsync(cluster);
    }

    private static Task UntilAllVoteAsync(VoterCluster cluster) =>
        Until.TrueAsync(
            () =>
                cluster.Names.All(name =>
                    cluster[name] is { Vacancy: null, Voter: { HasLeader: true, Table.Voters.Count: 3 } }
                ),
            "all three vote"
        );

    private static async Task InsertAsync(ClusteringNode node)
    {
        using var limit = new CancellationTokenSource(Until.Limit);
        var view = await node.Client.ReadAsync(true, limit.Token);
        var insert = new TableCommand
        {
            Kind = TableCommandKind.Insert,
            Row = new SiloRow { Silo = $"127.0.0.1:{view.Rows.Count + 1}@1" },
            Version = view.Version + 1,
            VersionETag = view.VersionETag,
        };
        Assert.Equal(TableResult.Done, await node.Client.ChangeAsync(insert, limit.Token));
    }

    private VoterCluster NewCluster(int voters) =>
        new(voters)
        {
            Disks = _directory.Path,
            Placement = new() { SettleTime = TimeSpan.FromHours(1), AuditInterval = TimeSpan.FromSeconds(1) },
        };

    // The bit is in the header of the log's first batch.
    private void FlipInLog(string voter)
    {
        var path = Directory.GetFiles(Path.Combine(_directory.Path, voter, "log"), "0*.wal").Min()!;
        using var file = File.Open(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        file.Position = 520;
        var value = file.ReadByte();
        file.Position--;
        file.WriteByte((byte)(value ^ 4));
    }
}
