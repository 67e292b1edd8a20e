namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Follows the gateways from one refresh of a client's list to the next. Orleans knows a gateway only by its address
/// and port, which a restarted silo shares with its predecessor. This class tells the two apart, to decide which calls
/// are lost, and when a gateway that Orleans avoids may be used again.
/// </summary>
internal sealed class GatewayHistory(TimeProvider time)
{
    private static readonly TimeSpan LongestAvoidance = TimeSpan.FromMinutes(1);

    // Longer than a stop and the avoidance that follows it.
    private static readonly TimeSpan Memory = TimeSpan.FromMinutes(3);

    // A table that stays older for longer was restored.
    private static readonly TimeSpan LongestLag = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();

    // The silo that last had each gateway, and when the gateway was last listed.
    private readonly Dictionary<SiloAddress, (string Silo, long ListedAt)> _gateways = [];
    private long _refreshedAt;
    private long? _outdatedBefore;
    private (TableView? Table, long At) _newest;

    /// <summary>
    /// For how long Orleans avoids a listed gateway that has announced its stop or could not be reached. That must
    /// outlast the time for which a stopping silo is still active, or Orleans would use it again just before its end.
    /// But a restarted silo must be used at once, or a rolling restart leaves no gateway. So the time reaches back only
    /// to the last refresh before a gateway returned.
    /// </summary>
    public TimeSpan Avoidance
    {
        get
        {
            lock (_lock)
            {
                if (_outdatedBefore is not { } at)
                {
                    return LongestAvoidance;
                }

                var age = time.GetElapsedTime(at);
                return age < LongestAvoidance ? age : LongestAvoidance;
            }
        }
    }

    /// <summary>The rows whose gateways take calls.</summary>
    public static IEnumerable<SiloRow> Listed(TableView table) =>
        table.Rows.Values.Where(static row =>
            row is { Status: (int)SiloStatus.Active, ProxyPort: > 0, HasEnded: false }
        );

    /// <summary>The gateways that take no more calls, but still deliver answers.</summary>
    public static List<SiloAddress> Stopping(TableView table) =>
        [
            .. from row in table.Rows.Values
            where row is { Status: (int)SiloStatus.ShuttingDown or (int)SiloStatus.Stopping, ProxyPort: > 0 }
            select SiloAddress.New(GatewayOf(row).Endpoint, 0),
        ];

    /// <summary>The address of a row's gateway, with the generation of its silo.</summary>
    public static SiloAddress GatewayOf(SiloRow row)
    {
        var silo = SiloAddress.FromParsableString(row.Silo);
        return SiloAddress.New(silo.Endpoint.Address, row.ProxyPort, silo.Generation);
    }

    /// <summary>Skips the table of a lagging voter, for which Orleans would close the connection to a new gateway.</summary>
    public TableView Newest(TableView table)
    {
        lock (_lock)
        {
            if (
                _newest is ({ } known, var at)
                && known.Group == table.Group
                && known.VersionETag > table.VersionETag
                && time.GetElapsedTime(at) < LongestLag
            )
            {
                return known;
            }

            _newest = (table, time.GetTimestamp());
            return table;
        }
    }

    /// <summary>
    /// Records a table, and returns the gateways of evicted silos. It names each repeatedly, since Orleans sends calls
    /// until it has applied the new list. A silo that has stopped itself is not among them: other gateways deliver the
    /// answers to the calls that it has forwarded.
    /// </summary>
    public List<SiloAddress> Follow(TableView table)
    {
        lock (_lock)
        {
            var now = time.GetTimestamp();
            var listed = new HashSet<SiloAddress>();
            foreach (var row in Listed(table))
            {
                var gateway = SiloAddress.New(GatewayOf(row).Endpoint, 0);
                if (_gateways.TryGetValue(gateway, out var former) && former.Silo != row.Silo)
                {
                    // If no refresh has missed it, its predecessor may have stopped at any time until now.
                    _outdatedBefore = Math.Max(
                        _outdatedBefore ?? long.MinValue,
                        former.ListedAt == _refreshedAt ? now : _refreshedAt
                    );
                }

                _gateways[gateway] = (row.Silo, now);
                listed.Add(gateway);
            }

            var lost = new List<SiloAddress>();
            foreach (var (gateway, (silo, listedAt)) in _gateways.Where(one => !listed.Contains(one.Key)).ToList())
            {
                if (time.GetElapsedTime(listedAt, _refreshedAt) > Memory)
                {
                    _gateways.Remove(gateway);
                }

                if (table.Rows.GetValueOrDefault(silo) is { WasEvicted: true })
                {
                    lost.Add(gateway);
                }
            }

            _refreshedAt = now;
            return lost;
        }
    }
}
