using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides which silos are holders: silos that may be given replicas (docs/safety/history.md#holders).
/// <para>
/// An Orleans cluster often has two kinds of silo. Some have lasting volumes and stable names. Others are workers that
/// an autoscaler starts and stops without telling the cluster, and their disks go with them. Both run grains and look
/// alike in membership, so being in the cluster does not make a silo a holder. It takes a sign that the silo is meant to
/// stay: it founded the cluster, an operator added it, or its own configuration says so. The catalog records all
/// three, so a holder stays one while it is dead.
/// </para>
/// </summary>
internal static class Holders
{
    /// <summary>Whether a silo is a holder.</summary>
    public static bool Includes(SiloBinding silo) =>
        !silo.IsRetired
        && silo.HolderSetting != HolderSetting.Declines
        && (silo.HolderSetting == HolderSetting.Holds || silo.IsFounder || silo.IsAdded);

    /// <summary>Whether a silo is to give all its replicas away.</summary>
    public static bool IsDrained(SiloBinding silo) => silo.IsRetired || silo.HolderSetting == HolderSetting.Declines;

    /// <summary>The holders, in the order in which they joined.</summary>
    public static IEnumerable<string> Of(Catalog catalog) =>
        catalog.Silos.Where(Includes).Select(static silo => silo.Silo);

    /// <summary>Silos in service that are no holders, and that an operator could add.</summary>
    public static IEnumerable<string> Eligible(Catalog catalog) =>
        catalog
            .Silos.Where(static silo =>
                !silo.IsRetired && silo.HolderSetting != HolderSetting.Declines && !Includes(silo)
            )
            .Select(static silo => silo.Silo);

    /// <summary>
    /// What a silo's configuration says about holding replicas. Its name says nothing, since workers are often named like
    /// the founders. But releases before 0.7.0 did take such a silo for a holder, and it stays one while it has replicas.
    /// </summary>
    /// <param name="settings">The silo.</param>
    /// <param name="known">Its catalog; null if it has none yet.</param>
    /// <param name="hasReplicas">Whether that catalog gives it a replica.</param>
    public static HolderSetting SettingOf(RaftSiloSettings settings, Catalog? known, bool hasReplicas)
    {
        if (settings.Placement().HoldsReplicas is { } holds)
        {
            return (holds ? HolderSetting.Holds : HolderSetting.Declines);
        }

        if (IsNamedVoter(settings, settings.Silo))
        {
            return HolderSetting.Holds;
        }

        if (!settings.HasConfiguredDirectory)
        {
            return HolderSetting.None;
        }

        if (known is null)
        {
            return HolderSetting.Unknown;
        }

        return hasReplicas && WasHolderByName(known, settings.Silo) ? HolderSetting.Holds : HolderSetting.None;
    }

    /// <summary>Whether the voters of the membership table are the initial silos, and a silo is one of them.</summary>
    public static bool IsNamedVoter(RaftSiloSettings settings, string silo) =>
        settings.InitialSilos.Count == 0 && settings.Voters.Contains(silo, StringComparer.OrdinalIgnoreCase);

    /// <summary>Whether a name is a founder's with another trailing number, like the pods of one StatefulSet.</summary>
    public static bool IsNamedLikeFounder(IEnumerable<SiloBinding> silos, string silo) =>
        StemOf(silo) is { } stem
        && silos.Any(other => other.IsFounder && other.Silo != silo && StemOf(other.Silo) == stem);

    private static bool WasHolderByName(Catalog known, string silo) =>
        known.BindingOf(silo) is { HolderSetting: HolderSetting.Holds or HolderSetting.Unknown }
        && IsNamedLikeFounder(known.Silos, silo);

    // The name without its trailing number; null if it has none.
    private static string? StemOf(string silo)
    {
        var stem = silo.TrimEnd('0', '1', '2', '3', '4', '5', '6', '7', '8', '9');
        return stem.Length < silo.Length ? stem : null;
    }
}
