using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Rows;

/// <summary>Proposes the commands that <see cref="IRowMachine.FindWork"/> finds.</summary>
internal sealed class RowWork(RowFamily family, TimeSpan interval, IFeatureHost host, ILogger<RowWork> logger)
    : WorkQueue(host, logger, new($"{family.Name}-upkeep", interval))
{
    private readonly RowFamily _family = family;

    /// <summary>Proposes what is due at a time. True if that has changed something, so that there may be more.</summary>
    public async Task<bool> TryWorkAsync(LocalReplica replica, DateTimeOffset now, CancellationToken cancellationToken)
    {
        // During a restore, a row may be there whose related rows are not yet.
        if (!_family.IsOpen)
        {
            return false;
        }

        var found = await replica.QueryAsync(RowQuery.ForWork(now).Encode(), cancellationToken);
        var isChanged = false;
        foreach (var (_, bytes) in RowRangeReader.Decode(replica.Group, found).Rows)
        {
            isChanged |=
                RowCommand.TryDecode(bytes, out var command)
                && (await _family.ProposeAsync(command, cancellationToken)).Result is RowResult.Done;
        }

        return isChanged;
    }

    protected override bool Covers(RaftGroupId group) => group.Name == _family.Name;

    protected override GroupTask[] CreateTasks(LocalReplica replica) => [new Search(this, replica)];

    private sealed class Search(RowWork work, LocalReplica replica) : GroupTask(replica)
    {
        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken) =>
            new(await work.TryWorkAsync(Replica, work.Host.Time.GetUtcNow(), cancellationToken));
    }
}
