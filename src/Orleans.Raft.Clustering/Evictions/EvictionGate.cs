using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Stands between Orleans' probes and the membership table. It keeps a <see cref="SiloContact"/> for each other silo, and
/// puts each vote before the <see cref="EvictionRules"/>. To Orleans a refused vote is a write that lost a race, so it
/// votes again after the next failed probe.
/// </summary>
internal sealed partial class EvictionGate(
    ClusteringNode node,
    ILocalSiloDetails self,
    ProbeSettings settings,
    IOptions<ClusterMembershipOptions> membership,
    OrleansConnections connections,
    ILogger<EvictionGate> logger,
    OpenedHost? storage = null,
    IHostEnvironment? environment = null
)
{
    /// <summary>The <c>UpdateZone</c>, which Orleans does not use, of a silo that has started under a debugger.</summary>
    public const int Debugged = -1;

    // Longer than the time between two probes with Orleans' defaults.
    private static readonly TimeSpan BetweenVotes = TimeSpan.FromSeconds(30);

    // Orleans queues a kill, and does not say when it has written it or given it up.
    private static readonly TimeSpan KillLifetime = TimeSpan.FromMinutes(1);

    // Every silo sends its load to all others once per second.
    private static readonly TimeSpan Overdue = TimeSpan.FromSeconds(2.5);

    private readonly TimeSpan _longestJoin = membership.Value.MaxJoinAttemptTime;
    private readonly Lock _lock = new();
    private readonly Dictionary<SiloAddress, Watched> _silos = [];

    /// <summary>Whether a row may be written.</summary>
    public bool Admits(MembershipEntry entry, TableVersion version)
    {
        if (entry.SiloAddress.Equals(self.SiloAddress) || !IsJudged(entry))
        {
            return true;
        }

        return node.LastRead is { } table
            && table.VersionETag == TableMapping.ETag(version.VersionEtag)
            && MayEvict(entry.SiloAddress, table);
    }

    /// <summary>Whether a silo may be evicted from this version of the table. Logs why not.</summary>
    public bool MayEvict(SiloAddress silo, TableView table)
    {
        if (table.Rows.GetValueOrDefault(silo.ToParsableString()) is not { HasEnded: false } row)
        {
            return false;
        }

        lock (_lock)
        {
            var watched = Look_NeedsLock(silo, row.SiloName, HearsVoters(table));
            if (watched.LastVote is not { } last || node.Time.GetElapsedTime(last) > BetweenVotes)
            {
                watched.FirstVote = watched.LookedAt;
                watched.Logged = null;
            }

            watched.LastVote = watched.LookedAt;
            var reprieve = EvictionRules.Judge(CaseOf_NeedsLock(silo, row, table, watched));
            if (reprieve is { } reason && reason != watched.Logged)
            {
                watched.Logged = reason;
                var level = reason is EvictionDelayReason.RecentlyHeard ? LogLevel.Information : LogLevel.Warning;
                LogWithheld(level, row.SiloName, silo, Describe(reason));
            }

            return reprieve is null;
        }
    }

    /// <summary>Judges this silo's kill of a missing one like a vote, since Orleans may write it much later.</summary>
    public void OnMissing(SiloAddress silo)
    {
        lock (_lock)
        {
            _silos.GetValueOrDefault(silo)?.IsMissed = true;
        }
    }

    /// <summary>Lets the end of a silo pass for a while, because the application has asked for it.</summary>
    public void OnKillRequested(SiloAddress silo)
    {
        lock (_lock)
        {
            var now = node.Time.GetTimestamp();
            _silos.TryAdd(silo, new Watched { LookedAt = now });
            _silos[silo].KillRequested = now;
        }
    }

    /// <summary>For how long this silo has listened to another in vain.</summary>
    public TimeSpan SilenceOf(SiloAddress silo)
    {
        lock (_lock)
        {
            return _silos.GetValueOrDefault(silo)?.SiloContact.Silence ?? TimeSpan.Zero;
        }
    }

    /// <summary>Updates the contacts with these silos, and forgets all others, unless their kill is under way.</summary>
    public void Look(IReadOnlyCollection<ClusterMember> silos)
    {
        var hearsVoters = node.Table is { } table && HearsVoters(table);
        lock (_lock)
        {
            var kept = silos.Select(static silo => silo.SiloAddress).Concat(_silos.Keys.Where(IsRequested_NeedsLock));
            foreach (var gone in _silos.Keys.Except(kept).ToList())
            {
                _silos.Remove(gone);
            }

            foreach (var silo in silos)
            {
                Look_NeedsLock(silo.SiloAddress, silo.Name, hearsVoters);
            }
        }
    }

    private static string Describe(EvictionDelayReason reason) =>
        reason switch
        {
            EvictionDelayReason.RecentlyHeard => "it has not been silent for RaftClusteringOptions.EvictAfter",
            EvictionDelayReason.VoterAnswers =>
                "it answers on its clustering port, so it gets a minute. Check its silo port",
            EvictionDelayReason.Breakpoint => "it may stand at a breakpoint. Resume or end its process",
            EvictionDelayReason.TableNeedsIt => "the other voters that run are no majority. Start the missing voters",
            EvictionDelayReason.GroupNeedsIt => "a Raft group has no majority without it, so it gets a minute",
            EvictionDelayReason.TooManyEvicted =>
                "a third of the silos were just evicted and are not back, so it gets a minute",
        };

    private bool IsJudged(MembershipEntry entry)
    {
        var row = TableMapping.ToRow(entry);
        lock (_lock)
        {
            var silo = entry.SiloAddress;
            return EvictionRules.IsJudged(row, silo.IsPredecessorOf(self.SiloAddress), IsRequested_NeedsLock(silo));
        }
    }

    private bool IsRequested_NeedsLock(SiloAddress silo) =>
        _silos.GetValueOrDefault(silo) is { IsMissed: false, KillRequested: { } asked }
        && node.Time.GetElapsedTime(asked) < KillLifetime;

    private Watched Look_NeedsLock(SiloAddress silo, string name, bool hearsVoters)
    {
        var now = node.Time.GetTimestamp();
        if (!_silos.TryGetValue(silo, out var watched))
        {
            _silos[silo] = watched = new Watched { LookedAt = now };
        }

        watched.SiloContact = watched.SiloContact.After(
            node.Time.GetElapsedTime(watched.LookedAt, now),
            connections.AreKnown ? connections.SilenceOf(silo) : null,
            hasIntermediary: storage?.Invoke()?.Peers.IsCut(name) is true,
            hearsVoters
        );
        watched.LookedAt = now;
        return watched;
    }

    private EvictionFacts CaseOf_NeedsLock(SiloAddress silo, SiloRow row, TableView table, Watched watched)
    {
        // Orleans also votes against a silo that answers, if that has been joining for too long.
        var now = node.Time.GetUtcNow();
        var isOverdue = row.Status < (int)SiloStatus.Active && now.UtcTicks - row.StartTime > _longestJoin.Ticks;
        return new EvictionFacts(
            table,
            row,
            watched.SiloContact,
            HeardIn(table),
            isOverdue ? null : settings.EvictAfter
        )
        {
            Now = now,
            SuspectedFor = node.Time.GetElapsedTime(watched.FirstVote),
            MayBeDebugged = row.UpdateZone == Debugged || IsOnDevelopersMachine(silo.Endpoint.Address),
            Silent =
            [
                .. from one in _silos where one.Value.SiloContact.Silence > Overdue select one.Key.ToParsableString(),
            ],
            Groups = storage?.Invoke()?.Catalog is { } catalog
                ? CatalogGroups
                    .Placements(catalog)
                    .Select(static group => group.Staying().Select(static replica => replica.Silo).ToArray())
                : [],
        };
    }

    // A debugger can also be attached after the start. On this machine, an open connection proves that the process
    // exists.
    private bool IsOnDevelopersMachine(IPAddress address) =>
        (Debugger.IsAttached || (environment?.IsDevelopment() is true && !settings.IsChosen))
        && (IPAddress.IsLoopback(address) || address.Equals(self.SiloAddress.Endpoint.Address));

    private bool HearsVoters(TableView table) => 2 * HeardIn(table).Count >= table.Voters.Count;

    // A process with an emptied or restored directory answers under a voter's name, but is not that voter.
    private List<VoterBinding> HeardIn(TableView table) =>
        [
            .. from voter in table.Voters.Values
            let peer = IdentityOf(voter.Name)
            where peer is not null && peer.Store == voter.Store && !voter.IsAheadOf(peer.OpenCounter, peer.Process)
            select voter,
        ];

    private PeerIdentity? IdentityOf(string voter)
    {
        if (string.Equals(voter, node.Name, StringComparison.OrdinalIgnoreCase))
        {
            return node.Voter?.Self;
        }

        return node.Links.LinkTo(voter) is { IsHeard: true } link ? link.Peer : null;
    }

    [LoggerMessage(Message = "Silo {Name} ({Silo}) is not evicted for now: {Reason}.")]
    private partial void LogWithheld(LogLevel level, string name, SiloAddress silo, string reason);

    private sealed class Watched
    {
        public SiloContact SiloContact { get; set; }

        public bool IsMissed { get; set; }

        public long? KillRequested { get; set; }

        public long LookedAt { get; set; }

        public long FirstVote { get; set; }

        public long? LastVote { get; set; }

        public EvictionDelayReason? Logged { get; set; }
    }
}
