namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Where a starting voter meets a directory of the 0.1.0 preview (docs/safety/voters.md#earlier-directories). This
/// folder has all that knows that release. The directory is converted once, by <see cref="PreviewTable"/>. The
/// converted log still has that release's entries, and a voter that replays them must get what that release got:
/// <see cref="PreviewVoters"/>, <see cref="PreviewVoterStarts"/> and <see cref="PreviewSessions"/> apply those entries,
/// and no others.
/// </summary>
internal static class PreviewDirectory
{
    /// <summary>
    /// Throws if the directory has that release's format and must keep it for now. That release can't read a converted
    /// directory, so a cluster that still runs it would lose this vote for good.
    /// </summary>
    public static async Task RequireConvertibleAsync(
        ILogStore store,
        VoterSettings settings,
        ClusteringNode node,
        CancellationToken cancellationToken
    )
    {
        if (!store.Groups.Contains(PreviewTable.LogGroup))
        {
            return;
        }

        if (settings.Listen is null)
        {
            throw new InvalidOperationException($"{settings.Directory} was written by the first release.");
        }

        if (await PreviewSilos.FindAsync(settings, node, cancellationToken).ConfigureAwait(false) is { } other)
        {
            throw new OrleansConfigurationException($"{other} {settings.Directory} was not converted.");
        }
    }
}
