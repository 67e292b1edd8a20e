using System.Security.Cryptography;
using Microsoft.Extensions.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>What tests of increments share: settings, keys, and the wait for a restore point.</summary>
internal static class RestorePoints
{
    public const string Section = "Orleans:Raft:Backup";

    /// <summary>An increment each second. The second full backup is due in twelve hours.</summary>
    public static Dictionary<string, string?> Schedule() =>
        new()
        {
            [$"{Section}:Interval"] = "1.00:00:00",
            [$"{Section}:Offset"] = $"{TimeSpan.FromHours((TimeProvider.System.GetUtcNow().Hour + 12) % 24)}",
            [$"{Section}:IncrementInterval"] = "00:00:01",
        };

    public static string NewKey() => Convert.ToBase64String(RandomNumberGenerator.GetBytes(BackupKeys.KeyBytes));

    /// <summary>Adds keys to a silo's configuration.</summary>
    public static ISiloBuilder With(this ISiloBuilder orleans, IEnumerable<KeyValuePair<string, string?>> settings)
    {
        ((IConfigurationBuilder)orleans.Configuration).AddInMemoryCollection(settings);
        return orleans;
    }

    /// <summary>Waits for an increment that has all writes so far.</summary>
    public static async Task<RaftBackup> NextAsync(IRaftBackupSink sink)
    {
        var now = TimeProvider.System.GetUtcNow();
        RaftBackup? restorePoint = null;
        var isFound = await Until.PollAsync(
            async () =>
                (restorePoint = await sink.FindBackupAtAsync(TimeProvider.System.GetUtcNow()))
                    is { Increment: not null }
                && restorePoint.Time > now,
            Until.Limit,
            // Each look at an object store takes several requests.
            TimeSpan.FromMilliseconds(sink is RaftS3BackupSink ? 1000 : 100)
        );
        return isFound
            ? restorePoint!
            : throw new TimeoutException($"No increment has followed {restorePoint?.Name} since {now:O}.");
    }

    /// <summary>The option that chooses a restore point by its time.</summary>
    public static string At(RaftBackup restorePoint) => $"--at {RestorePointTime.Show(restorePoint.Time)}";
}
