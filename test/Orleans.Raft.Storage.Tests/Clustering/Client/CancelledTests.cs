using System.Net;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>What Orleans hears of an operation that it no longer wants, and of one that took long.</summary>
public sealed class CancelledTests
{
    [Fact]
    public async Task An_operation_that_its_caller_cancels_was_cancelled_and_has_not_failed()
    {
        await using var cluster = new VoterCluster(3);
        await cluster.StartAllAsync();
        var table = cluster.Table("s1");
        await table.InitializeMembershipTableAsync(true, CancellationToken.None);
        var version = (await table.ReadAllAsync(CancellationToken.None)).Version;
        await cluster.StopAsync("s2");
        await cluster.StopAsync("s3");
        await Until.TrueAsync(() => cluster["s1"].Voter is { HasLeader: false }, "nobody leads");
        var entry = new MembershipEntry { SiloAddress = SiloAddress.New(IPAddress.Loopback, 1, 1), SuspectTimes = [] };
        Func<CancellationToken, Task>[] operations =
        [
            token => table.ReadAllAsync(token),
            token => table.ReadRowAsync(entry.SiloAddress, token),
            token => table.InsertRowAsync(entry, version.Next(), token),
            token => table.UpdateRowAsync(entry, "1", version.Next(), token),
            token => table.UpdateIAmAliveAsync(entry, token),
            token => table.CleanupDefunctSiloEntriesAsync(DateTimeOffset.UnixEpoch, token),
        ];
        foreach (var operation in operations)
        {
            using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
            var ended = await Assert.ThrowsAsync<OperationCanceledException>(() => operation(cancellation.Token));
            Assert.Equal(cancellation.Token, ended.CancellationToken);
        }
    }

    [Fact]
    public async Task A_silo_that_waited_long_for_the_voters_starts_to_join_when_its_row_is_written()
    {
        await using var cluster = new VoterCluster(1);
        await cluster.StartAllAsync();
        var own = SiloAddress.New(IPAddress.Loopback, 1, 1);
        var table = cluster.Table("s1", own.ToParsableString());
        await table.InitializeMembershipTableAsync(true, CancellationToken.None);
        var anHourAgo = DateTime.UtcNow.AddHours(-1);
        var entry = await InsertAsync(own);
        Assert.InRange(entry.StartTime, anHourAgo.AddMinutes(59), DateTime.UtcNow);

        // Another silo's row says what that silo said.
        Assert.Equal(anHourAgo, (await InsertAsync(SiloAddress.New(IPAddress.Loopback, 2, 1))).StartTime);
        var rows = await table.ReadAllAsync(CancellationToken.None);
        Assert.Equal(entry.StartTime, rows.TryGet(own)!.Item1.StartTime);

        async Task<MembershipEntry> InsertAsync(SiloAddress silo)
        {
            var row = new MembershipEntry
            {
                SiloAddress = silo,
                Status = SiloStatus.Joining,
                StartTime = anHourAgo,
                SuspectTimes = [],
            };
            var version = (await table.ReadAllAsync(CancellationToken.None)).Version;
            Assert.True(await table.InsertRowAsync(row, version.Next(), CancellationToken.None));
            return row;
        }
    }
}
