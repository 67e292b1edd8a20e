using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Provider;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Subscribers that recognize repeats by their tokens, in clusters that go back to a backup.</summary>
[Trait("Suite", "Slow")]
public sealed class BankTests
{
    [Fact]
    public async Task Payments_arrive_with_newer_tokens_after_each_restore_also_without_the_streams()
    {
        using var folder = new Folder();
        var (sink, newest) = (new RaftBackupDirectory(folder.Path), 0L);
        await RunAsync(queues: 1, before: static _ => Task.CompletedTask, backups => backups.CreateAsync("b", sink));
        await RunAsync(queues: 1, backups => backups.RestoreAsync("b", sink));
        await RunAsync(queues: 1, backups => backups.RestoreAsync("b", sink));
        await RunAsync(queues: 2, backups => backups.RestoreAsync("b", sink, ["orleans-streams-events"]));

        async Task RunAsync(int queues, Func<IRaftBackups, Task> before, Func<IRaftBackups, Task>? after = null)
        {
            var silo = await Bank.StartAsync(queues);
            var backups = silo.Services.GetRequiredService<IRaftBackups>();
            await before(backups);
            for (var key = 0; key < Bank.Accounts; key++)
            {
                await silo.Grains.GetGrain<IAccountGrain>(key).PayAsync((key + 1) % Bank.Accounts, 10);
            }

            var tokens = (await Bank.ExpectAllMoneyAsync(silo.Grains)).Select(static one => one.Last!.SequenceNumber);
            Assert.InRange(tokens.Min(), newest + 1, long.MaxValue);
            newest = tokens.Max();

            // Events that are in their streams and still in the outbox would be published again without the streams.
            foreach (var index in (int[])[0, 1])
            {
                var group = silo.Services.GetRequiredService<IRaftGroupFactory>().GetGroup("raft", index);
                var lanes = new OutboxMessage(OutboxMessageKind.Lanes).Encode();
                await Wait.UntilAsync(
                    async () =>
                        OutboxPage
                            .Decode(group.Id, await group.ReadAsync(lanes, RaftReadOptions.Linearizable, default))
                            .Rows.Count == 0,
                    () => "Events stay pending."
                );
            }

            await (after?.Invoke(backups) ?? Task.CompletedTask);
            await silo.DisposeAsync();
        }
    }
}
