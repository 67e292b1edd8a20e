using System.IO.Hashing;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Rows;

/// <summary>A whole feature on the layer for rows: named locks that expire.</summary>
[Trait("Pace", "Light")]
public sealed class RowFamilyTests
{
    private static readonly CancellationToken None = CancellationToken.None;

    [Fact]
    public async Task A_small_state_machine_gets_routing_listings_backups_and_work_on_the_leader()
    {
        using var folder = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(folder.Path);
        var names = Enumerable.Range(0, 30).Select(static number => $"lock-{number:d2}").ToArray();
        await using (var source = Scene(silos: 3, groups: 5))
        {
            await source.StartAsync();
            await source.Silos.BecomeWholeAsync(Locks.Family);
            var (one, other) = (new Locks(source.Silos[0]), new Locks(source.Silos[2]));
            await Assert.AllAsync(names, async name => Assert.True(await one.TakeAsync(name, DateTimeOffset.MaxValue)));
            Assert.False(await other.TakeAsync(names[7], DateTimeOffset.MaxValue));
            Assert.Equal(names[10..20], await other.ListAsync("lock-1"));

            Assert.True(await one.TakeAsync("expired", DateTimeOffset.UnixEpoch));
            await Until.AsyncTrue(() => other.ListAsync("expired"), static found => found.Length == 0);
            await source.Backups(1).CreateAsync("locks", sink);
        }

        await using var target = Scene(silos: 1, groups: 2);
        await target.StartAsync();
        await target.Backups(0).RestoreAsync("locks", sink);
        Assert.Equal(names, await new Locks(target.Silos[0]).ListAsync(""));
        Assert.False(await new Locks(target.Silos[0]).TakeAsync(names[7], DateTimeOffset.MaxValue));
        var refusal = await Assert.ThrowsAsync<RaftException>(() =>
            target.Silos.Management(0).SplitGroupAsync(Locks.Family, 0)
        );
        Assert.Contains("locks/0 can't be split: on s1, locks stay", refusal.Message, StringComparison.Ordinal);
    }

    private static BackupScene Scene(int silos, int groups) =>
        new(silos, 1, (silo, _) =>
            silo
                .Services.AddRowFamily(Locks.Family, new LockMachine(), _ => new("LockOptions", groups, 3, null))
                .AddRowWork(Locks.Family, TimeSpan.FromMilliseconds(100))
        );

    /// <summary>One row for each lock, whose value is the time at which it expires.</summary>
    private sealed class LockMachine : IRowMachine
    {
        public const byte Table = 2;
        public const byte Take = 1;
        public const byte Expire = 2;

        public string WhyNeverSplit => "locks stay in their groups";

        public RowAnswer Apply(in SlotRows rows, in RowCommand command)
        {
            var found = rows.Get(command.Key.Span);
            switch (command.Kind)
            {
                case Take when found is null:
                    rows.Put(command.Key.Span, command.Content.ToArray());
                    return RowAnswer.Of(RowResult.Done);
                case Expire when command.Content.Span.SequenceEqual(found):
                    rows.Delete(command.Key.Span);
                    return RowAnswer.Of(RowResult.Done);
                default:
                    return RowAnswer.Of(RowResult.NoMatch);
            }
        }

        public IEnumerable<RowCommand> FindWork(IStateReader rows, DateTimeOffset now) =>
            rows.Scan(new[] { Table })
                .Where(row => BitConverter.ToInt64(row.Value) <= now.UtcTicks)
                .Select(static row => new RowCommand(Expire, row.Key, row.Value));
    }

    private sealed class Locks(IServiceProvider silo)
    {
        public const string Family = "locks";

        private readonly RowFamily _rows = silo.GetRequiredKeyedService<RowFamily>(Family);

        public async Task<bool> TakeAsync(string name, DateTimeOffset until)
        {
            var bytes = Encoding.UTF8.GetBytes(name);
            var key = RowKey.Create(LockMachine.Table, XxHash32.HashToUInt32(bytes), bytes);
            var answer = await _rows.ProposeAsync(
                new(LockMachine.Take, key, BitConverter.GetBytes(until.UtcTicks)),
                None
            );
            return answer.Result is RowResult.Done;
        }

        public async Task<string[]> ListAsync(string prefix) =>
            await _rows
                .ListAsync(KeyRange.OfPrefix([LockMachine.Table, .. Encoding.UTF8.GetBytes(prefix)]), None)
                .Select(static row => Encoding.UTF8.GetString(RowKey.NameOf(row.Key.Span)))
                .ToArrayAsync();
    }
}
