using System.Collections.Concurrent;
using Orleans.Runtime;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Remembers the silos of the cluster that run without Raft, such as front ends. Membership does not show this, so
/// every silo is asked. One without Raft has no endpoint: it rejects the call and logs a warning, each time. A process
/// never gets an endpoint later, and a restarted silo has a new address, so one rejection is enough.
/// </summary>
internal sealed class SilosWithoutRaft(SiloDirectory silos)
{
    private readonly ConcurrentDictionary<SiloAddress, bool> _known = new();

    /// <summary>Whether the process at an address is known to have no endpoint.</summary>
    public bool Contains(SiloAddress address) => _known.ContainsKey(address);

    /// <summary>Makes a call to a silo's endpoint. False if the silo has none; it is not called again then.</summary>
    public async Task<bool> TryCallAsync(SiloAddress address, Func<Task> call)
    {
        if (Contains(address))
        {
            return false;
        }

        // Read before the call: only a silo that has finished its start has surely registered its grain services.
        var hasStarted = silos.StatusOf(address) is SiloStatus.Active;
        try
        {
            await call();
            return true;
        }
        catch (OrleansMessageRejectionException exception) when (OrleansTexts.IsMissingService(exception))
        {
            if (hasStarted)
            {
                Remember(address);
            }

            return false;
        }
    }

    private void Remember(SiloAddress address)
    {
        foreach (var gone in _known.Keys.Where(known => silos.StatusOf(known) is not SiloStatus.Active))
        {
            _known.TryRemove(gone, out _);
        }

        _known[address] = true;
    }
}
