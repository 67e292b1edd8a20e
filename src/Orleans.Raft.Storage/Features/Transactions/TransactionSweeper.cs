using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Activates the grains whose transactions have stayed open, as after a crash of all their participants. Otherwise
/// their changes, events, expiries and unique values would wait until the application happens to call them.
/// </summary>
internal sealed class TransactionSweeper(
    IFeatureHost host,
    ITransactionSettler settler,
    IClock? clock,
    GrainKeys keys,
    PerProvider<LocalIndexes> indexes,
    PerProvider<StateRecords> records,
    Func<string, bool> lacksIndex,
    ILogger logger
) : WorkQueue(host, logger, new("transactions", Age / 2))
{
    private const int PageRows = 64;

    // Longer than a running activation keeps a record unsettled.
    private static readonly TimeSpan Age = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<string, bool> _needsWalk = new();

    protected override bool OnStart() => clock is not null;

    protected override bool Covers(RaftGroupId group) => IndexesOf(group).Any() || NeedsWalk(group);

    protected override GroupTask[] CreateTasks(LocalReplica replica)
    {
        List<GroupTask> tasks =
        [
            .. IndexesOf(replica.Group).Select(index => new Sweep(replica, index, settler, clock!)),
        ];
        if (NeedsWalk(replica.Group))
        {
            tasks.Add(new Walk(replica, records.Get(replica.Group.Name), keys, settler, clock!, Host.Time));
        }

        return [.. tasks];
    }

    private static bool IsOld(ReadOnlySpan<byte> indexKey, IClock clock)
    {
        var now = new DateTimeOffset(clock.UtcNow().Ticks, TimeSpan.Zero);
        return (now - IndexKey.ToInstant(indexKey)).Duration() > Age;
    }

    private bool NeedsWalk(RaftGroupId group) => _needsWalk.GetOrAdd(group.Name, lacksIndex);

    private IEnumerable<LocalIndex> IndexesOf(RaftGroupId group) =>
        (indexes.Find(group.Name)?.All ?? []).Where(static index =>
            index.Stored.Name.StartsWith(UnsettledIndex.Prefix, StringComparison.Ordinal)
        );

    private sealed class Sweep(LocalReplica replica, LocalIndex index, ITransactionSettler settler, IClock clock)
        : GroupTask(replica)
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
            await Task.WhenAll(
                from entry in page.Records
                where IsOld(entry.Position.Span[1..], clock)
                let grain = IndexGroups.GrainOf(index.Stored, IndexRowKeys.GrainKeyOf(entry.Position).Span)
                select settler.SettleAsync(new(grain, index.Declared.StateName), cancellationToken)
            );
            return new(HasMore: !_cursor.IsEmpty);
        }
    }

    // Reads the states of the generic classes that lack an index, and jumps over all other kinds of states.
    private sealed class Walk(
        LocalReplica replica,
        StateRecords records,
        GrainKeys keys,
        ITransactionSettler settler,
        IClock clock,
        TimeProvider time
    ) : GroupTask(replica)
    {
        private const int PageBytes = 64 << 10;
        private const int ProbeBytes = 1 << 10;

        private readonly Dictionary<(GrainType, string), DeclaredIndex?> _kinds = [];
        private ReadOnlyMemory<byte> _cursor;
        private long _began;
        private Deadline? _next;

        public override bool IsDue => _next is not { HasPassed: false };

        private string Provider => Replica.Group.Name;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            if (_cursor.IsEmpty)
            {
                _began = time.GetTimestamp();
            }

            var query = GrainQuery.List(_cursor, IndexOf(_cursor.Span) is null ? ProbeBytes : PageBytes);
            var bytes = await Replica.QueryAsync(query.Encode(), cancellationToken);
            _ = SplitCodec.TryUnlabel(ref bytes, out _);
            var page = GrainPage.Decode(Replica.Group, bytes);
            if (page.IsLast)
            {
                _cursor = default;
                _next = Deadline.After(
                    WorkPause.After(time.GetElapsedTime(_began), Age / 2, TimeSpan.FromHours(1)),
                    time
                );
            }
            else
            {
                _cursor = IndexOf(page.End.Span) is null ? StateRange.AfterKindOf(page.End.Span) : page.End.ToArray();
                _next = null;
            }

            await Task.WhenAll(page.Records.Select(item => SettleAsync(item, cancellationToken)));
            return new(HasMore: !page.IsLast, Weight: 1);
        }

        private async Task SettleAsync(KeyedRecord item, CancellationToken cancellationToken)
        {
            if (IndexOf(item.Key.Span) is not { } index)
            {
                return;
            }

            var record = (
                await records.ToRecordAsync(Replica.Group, item, RaftReadOptions.Linearizable, cancellationToken)
            )!;
            if (index.IndexKeysOf(record) is [var since] && IsOld(since, clock))
            {
                await settler.SettleAsync(new(record.GrainId, record.StateName), cancellationToken);
            }
        }

        private DeclaredIndex? IndexOf(ReadOnlySpan<byte> key)
        {
            if (!RecordKey.TryParse(key, out var grain, out var name))
            {
                return null;
            }

            return _kinds.TryGetValue((grain.Type, name), out var known)
                ? known
                : _kinds[(grain.Type, name)] = UnsettledIndex.LackingFor(
                    Provider,
                    keys.ClassOf($"{grain.Type}"),
                    grain.Type,
                    name
                );
        }
    }
}
