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
    /// <summary>Throws if the directory has that release's format, and is not opened by a voter that will run.</summary>
    public static void RequireConvertible(ILogStore store, VoterSettings settings)
    {
        if (store.Groups.Contains(PreviewTable.LogGroup) && settings.Listen is null)
        {
            throw new InvalidOperationException($"{settings.Directory} was written by the first release.");
        }
    }
}
