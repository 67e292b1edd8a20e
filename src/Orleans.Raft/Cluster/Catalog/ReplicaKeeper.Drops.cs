using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>This silo's part in dropping a family (<see cref="FamilyDrops"/>).</content>
internal sealed partial class ReplicaKeeper
{
    /// <summary>What this silo has of a family.</summary>
    public async Task<PeerAnswer> DescribeAsync(string name)
    {
        var logs = _idle.Where(one => one.Key.Name == name).Select(static one => one.Value).ToArray();
        var recorded = record.Genesis is null ? null : record.Value;
        var answer = new FamilyAnswer
        {
            IsRegistered = settings.Families.ContainsKey(name),
            IsRecorded = recorded?.Unregistered.Contains(name) is true,
            Erased =
                _dropping == name ? 0 : recorded?.Dropped.FirstOrDefault(one => one.Name == name)?.Incarnation ?? 0,
        };

        // Measuring may wait for the disk.
        answer.Bytes = await Task.Run(() =>
            logs.Sum(log =>
                ((log.Reader as ISizedLog)?.Bytes ?? 0)
                + ((states as ISizedStateStore)?.MeasureRows(log.Generation) ?? 0)
            )
        );
        return new() { Family = answer };
    }

    private bool IsHeldBack(string family) =>
        settings.Families.ContainsKey(family) && record.Value.Unregistered.Contains(family);

    // Whether this silo has opened a family that it registers, and that the known catalog has dropped.
    private bool UsesDropped() =>
        finder.Created.Any(family =>
            settings.Families.ContainsKey(family.Name)
            && catalog.Current?.Dropped.Any(drop => drop.Covers(family)) is true
        );

    // Carries out the drops, and returns the rest of the catalog to follow. After a start the catalog may be old, and
    // have families that are gone.
    private async Task<Catalog> FollowDropsAsync(Catalog known, CancellationToken cancellationToken)
    {
        var open = new List<string>();
        foreach (var drop in known.Dropped.Where(drop => !CatalogDrops.Has(record.Value.Dropped, drop)))
        {
            if (!await TryEraseAsync(drop, cancellationToken))
            {
                open.Add(drop.Name);
            }
        }

        // A drop that was planned before this silo's registration is outdated by it.
        var isCurrent = known.BindingOf(settings.Silo)?.Process == settings.Process && open.Count == 0;
        var dropped = record.Value.Dropped;
        var recorded = record.Value.Unregistered;
        var live = CatalogDrops.Without(known, family =>
            dropped.Any(drop => drop.Covers(family)) || open.Contains(family.Name) || _outlived.Contains(family.Name)
        );
        var unregistered = recorded
            .Where(name => !isCurrent || !settings.Families.ContainsKey(name))
            .Union(live.Families.Select(static one => one.Name).Where(name => !settings.Families.ContainsKey(name)))
            .ToImmutableArray();
        if (!unregistered.SequenceEqual(recorded))
        {
            await record.WriteAsync(record.Value with { Unregistered = unregistered });
        }

        if (isCurrent && _heldBack.Count > 0)
        {
            Open(_heldBack, isLate: true);
            _heldBack.Clear();
        }

        return CatalogDrops.Without(live, family => IsHeldBack(family.Name));
    }

    // False while a replica has not ended.
    private async Task<bool> TryEraseAsync(DroppedFamily drop, CancellationToken cancellationToken)
    {
        var isOpen = finder.TryGet(drop.Name, out var family) && drop.Covers(family);
        var opened = groups.All.Where(group => isOpen && group.Descriptor.Id.Name == drop.Name).ToArray();
        var ending = Task.WhenAll(opened.Select(static group => group.Replica?.EndAsync() ?? Task.CompletedTask));
        if (!await ending.CompletesWithinAsync(PeerClient.Timeout, settings.Time, cancellationToken))
        {
            return false;
        }

        await ending;
        _dropping = drop.Name;
        var generations = await RemoveLogsAsync(drop, cancellationToken);
        if (isOpen)
        {
            Forget(drop.Name, opened);
        }

        // After a crash, the next start deletes these rows as orphans.
        _heldBack.RemoveAll(stored => drop.Covers(stored.Record.Family));
        await DeleteRowsAsync(generations.Contains);
        _dropping = null;
        if (generations.Count > 0)
        {
            LogDropped(settings.Silo, generations.Count, drop.Name);
        }

        return true;
    }

    // The logs go in one write with the record of the drop. Returns their generations.
    private async Task<HashSet<long>> RemoveLogsAsync(DroppedFamily drop, CancellationToken cancellationToken)
    {
        var batch = new WriteBatch();
        var generations = new HashSet<long>();
        var value = record.Value with { Dropped = CatalogDrops.With(record.Value.Dropped, drop) };
        var later = finder.Created.Concat(_heldBack.Select(static stored => stored.Record.Family));
        if (!later.Any(family => family.Name == drop.Name && !drop.Covers(family)))
        {
            foreach (var id in store.Groups.Where(id => id.Name == drop.Name).ToArray())
            {
                var log = await store.OpenAsync(id, cancellationToken);
                batch.RemoveGroup(log);
                generations.Add(log.Generation);
            }

            value = value with
            {
                CreatedFamilies = value.CreatedFamilies.RemoveAll(name =>
                    name == drop.Name || (RaftGroupId.TryParse(name, out var id) && id.Name == drop.Name)
                ),
                Unregistered = value.Unregistered.Remove(drop.Name),
            };
        }

        await record.WriteAsync(value, batch);
        return generations;
    }

    private void Forget(string name, GroupRuntime[] opened)
    {
        if (settings.Families.ContainsKey(name))
        {
            _outlived = _outlived.Add(name);
            progress.WaitsFor = progress.Failure =
                $"the groups {name} were dropped while this silo was away, and it has deleted its copy. Start it again. "
                + $"If its code still registers {name}, empty groups are created";
        }

        RaftGroupId[] ids = [.. opened.Select(static group => group.Descriptor.Id)];
        foreach (var group in opened)
        {
            group.Replica = null;
            group.Log = null;
            group.IsReplaced = true;
            group.Client.GiveUp($"the groups {name} were dropped");
            _followed.Remove(group.Descriptor.Id);
        }

        _idle = _idle.RemoveRange(ids);
        progress.IdleGroups = progress.IdleGroups.RemoveRange(ids);
        _made.Remove(name);
        groups.Remove(ids);
        finder.Remove(name);
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.FamilyDropped,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: has deleted its {Count} replicas of {Family}, which an operator has dropped."
    )]
    private partial void LogDropped(string silo, int count, string family);

    private sealed record StoredGroup(RaftGroupId Id, GroupLog Log, GroupRecord Record);
}
