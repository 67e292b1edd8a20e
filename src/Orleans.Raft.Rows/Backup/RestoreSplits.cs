using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Splits the groups that a backup would fill beyond half of the autopilot's limit, before the restore writes. An empty
/// group splits in a moment, while a full one copies half of its rows.
/// </summary>
internal sealed class RestoreSplits(BackupContext silo, IProgress<RaftBackupProgress>? progress)
{
    private const int MaxAtOnce = 16;

    private static readonly TimeSpan RoundLimit = TimeSpan.FromMinutes(1);

    /// <summary>The groups whose share of a family's bytes exceeds half of a limit.</summary>
    public static IEnumerable<int> FindDue(SlotRange[] groups, long bytes, long limit) =>
        Enumerable
            .Range(0, groups.Length)
            .Where(index =>
                groups[index].Count is > 1 and var slots && (double)bytes * slots / SlotMap.Count > limit / 2
            );

    public async Task RunAsync(BackupChain chain, RaftBackup backup, CancellationToken cancellationToken)
    {
        if (
            await silo.Host.ObserveAsync(cancellationToken)
            is not
            (var catalog, { Settings: { Mode: AutopilotMode.On } settings })
        )
        {
            return;
        }

        var holders = catalog.Silos.Count(static one => Holders.Includes(one) && !one.IsDead);
        foreach (var part in backup.Parts.Where(part => silo.Host.HasSlots(part.Name)))
        {
            // Not the sum, since increments repeat the same states, and groups never merge.
            var bytes = chain.PartsOf(part).Max(static one => one.Part.Bytes);
            try
            {
                await SplitAsync(
                    part.Name,
                    bytes,
                    groups => SplitRule.LimitOf(settings.MaxGroupBytes, groups, holders),
                    cancellationToken
                );
            }
            catch (Exception exception) when (exception is RaftException or OutcomeUnknownException)
            {
                BackupEvents.LogNotSplit(silo.Logger, part.Name, exception.Message);
            }
        }
    }

    private async Task SplitAsync(string name, long bytes, Func<int, long> limitOf, CancellationToken cancellationToken)
    {
        while (Find() is { } family && FindDue(family.Slots(), bytes, limitOf(family.Count)).ToArray() is [_, ..] due)
        {
            progress?.Report(new(0, 0, $"Splitting the {family.Count} groups of '{name}' to fit the backup."));
            var count = family.Count;
            foreach (var index in due.Where(index => !family.IsSplitting(index)).Take(MaxAtOnce))
            {
                count = 1 + (await silo.Host.SplitAsync(new(name, index), cancellationToken)).Index;
            }

            if (
                !await silo.WaitAsync(
                    () => Find() is { } now && now.Count >= count && !now.Unfinished.Any(),
                    RoundLimit,
                    cancellationToken
                )
            )
            {
                throw new RaftException("A split is held up. The autopilot's plan shows why.");
            }
        }

        CatalogFamily? Find() => silo.Catalog?.FamilyOf(name);
    }
}
