using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>A silo while a plan is drafted: what is known of it, and its load with the steps drafted so far.</summary>
/// <param name="binding">The silo in the catalog.</param>
/// <param name="seen">What was found of it.</param>
/// <param name="settleTime">How long a silo must run before it is given replicas.</param>
internal sealed class PlannedSilo(SiloBinding binding, SiloObservation seen, TimeSpan settleTime)
{
    /// <summary>Above this part of its disk, a silo gives replicas away and takes none.</summary>
    public const double Full = 0.9;

    /// <summary>
    /// Moves that are not needed fill a disk only this far. The gap to <see cref="Full"/> keeps replicas from going
    /// back and forth.
    /// </summary>
    public const double Comfortable = 0.8;

    private readonly Dictionary<string, int> _load = new(StringComparer.Ordinal);

    /// <summary>The silo in the catalog.</summary>
    public SiloBinding Binding => binding;

    /// <summary>What was found of it.</summary>
    public SiloObservation Seen => seen;

    /// <summary>Its name.</summary>
    public string Name => binding.Silo;

    /// <summary>What it has reported about itself; null if nothing.</summary>
    public SiloFacts? Facts => seen.Report?.Facts;

    /// <summary>It may be given replicas.</summary>
    public bool IsHolder => Holders.Includes(binding);

    /// <summary>It is in full service.</summary>
    public bool IsRunning { get; } = seen.Condition is SiloCondition.Running;

    /// <summary>It has been in full service for long enough to be given replicas.</summary>
    public bool IsSettled => IsRunning && seen.UpFor >= settleTime;

    /// <summary>Its replicas are lost. A dead silo that is starting again is only away.</summary>
    public bool IsDead { get; set; } = binding.IsDead && seen.IsDown;

    /// <summary>It has a replica, leaving or not.</summary>
    public bool IsOccupied { get; set; }

    /// <summary>Its staying replicas, of all families.</summary>
    public int Total { get; private set; }

    /// <summary>Copies that it receives or gives away now.</summary>
    public int Moves { get; set; }

    /// <summary>Bytes by which those moves, and splits, will change its disk.</summary>
    public long PendingBytes { get; set; }

    /// <summary>Its disk is nearly full, and will be after the moves that are under way.</summary>
    public bool IsFull => IsAbove(Full, PendingBytes);

    /// <summary>Its staying replicas of a family.</summary>
    public int LoadOf(string family) => _load.GetValueOrDefault(family);

    /// <summary>Counts replicas that come or go.</summary>
    public void Count(string family, int replicas)
    {
        _load[family] = LoadOf(family) + replicas;
        Total += replicas;
    }

    /// <summary>Whether it has registered a group's family, without which its replica would not run.</summary>
    public bool CanRun(PlannedGroup group) => group.IsControl || Facts?.Factors.ContainsKey(group.Family) is true;

    /// <summary>Whether its disk stays below a limit with a copy of a group. Space that is not free yet does not count.</summary>
    public bool HasRoom(PlannedGroup group, double limit) => HasRoom(group.Bytes, limit);

    /// <summary>The same for some bytes.</summary>
    public bool HasRoom(long bytes, double limit) =>
        Facts is { IsShort: false } && !IsAbove(limit, Math.Max(0, PendingBytes) + bytes);

    /// <summary>How many of some silos are in this silo's zone. The dead don't count.</summary>
    public int CountInZone(IReadOnlyList<PlannedSilo> silos, PlannedSilo? except = null)
    {
        var count = 0;
        for (var i = 0; i < silos.Count && binding.Zone.Length > 0; i++)
        {
            count += silos[i] != except && !silos[i].IsDead && silos[i].Binding.Zone == binding.Zone ? 1 : 0;
        }

        return count;
    }

    private bool IsAbove(double limit, long more) =>
        Facts is { DiskBytes: > 0 } facts && facts.DiskBytes - facts.FreeBytes + more > limit * facts.DiskBytes;
}
