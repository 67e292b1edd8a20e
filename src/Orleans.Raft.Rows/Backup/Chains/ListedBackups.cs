using System.Text.Json;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The form in which the HTTP API and the tool list a full backup.</summary>
internal static class ListedBackups
{
    /// <summary>
    /// A backup's manifest with the increments that can be restored, and with what checks have found.
    /// </summary>
    public static JsonNode Describe(RaftBackup backup, BackupMetadata metadata, JsonSerializerOptions options)
    {
        var node = JsonSerializer.SerializeToNode(RestorePointSpan.Restorable(backup, metadata), options)!;
        var kept = metadata.Check?.Find(backup.Name);
        var fault = metadata.FaultOf(backup.Name);
        node["isDamaged"] = fault?.Number == 0;
        node["damagedIncrement"] = fault?.Number > 0 ? fault.Name : null;
        node["damage"] = fault?.Problem;
        node["keys"] = JsonSerializer.SerializeToNode(
            (kept?.Keys ?? backup.Encryption?.Key)?.Split(',') ?? [],
            options
        );
        node["verified"] = kept?.Verified ?? (backup.Problem is null ? RetainedBackup.Of(backup).Verified : null);
        return node;
    }
}
