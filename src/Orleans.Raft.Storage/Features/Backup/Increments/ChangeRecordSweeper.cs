using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Bounds the space that recorded changes take (docs/safety/backups.md#increments). It runs on every silo, whatever its
/// options are, so it also works after increments have been turned off.
/// <para>
/// It ends a chain that has made no progress for <see cref="ChainState.StallLimit"/>. And in the groups that the silo leads,
/// it deletes the change records that the catalog no longer keeps. It looks at the local rows, so a group with nothing
/// to delete gets no message.
/// </para>
/// </summary>
internal sealed class ChangeRecordSweeper(BackupContext silo, BackupPeers peers)
{
    private const int GroupsAtOnce = 4;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // A group may get a new leader, or come back from a recovery with old change records, while the catalog stays as it
    // is.
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMinutes(1);

    private (ChainLink? Last, uint Round, long Since) _progress;
    private (uint Kept, long At)? _swept;

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            silo.Time,
            RunOnceAsync,
            exception => BackupEvents.LogNotScheduled(silo.Logger, exception),
            stopping
        );

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        if (!silo.MetadataStore.HasCatalog)
        {
            return;
        }

        await EndStalledChainAsync(silo.MetadataStore.Known, stopping);
        var kept = silo.MetadataStore.Known.ChainOrNone.Kept;
        _swept ??= (ChainState.None.Kept, silo.Time.GetTimestamp());
        if (_swept.Value.Kept != kept || silo.Time.GetElapsedTime(_swept.Value.At) >= IdleInterval)
        {
            var failures = 0;
            await Parallel.ForEachAsync(
                silo.Leaders,
                new ParallelOptions { MaxDegreeOfParallelism = GroupsAtOnce, CancellationToken = stopping },
                async (leader, token) => Interlocked.Add(ref failures, await TrySweepAsync(leader, token) ? 0 : 1)
            );
            _swept = failures == 0 ? (kept, silo.Time.GetTimestamp()) : _swept;
        }
    }

    // Measured by this silo's own timer, so that no wrong clock ends a chain, or keeps one.
    private async Task EndStalledChainAsync(BackupMetadata metadata, CancellationToken stopping)
    {
        var chain = metadata.ChainOrNone;
        if (!chain.IsRecording || (chain.Last, chain.Round) != (_progress.Last, _progress.Round))
        {
            _progress = (chain.Last, chain.IsRecording ? chain.Round : 0, silo.Time.GetTimestamp());
            return;
        }

        // A full backup that has its restore point is progress, however long it takes. Its own timeout ends it.
        if (
            silo.Time.GetElapsedTime(_progress.Since) <= chain.StallLimit
            || (
                metadata is { Chain.Pinned: not null, Lease: { } full }
                && await peers.IsRunningAsync(full.Silo, full.Run) is not false
            )
        )
        {
            return;
        }

        await silo.MetadataStore.ChangeAsync(
            now =>
                now.Chain is { } same && (same.Last, same.Round, same.Pinned) == (chain.Last, chain.Round, chain.Pinned)
                    ? now with
                    {
                        Chain = same.End(),
                    }
                    : now,
            stopping
        );
        BackupEvents.LogChainStalled(silo.Logger, chain.StallLimit);
    }

    // False if it must be tried again.
    private async Task<bool> TrySweepAsync(Replica leader, CancellationToken cancellationToken)
    {
        try
        {
            var query = ChangeCodec.Encode(new ChangeQuery { Since = silo.MetadataStore.Known.ChainOrNone.Kept });
            var state = ChangeCodec.ReadAnswer(await leader.QueryAsync(query).WaitAsync(cancellationToken));
            var kept = await KeptForAsync(state.Rounds, cancellationToken);
            var command = ChangeCodec.Encode(
                new ChangeCommand
                {
                    Rounds = new() { Kept = kept },
                    Sweeps = true,
                }
            );
            while (state.HasStaleChangeRecords || (state.Rounds.IsRecording && state.Rounds.Round < kept))
            {
                state = ChangeCodec.ReadAnswer(
                    await silo.Groups.Get(leader.Group).ProposeAsync(command, cancellationToken)
                );
            }

            return true;
        }
        catch (Exception exception)
            when (exception is RaftException or OutcomeUnknownException or StateElsewhereException)
        {
            BackupEvents.LogNotSwept(silo.Logger, exception, leader.Group);
            return false;
        }
    }

    // A group that is recording while the catalog says that none should: either this silo's catalog is behind, or a
    // recovery has taken the catalog back.
    private async Task<uint> KeptForAsync(ChangeRounds rounds, CancellationToken cancellationToken)
    {
        var chain = silo.MetadataStore.Known.ChainOrNone;
        if (!chain.IsRecording && rounds.IsRecording && chain.Kept <= rounds.Round)
        {
            chain = (await silo.MetadataStore.ReadAsync(cancellationToken)).ChainOrNone;
            return chain.IsRecording ? chain.Kept : Math.Max(chain.Kept, rounds.Round + 1);
        }

        return chain.Kept;
    }
}
