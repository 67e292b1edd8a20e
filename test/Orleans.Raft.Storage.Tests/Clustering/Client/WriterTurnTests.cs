using System.Net;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

[Collection(nameof(AloneCollection))]
public sealed class WriterTurnTests
{
    // Orleans has a silo whose write was refused wait for two seconds and more.
    [Fact]
    public async Task Silos_that_start_and_stop_together_all_write_their_rows_at_the_first_try()
    {
        await using var cluster = new VoterCluster(3);
        await cluster.StartAllAsync();
        var silos = Enumerable
            .Range(1, 9)
            .Select(i =>
            {
                var silo = SiloAddress.New(IPAddress.Loopback, i, 1);
                return (Address: silo, Table: cluster.Table($"s{(i % 3) + 1}", silo.ToParsableString()));
            })
            .ToArray();
        await Task.WhenAll(silos.Select(silo => silo.Table.InitializeMembershipTableAsync(true, default)));
        await Task.WhenAll(silos.Select(silo => silo.Table.ReadAllAsync(default)));
        foreach (var status in (SiloStatus[])[SiloStatus.Joining, SiloStatus.Active])
        {
            await AllBecomeAsync(status);
        }

        foreach (var name in cluster.Names)
        {
            cluster[name].BeginStop();
        }

        await AllBecomeAsync(SiloStatus.ShuttingDown);

        async Task AllBecomeAsync(SiloStatus status)
        {
            var written = await Task.WhenAll(silos.Select(silo => BecomeAsync(silo.Table, silo.Address, status)));
            Assert.All(written, Assert.True);
        }
    }

    [Fact]
    public async Task A_turn_ends_with_the_write_or_by_itself_and_nobody_waits_longer_than_two()
    {
        var time = new FakeTimeProvider();
        var turns = new TableWriterQueue(TimeSpan.FromSeconds(1), time);
        await turns.WaitAsync("a", default);
        var second = turns.WaitAsync("b", default);
        turns.End("c");
        Assert.False(second.IsCompleted);
        turns.End("a");
        await second;

        // Who asks once more has not heard the answer.
        await turns.WaitAsync("b", default);
        var third = turns.WaitAsync("c", default);
        time.Advance(TimeSpan.FromSeconds(1));
        await third;

        // "c" reads again and again, and does not write.
        var fourth = turns.WaitAsync("d", default);
        for (var again = 0; again < 4; again++)
        {
            Assert.False(fourth.IsCompleted);
            time.Advance(TimeSpan.FromSeconds(0.5));
            await turns.WaitAsync("c", default);
        }

        await fourth;
    }

    // As Orleans does it: read all, then write the own row.
    private static async Task<bool> BecomeAsync(RaftMembershipTable table, SiloAddress silo, SiloStatus status)
    {
        var data = await table.ReadAllAsync(default);
        if (data.TryGet(silo) is not { } present)
        {
            var entry = new MembershipEntry
            {
                SiloAddress = silo,
                SiloName = $"{silo}",
                Status = status,
                SuspectTimes = [],
            };
            return await table.InsertRowAsync(entry, data.Version.Next(), default);
        }

        present.Item1.Status = status;
        return await table.UpdateRowAsync(present.Item1, present.Item2, data.Version.Next(), default);
    }
}
