using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Admin;

/// <summary>One line of the <see cref="Checklist"/>.</summary>
/// <param name="Name">Identifies it for scripts.</param>
/// <param name="Goal">What a production cluster should do.</param>
/// <param name="Link">Its section of the manual, as a path in the repository.</param>
/// <param name="Advice">What to change; null if nothing was found.</param>
/// <param name="Unchecked">The silos of which it is not known.</param>
internal sealed record ChecklistItem(string Name, string Goal, string Link, string? Advice, string[] Unchecked)
{
    public string Result
    {
        get
        {
            if (Advice is not null)
            {
                return "advice";
            }

            return Unchecked.Length > 0 ? "unknown" : "ok";
        }
    }
}

/// <summary>
/// The part of the production checklist that the silos can know. A finding says that something is wrong now, while this
/// advice says that a later failure would cost more than it must. A developer's cluster rightly ignores most of it, so it
/// is computed only on request, and is no part of the health status. An item is "ok" only if it is known of all its silos.
/// </summary>
/// <param name="status">The cluster's silos and groups.</param>
/// <param name="setups">The answers, by silo.</param>
/// <param name="hasVerifiedBackup">Whether a kept backup was read back, and is still intact.</param>
internal sealed class Checklist(ClusterStatus status, Dictionary<string, SiloSetup> setups, bool hasVerifiedBackup)
{
    private const int SafeCopies = 3;

    private SiloView[] Holders => Array.FindAll(status.Silos, silo => silo.IsHolder || silo.Replicas > 0);

    public ChecklistItem[] Judge() =>
        [Ports(), Copies(), Zones(), Directories(), FileLimits(), Schedule(), Verification(), Encryption()];

    private ChecklistItem Copies()
    {
        var few = status.Families.Where(family => family.Copies < SafeCopies).Select(family => family.Name).ToList();
        if (status.Silos.Count(silo => silo.IsVoter) is > 0 and < SafeCopies)
        {
            few.Add("the membership table");
        }

        var advice =
            $"The loss of one silo can stop {string.Join(", ", few)}. Use at least three holders, a ReplicationFactor "
            + "of 3, and three voters.";
        return new(
            "copies",
            "Keep three or more copies of all data.",
            "docs/scaling.md",
            few is [] ? null : advice,
            []
        );
    }

    private ChecklistItem Zones()
    {
        var without = Holders.Where(silo => string.IsNullOrEmpty(silo.Zone)).Select(silo => silo.Name).ToArray();
        var zones = Holders.Select(silo => silo.Zone).Distinct().ToArray();
        string? advice = null;
        if (without.Length > 0)
        {
            advice = $"{string.Join(", ", without)}: Set Orleans:Raft:Zone to the zone, rack or host.";
        }
        else if (zones.Length < SafeCopies)
        {
            advice = $"All holders are in {string.Join(" and ", zones)}, so the loss of one zone can stop the cluster.";
        }

        return new("zones", "Spread the holders over three zones.", "docs/autopilot.md#zones", advice, []);
    }

    private ChecklistItem Directories() =>
        OfSilos(
            new("data-directory", "Store the data under an absolute path.", "docs/production.md#machines", null, []),
            Holders.Union(status.Silos.Where(silo => silo.IsVoter)),
            (_, setup) =>
                setup switch
                {
                    { IsInMemory: true } => "RaftOptions.InMemory is set, so a restart loses the silo's data.",
                    { HasRelativeDirectory: true } =>
                        "A start from another working directory would find no data. Stop the silo, move its data "
                            + "directory to a persistent volume, and set DataDirectory to that absolute path.",
                    _ => null,
                }
        );

    private ChecklistItem FileLimits() =>
        OfSilos(
            new("open-files", "Allow enough open files for the data.", "docs/production.md#disk", null, []),
            Holders,
            (silo, setup) =>
            {
                var advised = OpenFiles.AdvisedLimit(silo.Disk?.DataBytes ?? 0);
                return setup.OpenFileLimit < advised
                    ? $"Raise 'ulimit -Hn' from {setup.OpenFileLimit} to at least {advised}."
                    : null;
            },
            isKnown: setup => setup.OpenFileLimit is not null
        );

    private ChecklistItem Ports() =>
        new(
            "ports",
            "Close the ports with a secret or certificates.",
            "docs/security.md",
            status.Ports is { NeedsAction: true } ports ? ports.Message : null,
            [.. status.Silos.Select(silo => silo.Name).Except(status.Ports?.Checked ?? [])]
        );

    private ChecklistItem Schedule() =>
        OfSilos(
            new("backup-schedule", "Take backups on a schedule.", "docs/backup.md#scheduling-backups", null, []),
            Holders,
            (_, setup) => setup.HasSchedule ? null : "Set a place and an Interval in Orleans:Raft:Backup."
        );

    private ChecklistItem Verification() =>
        new(
            "backup-verified",
            "Keep an intact backup that was read back.",
            "docs/backup.md#how-backups-are-checked",
            hasVerifiedBackup ? null : "Schedule backups, or take one and run 'orleans-raft backup verify NAME'.",
            []
        );

    private ChecklistItem Encryption() =>
        OfSilos(
            new("backup-encryption", "Encrypt new backups.", "docs/backup-encryption.md", null, []),
            status.Silos,
            (_, setup) => setup.EncryptsBackups ? null : "Set Keys and EncryptWith in Orleans:Raft:Backup."
        );

    // Silos with the same advice share one sentence.
    private ChecklistItem OfSilos(
        ChecklistItem item,
        IEnumerable<SiloView> silos,
        Func<SiloView, SiloSetup, string?> advise,
        Func<SiloSetup, bool>? isKnown = null
    )
    {
        var known = silos.ToLookup(silo =>
            setups.TryGetValue(silo.Name, out var setup) && isKnown?.Invoke(setup) is not false
        );
        var sentences = known[true]
            .GroupBy(silo => advise(silo, setups[silo.Name]), silo => silo.Name)
            .Where(same => same.Key is not null)
            .Select(same => $"{string.Join(", ", same)}: {same.Key}")
            .ToArray();
        return item with
        {
            Advice = sentences is [] ? null : string.Join(' ', sentences),
            Unchecked = [.. known[false].Select(silo => silo.Name)],
        };
    }
}
