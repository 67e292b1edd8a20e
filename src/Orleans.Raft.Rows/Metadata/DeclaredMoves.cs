using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Metadata;

/// <summary>Finds out whether all silos were deployed with the call that declares a move.</summary>
internal static class DeclaredMoves
{
    /// <summary>The running silos that do not confirm that they have the call of this name.</summary>
    public static async Task<string[]> FindWithoutAsync(IFeatureHost host, string call)
    {
        // All releases list these calls in their description for backups, and nowhere else.
        var request = new PeerRequest { Backup = new() { Kind = BackupRequest.Types.Kind.Describe } };
        var replies = await host.Peers.AskAllAsync(host.Peers.Running, request, static answer => answer.Backup);
        return [.. replies.Where(one => one.Answer?.MoveCalls.Contains(call) is not true).Select(one => one.Silo)];
    }
}
