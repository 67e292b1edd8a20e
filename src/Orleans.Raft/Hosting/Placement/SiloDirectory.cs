using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Finds silos by their stable names: from membership, and from the addresses that silos send on their channels, which
/// often arrive earlier (docs/safety/liveness.md#channels, #finding-groups).
/// </summary>
internal sealed class SiloDirectory(IServiceProvider services, ILocalSiloDetails local) : IClusterMembers
{
    private readonly ConcurrentDictionary<string, SiloAddress> _heard = new(StringComparer.Ordinal);

    // Addresses of the silos that are not dead. Cached for each membership snapshot, since every channel looks them up
    // with every tick.
    private volatile LiveSilos? _living;

    // Resolved on first use, to avoid a dependency cycle through the membership service.
    private IClusterMembershipService Membership => field ??= services.GetRequiredService<IClusterMembershipService>();

    /// <inheritdoc/>
    public IReadOnlyCollection<string>? Others
    {
        get
        {
            var members = Membership.CurrentSnapshot.Members;
            if (
                !members.TryGetValue(local.SiloAddress, out var self)
                || self.Status is not (SiloStatus.Joining or SiloStatus.Active)
            )
            {
                return null;
            }

            return
            [
                .. members
                    .Values.Where(member =>
                        member.Status is SiloStatus.Joining or SiloStatus.Active && member.Name != local.Name
                    )
                    .Select(member => member.Name)
                    .Distinct(StringComparer.Ordinal),
            ];
        }
    }

    /// <inheritdoc/>
    public IEnumerable<string> ActiveOthers => Members.Keys.Where(name => name != local.Name && IsActive(name));

    /// <inheritdoc/>
    public string? Duplicate => Duplicates.FirstOrDefault()?.SiloAddress.ToParsableString();

    /// <inheritdoc/>
    public string? EarlierDuplicate =>
        Duplicates
            .FirstOrDefault(member =>
                member.Status != SiloStatus.Joining
                || !Membership.CurrentSnapshot.Members.ContainsKey(local.SiloAddress)
                || member.SiloAddress.CompareTo(local.SiloAddress) < 0
            )
            ?.SiloAddress.ToParsableString();

    /// <inheritdoc/>
    string? IClusterMembers.Find(string silo) => Find(silo)?.ToParsableString();

    /// <inheritdoc/>
    public IEnumerable<string> Known => Members.Keys;

    /// <inheritdoc/>
    public Task RefreshAsync() => IsInServiceAsync(local.SiloAddress.ToParsableString());

    /// <inheritdoc/>
    public bool IsActive(string silo) => FindActive(silo) is not null;

    /// <inheritdoc/>
    public async Task<bool> IsInServiceAsync(string address)
    {
        try
        {
            await Membership.Refresh();
        }
        catch (Exception)
        {
            // What membership showed a while ago proves nothing.
            return false;
        }

        return Membership.CurrentSnapshot.Members.TryGetValue(SiloAddress.FromParsableString(address), out var member)
            && member.Status == SiloStatus.Active;
    }

    /// <inheritdoc/>
    public bool IsGone(string silo) => !LivingOf(Membership.CurrentSnapshot).Contains(silo);

    /// <summary>The silos that are not dead, beginning with this one. Grains also write while their silo shuts down.</summary>
    public IEnumerable<string> RunningFrom(string self) =>
        Members
            .Where(member => member.Key != self && member.Value.Status != SiloStatus.Dead)
            .Select(static member => member.Key)
            .Prepend(self);

    /// <inheritdoc/>
    public bool IsDead(string silo) => Members.GetValueOrDefault(silo) is { Status: SiloStatus.Dead };

    /// <inheritdoc/>
    public bool IsDeadAt(string address) => ViewOf(Membership.CurrentSnapshot).Dead.Contains(address);

    /// <summary>Reads membership anew, and throws if that fails.</summary>
    public Task ReadAnewAsync(CancellationToken cancellationToken) =>
        Membership.Refresh().AsTask().WaitAsync(cancellationToken);

    /// <inheritdoc/>
    public void Forget(string silo) => _heard.TryRemove(silo, out _);

    /// <summary>
    /// The address that a silo most likely has now; of several, that of the latest start. Null if none is known.
    /// </summary>
    public SiloAddress? Find(string name)
    {
        if (name == local.Name)
        {
            return local.SiloAddress;
        }

        var snapshot = Membership.CurrentSnapshot;
        if (
            _heard.TryGetValue(name, out var heard)
            && snapshot.Members.TryGetValue(heard, out var member)
            && member.Status == SiloStatus.Dead
        )
        {
            // Forgets the dead silo's address now. Its successor's clock may be behind, so the address could win the
            // comparison below once membership has dropped the dead entry.
            _heard.TryRemove(KeyValuePair.Create(name, heard));
            heard = null;
        }

        var shown = LivingOf(snapshot)[name].MaxBy(static address => address.Generation);
        return heard is null || shown?.Generation > heard.Generation ? shown : heard;
    }

    /// <summary>
    /// Members by name. Of several silos with the same name, prefers those that are not dead, then the latest start.
    /// </summary>
    public IReadOnlyDictionary<string, ClusterMember> Members =>
        Membership
            .CurrentSnapshot.Members.Values.GroupBy(member => member.Name, StringComparer.Ordinal)
            .ToDictionary(
                same => same.Key,
                same => same.MaxBy(member => (member.Status != SiloStatus.Dead, member.SiloAddress.Generation))!,
                StringComparer.Ordinal
            );

    // Another member at this silo's own endpoint is a former process of this silo, not a duplicate.
    private IEnumerable<ClusterMember> Duplicates =>
        Membership.CurrentSnapshot.Members.Values.Where(member =>
            member.Name == local.Name
            && member.Status is SiloStatus.Joining or SiloStatus.Active or SiloStatus.ShuttingDown
            && !member.SiloAddress.Endpoint.Equals(local.SiloAddress.Endpoint)
        );

    /// <summary>The address of the active silo of that name; null if there is none.</summary>
    public SiloAddress? FindActive(string name) =>
        Membership
            .CurrentSnapshot.Members.Values.Where(member => member.Name == name && member.Status == SiloStatus.Active)
            .Select(static member => member.SiloAddress)
            .MaxBy(static address => address.Generation);

    /// <summary>What membership shows for the process at an address.</summary>
    public SiloStatus StatusOf(SiloAddress address) => Membership.CurrentSnapshot.GetSiloStatus(address);

    /// <summary>Takes the address that a silo has sent on a channel.</summary>
    public void Heard(string name, string? addressText)
    {
        if (string.IsNullOrEmpty(addressText))
        {
            return;
        }

        SiloAddress address;
        try
        {
            address = SiloAddress.FromParsableString(addressText);
        }
        catch (FormatException)
        {
            // An address is only a hint; membership brings the right one.
            return;
        }

        // The last address received counts, not the latest start: a former process may have started by a clock that was
        // ahead, and membership may not know it (any more).
        _heard[name] = address;
    }

    private ILookup<string, SiloAddress> LivingOf(ClusterMembershipSnapshot snapshot) => ViewOf(snapshot).Addresses;

    private LiveSilos ViewOf(ClusterMembershipSnapshot snapshot)
    {
        if (_living is not { } living || !ReferenceEquals(living.Snapshot, snapshot))
        {
            var addresses = snapshot
                .Members.Values.Where(static member => member.Status != SiloStatus.Dead)
                .ToLookup(static member => member.Name, static member => member.SiloAddress, StringComparer.Ordinal);
            var dead = snapshot
                .Members.Values.Where(static member => member.Status == SiloStatus.Dead)
                .Select(static member => member.SiloAddress.ToParsableString());
            _living = living = new LiveSilos(snapshot, addresses, [.. dead]);
        }

        return living;
    }

    private sealed record LiveSilos(
        ClusterMembershipSnapshot Snapshot,
        ILookup<string, SiloAddress> Addresses,
        HashSet<string> Dead
    );
}
