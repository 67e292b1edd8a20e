using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks the promises of docs/safety/backups.md#increments: the chain of each increment has exactly the records of a
/// full backup at its restore point, increments continue after the faults, and no change records are left behind.
/// </summary>
internal sealed class IncrementMonitor
{
    private readonly SimCluster _cluster;
    private readonly World _world;
    private readonly List<(string Name, Dictionary<(string, long), byte[]> Twins)> _taken = [];

    public IncrementMonitor(SimCluster cluster)
    {
        (_cluster, _world) = (cluster, cluster.World);
        cluster.Sink.Stored += (name, file) =>
        {
            if (file == BackupManifest.Complete && IncrementName.Parse(name) is not null)
            {
                _taken.Add((name, new(cluster[_world.Running.Name].Silo!.Twins)));
            }
        };
    }

    public ChainState Chain => BackupMetadata.Parse(_cluster.Catalog?.BackupMetadata ?? "").ChainOrNone;

    /// <summary>How many change records of the rounds before one all replicas have together.</summary>
    public int CountNotes(uint before = uint.MaxValue) =>
        _cluster
            .Active.SelectMany(static silo => silo.Replicas)
            .Sum(replica =>
                replica.Rows?.Scan(ChangeKeys.ChangeRecordOf(0, []), ChangeKeys.ChangeRecordOf(before, [])).Count() ?? 0
            );

    /// <summary>Waits for an increment whose restore point is later than this call, and returns it.</summary>
    public async Task<ChainLink> NextAsync()
    {
        var begun = _cluster.Sink.Names.ToHashSet();
        await _world.UntilAsync("increments do not continue", Health.Limit, () =>
            Chain.Last is { Number: > 0 } last && !begun.Contains(last.Name) ? null : $"{Chain}"
        );
        return Chain.Last!;
    }

    /// <summary>
    /// Requires that a healthy cluster takes an increment, and then deletes the change records that it no longer needs.
    /// </summary>
    public async Task AwaitProgressAsync()
    {
        await NextAsync();
        var kept = Chain.Kept;
        await _world.UntilAsync("old change records are not deleted", Health.Limit, () =>
            CountNotes(before: kept) is > 0 and var count ? $"{count} are left" : null
        );
    }

    /// <summary>Compares each increment's chain with the full backup at its restore point.</summary>
    public async Task CompareAsync()
    {
        var keys = _cluster.Mix.GetKeys();
        foreach (var (name, twins) in _taken.ToArray())
        {
            var files = _cluster.Sink.CopyOf(name);
            var chain = await BackupChain.ReadAsync(files, name, keys, progress: null, default);
            foreach (var part in chain.Newest.Parts)
            {
                var reader = new PartReader(files, "", 0, progress: null);
                var merged = await TextsAsync(chain.ReadAsync(part, reader, keys, scratch: null, default));
                var whole = await TextsAsync(
                    new BackupReader(new MemoryStream(twins[(part.Name, part.Records)])).ReadAsync(part.Name, default)
                );
                if (!merged.SequenceEqual(whole))
                {
                    throw new ViolationException(
                        $"the chain of {name} differs from a full backup at its restore point: in {part.Name} it lacks "
                            + $"[{string.Join(", ", whole.Except(merged))}], and has [{string.Join(", ", merged.Except(whole))}]"
                    );
                }
            }

            _world.Count(RarePaths.IncrementCompared);
        }
    }

    private static async Task<List<string>> TextsAsync(IAsyncEnumerable<RaftStateRecord> records) =>
        await records
            .Select(static one =>
                $"{one.GrainId.Type}/{Convert.ToHexString(one.GrainId.Key.AsSpan())}/{one.StateName} by {one.SerializerId} "
                + $"= {System.IO.Hashing.XxHash64.HashToUInt64(one.Payload.Span):x}"
            )
            .Order(StringComparer.Ordinal)
            .ToListAsync();
}
