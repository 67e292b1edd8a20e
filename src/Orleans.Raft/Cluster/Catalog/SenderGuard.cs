using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides which senders' items this silo accepts. It checks the sender's identity, not its membership: the leader may
/// be a replica that this silo does not know yet (docs/safety/history.md#replica-numbers). But a silo that lost its
/// store, or was given an old copy, may not send for any of its former replicas (docs/safety/history.md#bootstrap,
/// #openings).
/// </summary>
internal static class SenderGuard
{
    /// <summary>Why a replica's item is refused, or null.</summary>
    /// <param name="catalog">What the meta group has decided, as known here.</param>
    /// <param name="group">The replica's group.</param>
    /// <param name="item">The item.</param>
    /// <param name="source">The process that sent it.</param>
    public static string? WhyRefused(Catalog? catalog, GroupDescriptor group, in ChannelItem item, PeerProcess source)
    {
        if (group.Removed.Contains(item.From))
        {
            return "which was removed";
        }

        if (
            !group.TryFind(item.From, out var member)
            || catalog is null
            || catalog.BindingOf(member.Silo) is not { } binding
        )
        {
            return null;
        }

        var store = member.Store == default ? binding.Store : member.Store;
        if (store != item.FromIncarnation.Store)
        {
            return $"whose store is {store:N} and not {item.FromIncarnation.Store:N}";
        }

        if (store != binding.Store)
        {
            return null;
        }

        if (item.FromIncarnation.OpenCounter > binding.OpenCounter)
        {
            return IsEarlierCopy(binding, new StoreIdentity(store, item.FromIncarnation.OpenCounter), source.Registered)
                ? $"whose directory last registered in opening {source.Registered}, and {binding.OpenCounter} "
                    + $"is known: an earlier copy was put back"
                : null;
        }

        if (item.FromIncarnation.OpenCounter < binding.OpenCounter)
        {
            return $"whose store has been opened since its incarnation {item.FromIncarnation}";
        }

        // A directory restored from a copy taken just before the last opening starts with the very counter that the
        // cluster knows. Only the process number differs.
        return binding.Process != default && binding.Process != source.Process
            ? $"whose opening {binding.OpenCounter} was announced by another process: its directory was copied, or an "
                + $"earlier copy was put back"
            : null;
    }

    /// <summary>
    /// True for an earlier copy of a silo's directory that was started often enough to have a higher counter. Such a
    /// copy lacks the record of the last registration. Always false after a registration by older binaries, which write
    /// no record.
    /// </summary>
    public static bool IsEarlierCopy(SiloBinding binding, StoreIdentity incarnation, long? registered) =>
        incarnation.StoreId == binding.Store
        && incarnation.OpenCounter > binding.OpenCounter
        && registered < binding.OpenCounter
        && binding.FeatureLevel >= FeatureLevels.RecordedRegistrations;
}
