using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Decides whether the leaders of busy groups gather on one silo (docs/autopilot.md#leaders).</summary>
/// <remarks>
/// <para>
/// A small write pays mostly for its messages and syncs, which it shares with the writes that have the same leading
/// silo. So a cluster does least work if one silo leads. But that silo then has more work than the others, and must not
/// limit them.
/// </para>
/// <para>
/// Nothing about this is stored. Each silo announces a <see cref="Gathering">stance</see> on its channels, and leaders
/// gather while one silo wants that and none refuses. They gather on the silo that leads most of them already, so that
/// a restarted silo takes nothing back. Otherwise they follow the <see cref="LeaderPlan"/>, which spreads them.
/// </para>
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Know what the other silos have announced.</param>
internal sealed class LeaderGathering(RaftSiloSettings settings, GroupRegistry groups, ChannelHub channels)
{
    // Calls of one silo in a second. Fewer share little, and more fill their messages wherever they go.
    private const double LeastCalls = 200;
    private const double MostCalls = 30_000;

    // A third of a gigabit link. Spread leaders send less than half of what gathered ones do.
    private const double MostBytes = 40 << 20;

    // One burst moves no leader.
    private const int BusySeconds = 5;

    // Longer than a burst, and than a silo remembers a lack of processors.
    private const int CrowdedSeconds = 4;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan SpreadingTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan BusyMemory = TimeSpan.FromMinutes(10);

    // The time for which a silo must have had room again. It doubles, in case that gathering is what crowds the silo.
    private static readonly Backoff Rests = Backoff.Doubling(TimeSpan.FromSeconds(30), times: 7);

    private volatile SpreadPlan? _spread;
    private volatile bool _placesGrains;
    private volatile bool _wasOnLately;

    // Used by the balancer only.
    private (object? Spread, TimeSpan At, Dictionary<RaftGroupId, string>? Choices) _gathered;

    // Used by the ticker only.
    private TimeSpan _onUntil = TimeSpan.MinValue;
    private (TimeSpan At, long Bytes, long Calls) _last = (settings.Clock.Now, 0, 0);
    private (TimeSpan Last, int Seconds) _busy;
    private TimeSpan _busyUntil = TimeSpan.MinValue;
    private TimeSpan _refusesUntil = TimeSpan.MinValue;
    private int _crowdedFor;
    private int _refusals;

    /// <summary>This silo's stance.</summary>
    public Gathering Stance { get; private set; }

    /// <summary>Whether leaders are to gather now.</summary>
    private bool IsOn
    {
        get
        {
            var stances = Announced().Select(static load => load.Gathering).Append(Stance).ToArray();
            return stances.Contains(Gathering.Wanted) && !stances.Contains(Gathering.Refused);
        }
    }

    /// <summary>The first choices that hold now.</summary>
    public IReadOnlyDictionary<RaftGroupId, string> PlanOf(Catalog catalog)
    {
        var spread = SpreadOf(catalog);
        if (!IsOn)
        {
            return spread;
        }

        // The balancer asks again before each of its requests.
        if (_gathered.Spread != spread || settings.Clock.Now - _gathered.At >= Second)
        {
            _gathered = (spread, settings.Clock.Now, Gather(spread));
        }

        return _gathered.Choices!;
    }

    /// <summary>
    /// The silo for a grain that is to be beside a group's leader, while leaders may be gathered: the one that leads
    /// when they are spread. Null at other times.
    /// </summary>
    public string? PlaceGrain(Catalog catalog, RaftGroupId group)
    {
        _placesGrains = true;
        return _wasOnLately ? SpreadOf(catalog).GetValueOrDefault(group) : null;
    }

    /// <summary>Renews the stance once a second. Called with each tick.</summary>
    public void OnTick(TimeSpan now)
    {
        var elapsed = now - _last.At;
        if (elapsed < Second)
        {
            return;
        }

        var sent = channels.Senders.Sum(static pair => pair.Value.SentBytes);
        var bytes = (sent - _last.Bytes) / elapsed.TotalSeconds;
        var done = groups.IsIdle
            ? _last.Calls
            : groups.All.Sum(static one => one.Client.Done.Writes + one.Client.Done.Reads);
        var calls = (done - _last.Calls) / elapsed.TotalSeconds;
        _last = (now, sent, done);
        if (calls >= LeastCalls)
        {
            _busy = (now, now - _busy.Last < SpreadingTime ? _busy.Seconds + 1 : 1);
            if (_busy.Seconds >= BusySeconds)
            {
                _busyUntil = now + BusyMemory;
            }
        }

        var isCrowded = bytes >= MostBytes || calls >= MostCalls || channels.LacksProcessorsAlone;
        _crowdedFor = isCrowded ? _crowdedFor + 1 : 0;
        if (_crowdedFor >= CrowdedSeconds && (now < _refusesUntil || (IsOn && LeadsForOthers())))
        {
            if (now >= _refusesUntil)
            {
                _refusals = now < _refusesUntil + BusyMemory ? _refusals + 1 : 1;
            }

            _refusesUntil = now + Rests.After(_refusals - 1);
        }

        // Between zones, a grain beside its leader saves more. And a leader answers the reads that miss the caches.
        var needsSpread =
            settings.LeaderBalancingInterval is null
            || (_placesGrains && channels.NetworkDelay.Places > 0)
            || (now < _busyUntil && groups.Replicas.Any(static replica => replica.ExceedsCache));
        if (needsSpread || now < _refusesUntil)
        {
            Stance = Gathering.Refused;
        }
        else if (now < _busyUntil)
        {
            Stance = Gathering.Wanted;
        }
        else
        {
            Stance = Gathering.Accepted;
        }

        if (IsOn)
        {
            _onUntil = now + SpreadingTime;
        }

        _wasOnLately = now < _onUntil;
    }

    // Changes the first choices of the families whose groups all have the same holders, this silo among them.
    private Dictionary<RaftGroupId, string> Gather(IReadOnlyDictionary<RaftGroupId, string> spread)
    {
        var gathered = spread.ToDictionary();
        var alike =
            from family in spread.Keys.GroupBy(static id => id.Name)
            let holders = HoldersOf(family.First())
            where family.All(id => HoldersOf(id).SequenceEqual(holders))
            from id in family
            group id by string.Join('\n', holders);
        foreach (var ids in alike)
        {
            if (HoldersOf(ids.First()).MaxBy(silo => ids.Count(id => LeaderOf(id) == silo)) is { } silo)
            {
                foreach (var id in ids)
                {
                    gathered[id] = silo;
                }
            }
        }

        return gathered;
    }

    private IReadOnlyDictionary<RaftGroupId, string> SpreadOf(Catalog catalog) =>
        (
            _spread is { } known && ReferenceEquals(known.Catalog, catalog)
                ? known
                : _spread = new(catalog, LeaderPlan.Of(catalog))
        ).Choices;

    private IEnumerable<SiloLoad> Announced() =>
        channels.Senders.Select(static pair => pair.Value.PeerLoad).OfType<SiloLoad>();

    private bool LeadsForOthers() =>
        groups.Replicas.Any(replica =>
            replica.IsLeader && _spread?.Choices.GetValueOrDefault(replica.Group) is { } silo && silo != settings.Silo
        );

    // Only the families that split do nothing on their leaders' silos but store. The leader of a queue also delivers.
    private string[] HoldersOf(RaftGroupId id) =>
        settings.Families.GetValueOrDefault(id.Name)?.Splitting is { Refusal: null }
        && groups.TryFind(id, out var group)
        && group.Replica is not null
            ?
            [
                .. group
                    .Descriptor.Members.Where(static member => !member.IsLeaving)
                    .Select(static member => member.Silo)
                    .Order(StringComparer.Ordinal),
            ]
            : [];

    private string? LeaderOf(RaftGroupId id) =>
        groups.TryFind(id, out var group) && group.Replica is { } replica
            ? group.Descriptor.SiloOf(replica.Leader)
            : null;

    private sealed record SpreadPlan(Catalog Catalog, IReadOnlyDictionary<RaftGroupId, string> Choices);
}
