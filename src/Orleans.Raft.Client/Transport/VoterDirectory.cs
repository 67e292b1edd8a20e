using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Security;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// This process's links, one to each voter, which dial for as long as the process runs. Addresses come from the
/// configuration, from the voters themselves, and from the table. Names are case-insensitive.
/// </summary>
/// <param name="self">Name of this process's voter, which gets no link; empty in a client.</param>
/// <param name="handshake">Opens each connection.</param>
/// <param name="configured">Addresses from the configuration, by name.</param>
/// <param name="tls">TLS of the connections; null for none.</param>
/// <param name="time">For pauses and limits.</param>
/// <param name="logger">Logs connections and their failures.</param>
internal sealed class VoterDirectory(
    string self,
    Handshake handshake,
    ImmutableSortedDictionary<string, string> configured,
    SslClientAuthenticationOptions? tls,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, Link> _links = new(StringComparer.OrdinalIgnoreCase);
    private readonly ConcurrentDictionary<string, string> _recorded = new(StringComparer.OrdinalIgnoreCase);
    private readonly ConcurrentDictionary<string, string> _announced = new(StringComparer.OrdinalIgnoreCase);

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

    /// <summary>
    /// Dials each configured voter once. Describes a voter with another protocol; null if there is none.
    /// </summary>
    public async Task<string?> FindOtherProtocolAsync()
    {
        var probes = configured
            .Remove(self)
            .Keys.Select(async name =>
            {
                await using var link = new Link(name, handshake, Addresses, tls, time, NullLogger.Instance);
                return await link.ProbeProtocolAsync().ConfigureAwait(false) is { } other
                    ? $"Voter {name}: {other}"
                    : null;
            });
        return (await Task.WhenAll(probes).ConfigureAwait(false)).OfType<string>().FirstOrDefault();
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

    /// <summary>Takes the address of a voter that has connected, and dials it at once.</summary>
    public void OnConnected(PeerIdentity voter)
    {
        if (voter.Address.Length > 0)
        {
            _announced[voter.Silo] = voter.Address;
        }

        Ensure(voter.Silo);
        LinkTo(voter.Silo)?.DialNow();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var link in _links.Values)
        {
            await link.DisposeAsync().ConfigureAwait(false);
        }
    }

    private void Ensure(string name)
    {
        if (string.Equals(name, self, StringComparison.OrdinalIgnoreCase) || _links.ContainsKey(name))
        {
            return;
        }

        var link = new Link(name, handshake, Addresses, tls, time, logger);
        if (_links.TryAdd(name, link))
        {
            link.Start();
        }
    }

    // In the order of the attempts: the configuration comes first.
    private List<string> Addresses(string name)
    {
        IReadOnlyDictionary<string, string>[] sources = [configured, _announced, _recorded];
        return [.. sources.Select(source => source.GetValueOrDefault(name)).OfType<string>().Distinct()];
    }
}
