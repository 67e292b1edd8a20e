namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Discards a silo's copy of the membership table after a recovery. That copy waits for voters that are lost, so the silo
/// could never start with it.
/// <para>
/// The copy is usually in the data directory, but only the silo's configuration says where it is. So a recovery leaves a
/// file in the data directory. The next process that knows the folder deletes the copy, and then the file.
/// </para>
/// </summary>
internal static class MembershipReset
{
    private const string Request = "reset-clustering";

    /// <summary>Asks for the reset in a data directory.</summary>
    public static void Ask(string dataDirectory)
    {
        PhysicalFileSystem.Instance.Create(Path.Combine(dataDirectory, Request)).Dispose();
        PhysicalFileSystem.Instance.SyncDirectory(dataDirectory);
    }

    /// <summary>Deletes the stores in a voter's folder, which must not be open, if the data directory asks for that.</summary>
    public static void CarryOut(string dataDirectory, string folder)
    {
        var request = Path.Combine(dataDirectory, Request);
        if (!File.Exists(request))
        {
            return;
        }

        EngineOwnedFiles.DeleteStores(new WalPaths(folder));

        // Synced, because a request that came back after a power cut would discard a copy that has voted.
        File.Delete(request);
        PhysicalFileSystem.Instance.SyncDirectory(dataDirectory);
    }
}
