using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Bounds the space that recorded changes take (docs/safety/backups.md#increments). It runs on every silo, whatever its
/// options are, so it also works after increments have been turned off.
/// <para>
/// It ends a chain that has made no progress for <see cref="ChainState.StallLimit"/>. And in the groups that the silo leads,
/// it deletes the change records that the catalog no longer keeps.
/// </para>
/// </summary>
internal sealed class ChangeRecordSweeper(BackupContext context, BackupPeers peers)
    : WorkQueue(
        context.Features,
        context.Logger,
        new("backup-sweep", TimeSpan.FromSeconds(2)) { PostponedLevel = LogLevel.Debug }
    )
{
    // A group may come back from a recovery with old change records, while the catalog stays as it is.
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMinutes(1);

    private readonly BackupContext _silo = context;
    private (ChainLink? Last, uint Era, long Since) _progress;

    private uint Kept => _silo.MetadataStore.Known.ChainOrNone.Kept;

    protected override bool Covers(RaftGroupId group) => _silo.Families.Any(family => family.Name == group.Name);

    protected override GroupTask[] CreateTasks(LocalReplica replica) => [new Sweep(this, replica)];

    protected override async ValueTask<bool> BeginRoundAsync(CancellationToken cancellationToken)
    {
        if (!_silo.MetadataStore.HasCatalog)
        {
            return false;
        }

        await EndStalledChainAsync(_silo.MetadataStore.Known, cancellationToken);
        return true;
    }

    // Measured by this silo's own timer, so that no wrong clock ends a chain, or keeps one.
    private async Task EndStalledChainAsync(BackupMetadata metadata, CancellationToken stopping)
    {
        var chain = metadata.ChainOrNone;
        if (!chain.IsRecording || (chain.Last, chain.Era) != (_progress.Last, _progress.Era))
        {
            _progress = (chain.Last, chain.IsRecording ? chain.Era : 0, _silo.Time.GetTimestamp());
            return;
        }

        // A full backup that has its restore point is progress, however long it takes. Its own timeout ends it.
        if (
            _silo.Time.GetElapsedTime(_progress.Since) <= chain.StallLimit
            || (
                metadata is { Chain.Pinned: not null, Lease: { } full }
                && await peers.IsRunningAsync(full.Silo, full.Run) is not false
            )
        )
        {
            return;
        }

        await _silo.MetadataStore.ChangeAsync(
            now =>
                now.Chain is { } same && (same.Last, same.Era, same.Pinned) == (chain.Last, chain.Era, chain.Pinned)
                    ? now with
                    {
                        Chain = same.End(),
                    }
                    : now,
            stopping
        );
        BackupEvents.LogChainStalled(_silo.Logger, chain.StallLimit);
    }

    // True if the group has more to delete.
    private async Task<bool> SweepAsync(LocalReplica replica, CancellationToken cancellationToken)
    {
        var query = ChangeCodec.Encode(new ChangeQuery { Since = Kept });
        var state = ChangeCodec.ReadAnswer(await replica.QueryAsync(query, cancellationToken));
        var kept = await KeptForAsync(state.Eras, cancellationToken);
        if (!state.HasStaleChangeRecords && !(state.Eras.IsRecording && state.Eras.Era < kept))
        {
            return false;
        }

        var command = ChangeCodec.Encode(
            new ChangeCommand
            {
                Eras = new() { Kept = kept },
                Sweeps = true,
            }
        );
        var answer = await _silo.Groups.Get(replica.Group).ProposeAsync(command, cancellationToken);
        return ChangeCodec.ReadAnswer(answer).HasStaleChangeRecords;
    }

    // A group that is recording while the catalog says that none should: either this silo's catalog is behind, or a
    // recovery has taken the catalog back.
    private async Task<uint> KeptForAsync(ChangeEras eras, CancellationToken cancellationToken)
    {
        var chain = _silo.MetadataStore.Known.ChainOrNone;
        if (!chain.IsRecording && eras.IsRecording && chain.Kept <= eras.Era)
        {
            chain = (await _silo.MetadataStore.ReadAsync(cancellationToken)).ChainOrNone;
            return chain.IsRecording ? chain.Kept : Math.Max(chain.Kept, eras.Era + 1);
        }

        return chain.Kept;
    }

    private sealed class Sweep(ChangeRecordSweeper sweeper, LocalReplica replica) : GroupTask(replica)
    {
        private uint _swept = ChainState.None.Kept;
        private Deadline _again = Deadline.After(IdleInterval, sweeper.Host.Time);

        public override bool IsDue => _swept != sweeper.Kept || _again.HasPassed;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            _swept = sweeper.Kept;
            _again = Deadline.After(IdleInterval, sweeper.Host.Time);
            return new(await sweeper.SweepAsync(Replica, cancellationToken));
        }
    }
}
