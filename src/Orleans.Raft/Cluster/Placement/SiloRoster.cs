using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What this silo knows of the catalog's silos beyond the catalog: holder settings that are not recorded yet, and how
/// long silos have been gone.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="record">Names the cluster's founders.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Asks silos for their holder settings.</param>
internal sealed class SiloRoster(
    RaftSiloSettings settings,
    SiloRecord record,
    CatalogView catalog,
    IClusterMembers members,
    PeerClient peers
)
{
    // When each process of a silo without replicas was first missed. Used by the catalog's follower only.
    private Dictionary<(string Silo, Guid Process), long> _missed = [];
    private volatile Occupancy? _occupancy;

    /// <summary>What this silo's configuration says about holding replicas; unknown until the silo belongs to a cluster.</summary>
    public HolderSetting OwnSetting => record.Genesis is null ? default : OwnSettingIn(catalog.Current);

    /// <summary>The same by a given catalog.</summary>
    public HolderSetting OwnSettingIn(Catalog? known) =>
        Holders.SettingOf(settings, known, known is not null && Occupied(known).Contains(settings.Silo));

    /// <summary>The silos that have a replica.</summary>
    public IReadOnlySet<string> Occupied(Catalog known)
    {
        if (_occupancy is not { } occupancy || !ReferenceEquals(occupancy.Catalog, known))
        {
            _occupancy = occupancy = new Occupancy(known, CatalogGroups.Occupied(known));
        }

        return occupancy.Silos;
    }

    /// <summary>False for a silo that the cluster can do without: it is no holder and has no replica.</summary>
    public bool IsNeeded(string silo) =>
        catalog.Current is not { } known
        || Occupied(known).Contains(silo)
        || (known.BindingOf(silo) is { } binding && Holders.Includes(binding));

    /// <summary>
    /// The silos without replicas that are gone, each with whether that has lasted for the replacement delay. A silo
    /// that has registered again is missed anew.
    /// </summary>
    public (SiloBinding Silo, bool IsLasting)[] FindAbsent(Catalog known)
    {
        var occupied = Occupied(known);
        var now = settings.Time.GetTimestamp();
        var gone = known
            .Silos.Where(silo =>
                silo.Silo != settings.Silo && !occupied.Contains(silo.Silo) && members.IsGone(silo.Silo)
            )
            .ToArray();
        _missed = gone.Select(static silo => (silo.Silo, silo.Process))
            .ToDictionary(static key => key, key => _missed.GetValueOrDefault(key, now));
        return
        [
            .. gone.Select(silo =>
                (
                    silo,
                    settings.Time.GetElapsedTime(_missed[(silo.Silo, silo.Process)], now) >= settings.ReplacementDelay
                )
            ),
        ];
    }

    /// <summary>Asks silos for their state of bootstrap; leaves out those that don't answer from their bound store.</summary>
    public async Task<IReadOnlyDictionary<string, PeerAnswer>> AskAsync(IEnumerable<SiloBinding> silos)
    {
        var answers = await Task.WhenAll(
            silos.Select(async silo =>
                (Silo: silo, Answer: await peers.AskAsync(silo.Silo, new PeerRequest { Bootstrap = true }))
            )
        );
        return answers
            .Where(static found => found.Answer?.Bootstrap?.Store.ToIdentity() == found.Silo.Store)
            .ToDictionary(static found => found.Silo.Silo, static found => found.Answer!, StringComparer.Ordinal);
    }

    /// <summary>Whether a silo with Raft runs that has not registered with the catalog yet.</summary>
    /// <param name="known">The catalog.</param>
    /// <param name="counts">Which silos are of interest.</param>
    public async Task<string?> FindNewcomerAsync(Catalog known, Func<string, bool> counts)
    {
        var unknown = (members.Others ?? []).Where(silo => known.BindingOf(silo) is null && counts(silo));
        return (await Task.WhenAll(unknown.Select(peers.AskBootstrapAsync)))
            .OfType<BootstrapAnswer>()
            .FirstOrDefault()
            ?.Silo;
    }

    /// <summary>
    /// The catalog with the holder settings of running silos that it does not record yet: a silo declares its holder
    /// setting a moment after its registration. For planning; never stored.
    /// </summary>
    public async Task<Catalog> WithHolderSettingsAsync(Catalog known)
    {
        var asked = known.Silos.Where(silo =>
            silo.HolderSetting == HolderSetting.Unknown && (silo.Silo == settings.Silo || !members.IsGone(silo.Silo))
        );
        var claimed = WithHolderSettings(known, await AskAsync(asked));

        // A silo that was lost with release 0.1.0 has never declared a setting. Operators must be able to remove it.
        return claimed with
        {
            Silos =
            [
                .. claimed.Silos.Select(silo =>
                    silo.HolderSetting == HolderSetting.Unknown
                    && Holders.IsNamedLikeFounder(known.Silos, silo.Silo)
                    && Occupied(known).Contains(silo.Silo)
                        ? silo with
                        {
                            HolderSetting = HolderSetting.Holds,
                        }
                        : silo
                ),
            ],
        };
    }

    /// <summary>
    /// The catalog with the holder settings and zones in answers that are at hand, and the holder settings of the voters.
    /// </summary>
    public Catalog WithHolderSettings(Catalog known, IReadOnlyDictionary<string, PeerAnswer> answers) =>
        known with
        {
            Silos = [.. known.Silos.Select(silo => WithHolderSetting(silo, answers.GetValueOrDefault(silo.Silo)))],
        };

    private SiloBinding WithHolderSetting(SiloBinding silo, PeerAnswer? answer) =>
        silo with
        {
            HolderSetting =
                MetaCodec.ToHolderSetting(answer?.HolderSetting ?? 0) is not HolderSetting.Unknown and var holderSetting
                    ? holderSetting
                : silo.HolderSetting == HolderSetting.Unknown && Holders.IsNamedVoter(settings, silo.Silo)
                    ? HolderSetting.Holds
                : silo.HolderSetting,
            Zone = answer is { HasZone: true } ? answer.Zone : silo.Zone,
        };

    private sealed record Occupancy(Catalog Catalog, HashSet<string> Silos);
}
