using System.Text;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// What replicas do about full disks. A follower without room drops entries and tells its leader why. A leader rejects
/// commands while its own disk is full, or while the followers with room are too few to commit them. The reason travels
/// with the refusal, so that the caller's error names the disk (docs/safety/liveness.md#back-pressure).
/// </summary>
internal static class FullDiskPolicy
{
    /// <summary>
    /// True if a follower without room takes an append all the same. A new leader answers no read before it has
    /// committed an empty entry, and with it the few entries that it inherited uncommitted.
    /// </summary>
    public static bool IsNeededToLead(Message append) =>
        append.Entries.All(entry => entry.Data.IsEmpty || (entry.Term < append.Term && entry.Index > append.Commit));

    /// <summary>Follower: tells the leader that entries were dropped, if the reason is a full disk or missing files.</summary>
    public static void Report(ReplicaContext context, ReplicaPeer leader)
    {
        if (DescribeOwn(context) is { } shortage)
        {
            // A leader that sends entries is awake, so for releases that don't read the body the item has no effect.
            context.TrySend(leader.Silo, leader.Id, ChannelItemKind.Wake, Encoding.UTF8.GetBytes(shortage));
        }
    }

    /// <summary>
    /// Leader: records a follower's report. It is valid for an election timeout; each repeated append renews it.
    /// </summary>
    public static void OnReport(ReplicaContext context, in ChannelItem item)
    {
        if (!item.Body.IsEmpty && context.Peers.TryFind(item.From, out var follower))
        {
            follower.Shortage = Encoding.UTF8.GetString(item.Body.Span);
            follower.ShortUntilTick = context.Ticks + context.Settings.Node.ElectionTicks;
            context.Peers.ShortUntilTick = follower.ShortUntilTick;
        }
    }

    /// <summary>Leader: the full disks because of which a command could not be committed; null if it could.</summary>
    public static string? WhyNoRoom(ReplicaContext context, Replica leader)
    {
        if (context.Silo.Store.IsFull || context.MissingFiles is not null)
        {
            return DescribeOwn(context);
        }

        return context.Ticks < context.Peers.ShortUntilTick ? DescribeFollowers(context, leader) : null;
    }

    private static string? DescribeFollowers(ReplicaContext context, Replica leader)
    {
        var full = context.Peers.All.Where(peer => context.Ticks < peer.ShortUntilTick).ToArray();
        return full.Length == 0 || leader.MayDecide(HasRoom)
            ? null
            : string.Join("; ", full.Select(static peer => peer.Shortage));

        bool HasRoom(string silo) =>
            silo == context.Silo.Name || (context.Silo.IsAlive(silo) && full.All(peer => peer.Silo != silo));
    }

    private static string? DescribeOwn(ReplicaContext context)
    {
        if (context.MissingFiles is { } missing)
        {
            return missing.Description;
        }

        if (context.Silo.Store.GetStatus() is { Shortage: { } shortage } status)
        {
            return $"{(status.LacksFiles ? "writes wait" : "the disk is full")} on silo {context.Silo.Name}: {shortage}";
        }

        return null;
    }
}
