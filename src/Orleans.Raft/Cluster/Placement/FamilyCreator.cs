using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Proposes the creation of families that this silo has registered and the cluster does not have yet.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="control">Reads and changes the catalog.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="peers">Fetches the families that silos have registered.</param>
/// <param name="progress">Receives what the silo waits for.</param>
internal sealed partial class FamilyCreator(
    RaftSiloSettings settings,
    ControlGroup control,
    IClusterMembers members,
    PeerClient peers,
    SiloProgress progress
)
{
    // Silos that hold nothing and are gone, and when each was first missed; kept only while a new family waits.
    private Dictionary<string, long> _missed = new(StringComparer.Ordinal);

    /// <summary>Proposes the families that the catalog lacks.</summary>
    public async Task RunAsync(Catalog known, CancellationToken stopping)
    {
        HashSet<(string Silo, string Family)>? registered = null;
        foreach (var family in settings.Families.Values)
        {
            if (known.Families.Any(created => created.Name == family.Name))
            {
                continue;
            }

            if (await FindHoldersAsync(family.ReplicationFactor, stopping) is not { } catalog)
            {
                return;
            }

            registered ??= await AskForFamiliesAsync(catalog);
            var planned = new CatalogFamily(family.Name, family.Groups, family.ReplicationFactor, 0, [])
            {
                SlotRule = SlotRule.Grain,
            };
            var unaware = CatalogGroups.FindLeaderless(CatalogGroups.Create(catalog, planned), silo =>
                registered.Contains((silo, family.Name))
            );
            if (unaware.Length > 0)
            {
                progress.WaitsFor =
                    $"the groups {family.Name} are not made yet: {string.Join(", ", unaware)} do not know them, or do "
                    + $"not run";
                continue;
            }

            await control.TryProposeAsync(new MetaCommand { Create = planned }, stopping);
        }
    }

    /// <summary>
    /// How many absent silos still get replicas of a new family when fewer silos are present than the replication
    /// factor: only so many that the present silos remain a majority.
    /// </summary>
    internal static int CountAbsentHolders(int here, int factor) => Math.Max(0, Math.Min(factor - here, here - 1));

    // Pairs of a silo and a family that it has registered. Only silos that run on their bound store count.
    private async Task<HashSet<(string Silo, string Family)>> AskForFamiliesAsync(Catalog catalog)
    {
        var others = catalog.Silos.Where(silo => !silo.IsRetired && silo.Silo != settings.Silo);
        var answers = await Task.WhenAll(
            others.Select(async silo => (silo.Store, Answer: await peers.AskBootstrapAsync(silo.Silo)))
        );
        return
        [
            .. settings.Families.Keys.Select(family => (settings.Silo, family)),
            .. answers
                .Where(silo => silo.Answer is not null && silo.Answer.Store.ToIdentity() == silo.Store)
                .SelectMany(silo => silo.Answer!.Families.Select(family => (silo.Answer.Silo, family))),
        ];
    }

    // Silos without replicas come and go, often under new names, and no operator takes them out of service. A group
    // with two of its three replicas on such silos could never decide anything, so this method retires those that are
    // gone. Returns a catalog in which every silo in service may get replicas; null if there is none yet.
    private async Task<Catalog?> FindHoldersAsync(int factor, CancellationToken stopping)
    {
        // Reads the catalog anew: after a start the local one may be very old.
        if (await control.TryReadAsync(stopping) is not { } catalog)
        {
            return null;
        }

        var holders = CatalogGroups
            .Placements(catalog)
            .SelectMany(placement => placement.Replicas)
            .Select(replica => replica.Silo)
            .ToHashSet(StringComparer.Ordinal);
        var serving = catalog.Silos.Where(silo => !silo.IsRetired).Select(silo => silo.Silo).ToArray();
        if (serving.Length == 0)
        {
            // Concurrent removals may each count on the other's silo. A family made now would never have replicas.
            progress.WaitsFor = "no silo is in service to hold new groups; add one with AddSiloAsync";
            return null;
        }

        var gone = serving.Where(silo => !holders.Contains(silo) && members.IsGone(silo)).ToArray();

        // Measures from when each silo was first missed, not from this silo's start: this silo may have waited long for
        // a majority, while the others stopped only a moment ago.
        var now = settings.Time.GetTimestamp();
        _missed = gone.ToDictionary(silo => silo, silo => _missed.GetValueOrDefault(silo, now), StringComparer.Ordinal);

        // Spares the newest silos, which are the likeliest to come back.
        gone = gone[..^Math.Min(gone.Length, CountAbsentHolders(serving.Length - gone.Length, factor))];
        if (gone.Length == 0)
        {
            return catalog;
        }

        if (gone.Any(silo => settings.Time.GetElapsedTime(_missed[silo]) < settings.ReplacementDelay))
        {
            progress.WaitsFor =
                $"{string.Join(", ", gone)} may only be starting again, and would get replicas of a new family";
            return null;
        }

        foreach (var silo in gone)
        {
            if (!(await control.TryProposeAsync(new MetaCommand { Retire = silo, IsGone = true }, stopping)).IsDecided)
            {
                return null;
            }
        }

        // The next round continues with a catalog in which these silos are retired.
        LogGoneRetired(settings.Logger, settings.Silo, string.Join(", ", gone));
        return null;
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GoneRetired,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: takes {Gone} out of service, which hold no replicas and are gone: a new family "
            + "would be created on them. They are in service again once they are back; if a silo runs older binaries now, "
            + "only AddSiloAsync takes them in."
    )]
    private static partial void LogGoneRetired(ILogger logger, string silo, string gone);
}
