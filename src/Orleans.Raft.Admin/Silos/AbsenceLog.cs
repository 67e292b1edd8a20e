using Orleans.Raft.Cluster;
using Orleans.Runtime;

namespace Orleans.Raft.Admin;

/// <summary>
/// Remembers when the silos that hold replicas left and returned. The catalog does not record that, because a silo's absence
/// may be the very reason why the catalog cannot be written. So each silo keeps its own log in memory, and the console merges
/// the logs of the silos that run. The events come from Orleans' membership. The time since which a silo is down also comes
/// from the survey, which notices a crash sooner, and needs no majority.
/// </summary>
internal sealed class AbsenceLog
{
    private const int KeptEvents = 100;

    private readonly Lock _gate = new();
    private readonly Queue<SiloEvent> _events = new();

    // The last process of each watched silo that membership showed as active; null once it has left.
    private readonly Dictionary<string, SiloAddress?> _active = new(StringComparer.Ordinal);
    private Dictionary<string, Absence> _absent = [];
    private ClusterMembershipSnapshot? _membership;

    /// <summary>Takes the present membership, and watches the last survey's silos and the drained ones.</summary>
    public SiloPresenceHistory Observe(
        ClusterMembershipSnapshot membership,
        Observations seen,
        IEnumerable<string> drained,
        DateTimeOffset now
    )
    {
        lock (_gate)
        {
            // Callers on several threads may bring their snapshots out of order.
            if (_membership?.Version > membership.Version)
            {
                membership = _membership;
            }

            _membership = membership;
            var absent = new Dictionary<string, Absence>(StringComparer.Ordinal);
            string[] watched = [.. seen.Silos.Keys.Union(drained)];
            foreach (var silo in watched)
            {
                var found = seen[silo];
                var address = membership
                    .Members.Values.Where(member => member.Name == silo && member.Status is SiloStatus.Active)
                    .Select(member => member.SiloAddress)
                    .MaxBy(one => one.Generation);
                Follow(silo, address, membership, now);
                if (address is null || (found.IsDown && seen.Silos.ContainsKey(silo)))
                {
                    var known = _absent.GetValueOrDefault(silo)?.Since ?? now;
                    var counted = now - found.DownFor;
                    absent[silo] = new(known < counted ? known : counted, found.DownFor.TotalSeconds);
                }
            }

            _active.Keys.Except(watched).ToList().ForEach(silo => _active.Remove(silo));
            return new([.. _events], _absent = absent);
        }
    }

    private void Follow(string silo, SiloAddress? address, ClusterMembershipSnapshot membership, DateTimeOffset now)
    {
        if (_active.TryGetValue(silo, out var before) && !Equals(before, address))
        {
            if (before is not null)
            {
                var isStopping = membership.GetSiloStatus(before) is SiloStatus.ShuttingDown or SiloStatus.Stopping;
                var reason = isStopping ? $"{silo} was stopped" : $"{silo} went down";

                // Membership may learn of a crash minutes after the survey.
                Add(
                    new(
                        _absent.GetValueOrDefault(silo)?.Since ?? now,
                        silo,
                        before.ToParsableString(),
                        IsReturn: false,
                        reason
                    )
                );
            }

            if (address is not null)
            {
                Add(new(now, silo, address.ToParsableString(), IsReturn: true, $"{silo} is running again"));
            }
        }

        // A silo that has not been active yet, as in the cluster's first start, is not returning.
        if (
            address is not null
            || membership.Members.Values.Any(one => one.Name == silo && one.Status is SiloStatus.Dead)
            || before is not null
        )
        {
            _active[silo] = address;
        }
    }

    private void Add(SiloEvent happened)
    {
        _events.Enqueue(happened);
        if (_events.Count > KeptEvents)
        {
            _events.Dequeue();
        }
    }
}
