using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft;

/// <summary>
/// Starts a new cluster from the directories of the silos that survived, when a majority of the replicas of
/// <c>$meta/0</c> is lost for good. Danger: acknowledged writes that had not reached the survivors are lost, and silos
/// that come back with their old directories are rejected. Stop all silos and copy the directories first. With
/// <c>UseRaftClustering</c>, empty each survivor's folder <c>clustering</c> afterwards, as <c>orleans-raft recover</c> does.
/// </summary>
public static class RaftRecovery
{
    private static StorageEngine Engine => new(new RaftEngineOptions());

    /// <summary>
    /// Describes what the directory holds and what recovering from it means, and names the phrase that confirms the
    /// recovery. Only raises the open counter and completes work that a crash interrupted; changes nothing else.
    /// </summary>
    /// <param name="directory">The data directory of the survivor, which must be stopped.</param>
    /// <param name="cancellationToken">Cancels.</param>
    /// <exception cref="RaftException">The directory can't be recovered from.</exception>
    public static Task<string> DescribeAsync(string directory, CancellationToken cancellationToken) =>
        StoreRecovery.DescribeAsync(Engine, Engine, Identify(directory), cancellationToken);

    /// <summary>Makes the survivor the only voter of all its groups, under a new incarnation of the cluster.</summary>
    /// <param name="directory">The data directory of the survivor, which must be stopped.</param>
    /// <param name="confirmation">The phrase that <see cref="DescribeAsync"/> names.</param>
    /// <param name="cancellationToken">Cancels.</param>
    /// <returns>What was done.</returns>
    /// <exception cref="RaftException">The confirmation is wrong, or the directory can't be recovered from; nothing
    /// was changed.</exception>
    public static Task<string> FromSurvivorAsync(
        string directory,
        string confirmation,
        CancellationToken cancellationToken
    ) => StoreRecovery.FromSurvivorAsync(Engine, Engine, Identify(directory), confirmation, cancellationToken);

    /// <summary>
    /// Describes a recovery from the directories of several silos, in which each group continues from its best replica,
    /// and names the phrase that confirms it. Changes as little as <see cref="DescribeAsync"/>.
    /// </summary>
    /// <param name="directories">The data directory of each silo that is left; all must be stopped.</param>
    /// <param name="cancellationToken">Cancels.</param>
    /// <exception cref="RaftException">The directories can't be recovered from.</exception>
    public static Task<string> DescribeSurvivorsAsync(
        IEnumerable<string> directories,
        CancellationToken cancellationToken
    ) => StoreRecovery.DescribeSurvivorsAsync(Engine, Engine, [.. directories.Select(Identify)], cancellationToken);

    /// <summary>
    /// Makes a new cluster of the directories of several silos. A group of which they have a majority loses nothing.
    /// Every other group continues from its best replica. If the call is interrupted, repeat it with the same silos.
    /// </summary>
    /// <param name="directories">The data directory of each silo that is left; all must be stopped.</param>
    /// <param name="confirmation">The phrase that <see cref="DescribeSurvivorsAsync"/> names.</param>
    /// <param name="cancellationToken">Cancels.</param>
    /// <returns>What was done.</returns>
    /// <exception cref="RaftException">The confirmation is wrong, or the directories can't be recovered from; nothing
    /// was changed.</exception>
    public static Task<string> FromSurvivorsAsync(
        IEnumerable<string> directories,
        string confirmation,
        CancellationToken cancellationToken
    ) =>
        StoreRecovery.FromSurvivorsAsync(
            Engine,
            Engine,
            [.. directories.Select(Identify)],
            confirmation,
            cancellationToken
        );

    private static LogStoreSettings Identify(string directory)
    {
        var file = Path.Combine(directory, IdentityFile.Name);
        var owner = File.Exists(file)
            ? IdentityFile.Read(PhysicalFileSystem.Instance, file)
            : throw new RaftException($"{file} is missing. Name the data directory of one silo. Nothing was changed.");
        return new(directory, owner.ServiceId, owner.SiloName);
    }
}
