using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Security;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// This process's links, one to each voter that it has known. Addresses come from the configuration, from the voters
/// themselves, and from the table. Voters also answer each heartbeat with them, so a process knows of a new voter before
/// it next reads the table, when all voters that it has known may be gone. Names are case-insensitive.
/// </summary>
/// <remarks>
/// A link to a name that the table does not have rests, since that voter was replaced. But the table at hand may be old,
/// and the name may be that of today's leader. So the link dials whenever there is a sign of that: a voter of the table
/// does not answer, this process's own voter has no leader, or the name has been heard of lately. A voter that its list
/// no longer names also dials all that it does name, since they may have no other way to learn its address.
/// </remarks>
/// <param name="self">Name of this process's voter, which gets no link; empty in a client.</param>
/// <param name="handshake">Opens each connection.</param>
/// <param name="configured">Addresses from the configuration, by name.</param>
/// <param name="table">The table as this process knows it; null while it has none, or its voter has no leader.</param>
/// <param name="tls">TLS of the connections; null for none.</param>
/// <param name="time">For pauses and limits.</param>
/// <param name="logger">Logs connections and their failures.</param>
internal sealed class VoterDirectory(
    string self,
    Handshake handshake,
    ImmutableSortedDictionary<string, string> configured,
    Func<TableView?> table,
    SslClientAuthenticationOptions? tls,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    // A voter that needs an answer sends far more often than this.
    private static readonly TimeSpan Lately = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<string, long> _heardAt = new(StringComparer.OrdinalIgnoreCase);
    private readonly ConcurrentDictionary<string, Link> _links = new(StringComparer.OrdinalIgnoreCase);
    private readonly ConcurrentDictionary<string, string> _recorded = new(StringComparer.OrdinalIgnoreCase);
    private readonly ConcurrentDictionary<string, string> _announced = new(StringComparer.OrdinalIgnoreCase);
    private readonly Lock _gate = new();
    private bool _isClosed;

    /// <summary>Carries the links.</summary>
    public VoterNetwork Network { get; init; } = VoterNetwork.Tcp;

    /// <inheritdoc cref="ClusteringNodeSettings.Security"/>
    public ClusteringPortSecurity? Security { get; init; }

    /// <summary>All links.</summary>
    public IEnumerable<Link> All => _links.Values;

    /// <summary>Begins to dial the configured voters.</summary>
    public void Start()
    {
        foreach (var name in configured.Keys)
        {
            Ensure(name);
        }
    }

    /// <summary>The link to a voter; null where the voter is not known, or is this process.</summary>
    public Link? LinkTo(string name) => _links.GetValueOrDefault(name);

    /// <summary>Takes the addresses that the table has.</summary>
    public void Learn(IEnumerable<VoterBinding> voters)
    {
        foreach (var voter in voters)
        {
            if (voter.Address.Length > 0)
            {
                _recorded[voter.Name] = voter.Address;
            }

            Ensure(voter.Name);
        }
    }

    /// <summary>What a voter answers to a heartbeat: the addresses of the voters, and of the spares that it reaches.</summary>
    public byte[] EncodeAddresses(TableView known)
    {
        var connected = All.Select(static link => link.Peer).OfType<PeerIdentity>();
        var addresses = known
            .Voters.Values.Select(static voter => new Schema.Voter { Name = voter.Name, Address = voter.Address })
            .Concat(connected.Select(static peer => new Schema.Voter { Name = peer.Silo, Address = peer.Address }))
            .DistinctBy(static voter => voter.Name, StringComparer.OrdinalIgnoreCase);
        return new Schema.Addresses { Voters = { addresses } }.ToByteArray();
    }

    /// <summary>A voter has sent something, or is to get a vote: its link dials for a while, whatever the table says.</summary>
    public void OnHeard(string name) => _heardAt[name] = time.GetTimestamp();

    /// <summary>Takes the address of a voter that has connected, and dials it at once.</summary>
    public void OnConnected(PeerIdentity voter)
    {
        if (voter.Address.Length > 0)
        {
            _announced[voter.Silo] = voter.Address;
        }

        OnHeard(voter.Silo);
        Ensure(voter.Silo);
        LinkTo(voter.Silo)?.DialNow();
    }

    /// <summary>Makes all connections anew, since this process has another identity.</summary>
    public void Reconnect()
    {
        foreach (var link in _links.Values)
        {
            link.Reconnect();
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _isClosed = true;
        }

        foreach (var link in _links.Values)
        {
            await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static bool AreSame(string name, string other) =>
        string.Equals(name, other, StringComparison.OrdinalIgnoreCase);

    private bool IsListed(string name) => configured.Keys.Any(listed => AreSame(listed, name));

    private bool IsNeeded(string name) =>
        (_heardAt.TryGetValue(name, out var heard) && time.GetElapsedTime(heard) < Lately)
        || table() is not { Voters.Count: > 0 } known
        || (IsListed(name) && !IsListed(self) && known.Voters.Values.Any(voter => AreSame(voter.Name, self)))
        || known.Voters.Values.Any(voter =>
            AreSame(voter.Name, name) || (!AreSame(voter.Name, self) && LinkTo(voter.Name) is not { IsHeard: true })
        );

    private void Ensure(string name)
    {
        lock (_gate)
        {
            if (_isClosed || AreSame(name, self) || _links.ContainsKey(name))
            {
                return;
            }

            _links[name] = new Link(name, handshake, Addresses, tls, time, logger)
            {
                Network = Network,
                Security = Security,
                IsNeeded = () => IsNeeded(name),
                OnAddresses = body => Learn(SchemaBytes.Read<Schema.Addresses>(body).Voters.Select(VoterBinding.Of)),
            };
            _links[name].Start();
        }
    }

    // In the order of the attempts: the configuration comes first.
    private List<string> Addresses(string name)
    {
        IReadOnlyDictionary<string, string>[] sources = [configured, _announced, _recorded];
        return [.. sources.Select(source => source.GetValueOrDefault(name)).OfType<string>().Distinct()];
    }
}
