using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Activates the grains whose transactions have stayed open, as after a crash of all their participants. Otherwise
/// their events, expiries and unique values would wait until the application happens to call them.
/// </summary>
internal sealed class TransactionSweeper(IServiceProvider services, IFeatureHost host)
    : WorkQueue(host, services.GetSummarizedLog<TransactionSweeper>(), new("transactions", Age / 2))
{
    private const int PageRows = 64;

    // Longer than a running activation keeps a record unsettled.
    private static readonly TimeSpan Age = TimeSpan.FromSeconds(5);

    private readonly IServiceProvider _services = services;

    protected override bool OnStart() => _services.GetService<IClock>() is not null;

    protected override bool Covers(RaftGroupId group) => IndexesOf(group).Any();

    protected override GroupTask[] CreateTasks(LocalReplica replica) =>
        [.. IndexesOf(replica.Group).Select(index => new Sweep(replica, index, _services))];

    private IEnumerable<LocalIndex> IndexesOf(RaftGroupId group) =>
        (_services.GetKeyedService<LocalIndexes>(group.Name)?.All ?? []).Where(static index =>
            index.Stored.Name.StartsWith(UnsettledIndex.Prefix, StringComparison.Ordinal)
        );

    private sealed class Sweep(LocalReplica replica, LocalIndex index, IServiceProvider services) : GroupTask(replica)
    {
        private static readonly KeyRange Entries = IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value);

        private ReadOnlyMemory<byte> _cursor;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var range = _cursor.IsEmpty ? Entries : Entries with { From = _cursor };
            var read = new IndexRead(
                IndexReadKind.Entries,
                index.Id,
                range,
                PageRows,
                Flags: IndexReadFlags.PositionsOnly
            );
            var page = IndexPage.Decode(Replica.Group, await Replica.QueryAsync(read.Encode(), cancellationToken));

            // A grain that fails does not hide those behind it. Nor does a wrong clock hide any.
            _cursor = page.Next.ToArray();
            var now = new DateTimeOffset(services.GetRequiredService<IClock>().UtcNow().Ticks, TimeSpan.Zero);
            var settler = services.GetRequiredService<ITransactionSettler>();
            await Task.WhenAll(
                from entry in page.Records
                where (now - IndexKey.ToInstant(entry.Position.Span[1..])).Duration() > Age
                let grain = IndexGroups.GrainOf(index.Stored, IndexRowKeys.GrainKeyOf(entry.Position).Span)
                select settler.SettleAsync(new(grain, index.Declared.StateName), cancellationToken)
            );
            return new(HasMore: !_cursor.IsEmpty);
        }
    }
}
