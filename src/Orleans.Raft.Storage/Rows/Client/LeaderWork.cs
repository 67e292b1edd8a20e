using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Proposes the commands that <see cref="IRowMachine.FindWork"/> finds, in the groups that this silo leads. The search
/// reads the local rows, so a group with nothing to do sends no message and keeps sleeping.
/// </summary>
internal sealed partial class LeaderWork(
    RowFamily family,
    TimeSpan interval,
    IFeatureHost raft,
    ILogger<LeaderWork> logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    // Keeps a group with endless work from holding up the others.
    private const int MaxSearches = 256;

    private readonly BackgroundWork _work = new(raft.Time);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        _work.RunFrom(observer, $"{nameof(LeaderWork)} {family.Name}", ServiceLifecycleStage.Active, () =>
            RoundLoop.RunAsync(
                interval,
                raft.Time,
                token => RunAsync(raft.Time.GetUtcNow(), token),
                exception => LogFailed(exception, family.Name),
                _work.Stopping
            )
        );

    /// <summary>Does the work that is due at a time.</summary>
    public async Task RunAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        var query = RowQuery.ForWork(now).Encode();
        foreach (var replica in raft.Leaders.Where(one => one.Group.Name == family.Name))
        {
            // During a restore, a row may be there whose related rows are not yet.
            for (var searches = 0; searches < MaxSearches && replica.IsLeader && family.IsOpen; searches++)
            {
                if (!await TryWorkAsync(replica, query, cancellationToken))
                {
                    break;
                }
            }
        }
    }

    // True if a command has changed something, so that there may be more to do.
    private async Task<bool> TryWorkAsync(Replica replica, byte[] query, CancellationToken cancellationToken)
    {
        try
        {
            var found = RowRangeReader.Decode(
                replica.Group,
                await replica.QueryAsync(query).WaitAsync(cancellationToken)
            );
            var isChanged = false;
            foreach (var (_, bytes) in found.Rows)
            {
                isChanged |=
                    RowCommand.TryDecode(bytes, out var command)
                    && (await family.ProposeAsync(command, cancellationToken)).Result is RowResult.Done;
            }

            return isChanged;
        }
        catch (Exception exception)
            when (exception is RaftException or OutcomeUnknownException or StateElsewhereException)
        {
            LogPostponed(exception, replica.Group);
            return false;
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The background work of the group {Group} is postponed")]
    private partial void LogPostponed(Exception exception, RaftGroupId group);

    [LoggerMessage(2, LogLevel.Error, "The background work of the groups {Family} has failed and will be retried")]
    private partial void LogFailed(Exception exception, string family);
}
