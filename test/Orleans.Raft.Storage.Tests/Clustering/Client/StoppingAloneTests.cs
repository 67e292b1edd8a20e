using System.Net;
using Orleans.Configuration;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class StoppingAloneTests
{
    [Fact]
    public async Task A_silo_that_began_to_stop_while_nobody_led_is_marked_dead_once_somebody_does()
    {
        await using var cluster = new VoterCluster(3);
        await cluster.StartAllAsync();
        var silo = SiloAddress.New(IPAddress.Loopback, 1, 1);
        var membership = new ClusterMembershipOptions();
        var table = cluster.Table("s3", silo.ToParsableString(), membership);
        await table.InitializeMembershipTableAsync(true, CancellationToken.None);
        var entry = new MembershipEntry
        {
            SiloAddress = silo,
            SiloName = "s3",
            Status = SiloStatus.Active,
            SuspectTimes = [],
        };
        Assert.True(
            await table.InsertRowAsync(
                entry,
                (await table.ReadAllAsync(CancellationToken.None)).Version.Next(),
                CancellationToken.None
            )
        );

        Assert.Single((await table.ReadAllAsync(CancellationToken.None)).Members);

        await cluster.StopAsync("s1");
        await cluster.StopAsync("s2");
        cluster["s3"].BeginStop();
        Assert.True(await EndAsync(SiloStatus.ShuttingDown));

        // Orleans gossips the rows with their version, which the table will give to others.
        Assert.False(membership.UseLivenessGossip);
        var alone = (await table.ReadAllAsync(CancellationToken.None)).Version.Version;

        await cluster.StartAsync("s1");
        await Until.TrueAsync(() => cluster["s3"].Voter!.HasLeader, "somebody leads again");

        // Longer than the moment for which a silo asks that still is alone.
        cluster.Stores.Slow("s1", TimeSpan.FromMilliseconds(400));
        Assert.True(await EndAsync(SiloStatus.Dead));
        var rows = await cluster.Table("s1").ReadAllAsync(CancellationToken.None);
        var (row, _) = Assert.Single(rows.Members);
        Assert.Equal(SiloStatus.Dead, row.Status);
        Assert.True(membership.UseLivenessGossip);
        Assert.True(
            rows.Version.Version > alone,
            $"version {rows.Version.Version} was {alone} before, with other rows"
        );

        // As Orleans does it: read, then write what follows.
        async Task<bool> EndAsync(SiloStatus status)
        {
            var data = await table.ReadRowAsync(silo, CancellationToken.None);
            var (present, etag) = Assert.Single(data.Members);
            present.Status = status;
            return await table.UpdateRowAsync(present, etag, data.Version.Next(), CancellationToken.None);
        }
    }

    // Orleans hears of changes by gossip between its reads, and passes over an end that is older.
    [Fact]
    public async Task A_voter_that_is_alone_records_its_end_on_top_of_what_has_changed_since_its_silo_read_the_table()
    {
        await using var cluster = new VoterCluster(3);
        await cluster.StartAllAsync();
        var table = cluster.Table("s3");
        var read = (await table.ReadAllAsync(CancellationToken.None)).Version;
        var entry = new MembershipEntry { SiloAddress = SiloAddress.New(IPAddress.Loopback, 1, 1), SuspectTimes = [] };
        Assert.True(await cluster.Table("s1").InsertRowAsync(entry, read.Next(), CancellationToken.None));
        await cluster.SeesAsync("s3", view => view.Version == read.Next().Version, "the change has reached the voter");
        await cluster.StopAsync("s1");
        await cluster.StopAsync("s2");
        cluster["s3"].BeginStop();

        var alone = await table.ReadAllAsync(CancellationToken.None);
        Assert.Equal(read.Next().Version, alone.Version.Version);
        Assert.Single(alone.Members);
    }
}
