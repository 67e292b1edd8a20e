using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft;

/// <summary>
/// Lets a running cluster turn protection on, and never off by accident (docs/safety/history.md#closing-ports).
/// <para>
/// While silos get a secret or certificates one by one, those that have them must still talk to the others. So each
/// process keeps a <see cref="PortPolicy"/>, the least that it accepts. A process that knows nothing accepts only the best
/// that it has, which is why a new cluster is closed from its start. The ports open on evidence that the cluster is older
/// than its protection: a data directory from that time, or a silo that speaks only plainly.
/// </para>
/// <para>
/// Silos exchange their policies in each secured handshake and keep the stricter one, also in the file <c>ports</c> of
/// their data directories. The catalog could not hold it, because the ports decide whether the catalog can be reached.
/// When the policy rises, the connections that are too weak for it are closed.
/// </para>
/// </summary>
internal sealed partial class PortState(PortKeys keys, TimeProvider time, ILogger<PortState> logger)
{
    /// <summary>The file in a data directory, and in a voter's folder.</summary>
    public const string FileName = "ports";

    // The file keeps its length, so that it is replaced by one write of a sector, also on a full disk.
    private const int FileLength = 63;
    private const int MaxWeakClients = 256;

    private readonly Lock _gate = new();
    private readonly Lock _saving = new();
    private readonly Dictionary<string, PortPolicy?> _saved = [];
    private readonly HashSet<WeakConnection> _weak = [];
    private readonly Dictionary<string, DateTimeOffset> _weakClients = [];
    private PortPolicy _policy = Limit(keys.Best is Protection.Plain ? PortPolicy.Open : default, keys);
    private volatile bool _hasOlderData;

    /// <summary>Raised when the policy has become stricter.</summary>
    public event Action? Raised;

    public PortKeys Keys => keys;

    public PortPolicy Policy
    {
        get
        {
            lock (_gate)
            {
                return _policy;
            }
        }
    }

    /// <summary>Whether the silo has data from before its ports had a policy, so that its cluster may have no protection.</summary>
    public bool HasOlderData => _hasOlderData;

    /// <summary>Whether this process has dialed a silo that has less protection than itself, and is still connected.</summary>
    public bool DialsWeakly
    {
        get
        {
            lock (_gate)
            {
                return _weak.Any(static one => one.From is null);
            }
        }
    }

    /// <summary>Whether a silo or client may connect with this protection.</summary>
    public bool Allows(bool isSilo, Protection protection)
    {
        var least = isSilo ? Policy.Silos : Policy.Clients;
        return protection >= (least is Protection.Unknown ? keys.Best : least);
    }

    /// <summary>Whether a silo or client may use the clustering port without knowing the secret.</summary>
    public bool AllowsWithoutSecret(bool isSilo, Protection protection) =>
        Policy.Secret switch
        {
            SecretUse.Optional => true,
            SecretUse.Silos => !isSilo,

            // Such a client may use the open gateway in any case.
            SecretUse.Unknown => !isSilo && protection is Protection.Plain,
            SecretUse.All => false,
        };

    /// <summary>Reads the policy in a directory whose store has just been opened, and keeps it there from now on.</summary>
    /// <param name="directory">The directory. One that does not exist, as with stores in memory, is left alone.</param>
    /// <param name="hasCluster">Whether the store belongs to a cluster. Call this before it joins one.</param>
    /// <returns>Why the silo must not start; null if it may.</returns>
    public string? Attach(string directory, bool hasCluster)
    {
        if (!Directory.Exists(directory))
        {
            return null;
        }

        var path = Path.Combine(directory, FileName);
        PortPolicy? stored = hasCluster && File.Exists(path) ? PortPolicy.Parse(File.ReadAllText(path)) : null;
        if (
            stored is { Silos: > Protection.Plain }
            && keys is { Best: Protection.Plain, TrustsNetwork: false, IsOrleansTlsCoded: false }
        )
        {
            return $"The ports of the cluster in {directory} are closed to strangers, and this silo has neither a secret "
                + "nor certificates. Set its Secret again, or its certificates, as the other silos have them. To open the "
                + $"ports for good, stop all silos and set {TlsFiles.Section}:TrustNetwork to true.";
        }

        // A start that has reached no voter leaves a file that does not say yet whether the cluster has a secret.
        var isOlder = hasCluster && stored is null;
        _hasOlderData |= isOlder || stored is { Silos: not Protection.Unknown, Secret: SecretUse.Unknown };
        lock (_saving)
        {
            _saved[path] = stored;
        }

        // Without certificates, such a cluster was plain. With them, it may have had them all along.
        Adopt(stored ?? (isOlder && keys.Best is Protection.Secret ? PortPolicy.Open : default));
        return null;
    }

    /// <summary>Takes what is stricter in another policy, or what this process has not known.</summary>
    public void Adopt(PortPolicy other)
    {
        PortPolicy before;
        PortPolicy after;
        WeakConnection[] weak;
        lock (_gate)
        {
            before = _policy;
            after = Limit(before.Merge(other), keys);
            _policy = after;
            weak = [.. _weak];
        }

        Save();
        if (after != before)
        {
            LogPolicy(after.Silos, after.Clients);
            Array.ForEach(Array.FindAll(weak, one => !Allows(one)), static one => one.Close());
            Raised?.Invoke();
        }
    }

    /// <summary>Writes the policy where it is not stored yet. False if that has failed, which is logged.</summary>
    public bool Save()
    {
        lock (_saving)
        {
            // Ports that the application's own TLS has closed must not open when these options take its place.
            var policy = keys.IsAllCoded ? new(Protection.Certificates, Protection.Certificates) : Policy;

            // A missing file is the evidence of older data, and stays missing until more is known.
            if (_hasOlderData && policy.Silos is Protection.Unknown)
            {
                return true;
            }

            foreach (var path in _saved.Keys.Where(path => _saved[path] != policy).ToArray())
            {
                try
                {
                    using var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.Write);
                    file.Write(Encoding.ASCII.GetBytes($"{policy, -FileLength}\n"));
                    file.Flush(flushToDisk: true);
                    _saved[path] = policy;
                }
                catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
                {
                    LogNotSaved(path, failure.Message);
                    return false;
                }
            }

            return true;
        }
    }

    /// <summary>Closes a connection once the policy is too strict for it. Dispose the result when it has ended.</summary>
    public IDisposable? Watch(WeakConnection connection)
    {
        if (connection.Protection >= keys.Best && !connection.LacksSecret)
        {
            return null;
        }

        Count(connection, isOpen: true);

        // The policy may have risen during the handshake.
        if (!Allows(connection))
        {
            connection.Close();
        }

        return new Watched(this, connection);
    }

    /// <summary>The addresses of the clients that have had less protection since the start, and when they last had.</summary>
    public KeyValuePair<string, DateTimeOffset>[] FindWeakClients()
    {
        lock (_gate)
        {
            var open = _weak.Select(static one => one.ClientAddress).ToHashSet();
            var now = time.GetUtcNow();
            return [.. _weakClients.Select(one => open.Contains(one.Key) ? KeyValuePair.Create(one.Key, now) : one)];
        }
    }

    // A silo from which certificates were removed can't require them, and still keeps strangers out with the secret.
    private static PortPolicy Limit(PortPolicy policy, PortKeys keys)
    {
        var secret = policy.Secret > SecretUse.All ? SecretUse.All : policy.Secret;
        return new(
            policy.Silos > keys.Best ? keys.Best : policy.Silos,
            policy.Clients > keys.Best ? keys.Best : policy.Clients,
            keys.HasSecret ? secret : SecretUse.Optional
        );
    }

    private bool Allows(WeakConnection connection) =>
        Allows(connection.IsSilo, connection.Protection)
        && (!connection.LacksSecret || AllowsWithoutSecret(connection.IsSilo, connection.Protection));

    private void Count(WeakConnection connection, bool isOpen)
    {
        lock (_gate)
        {
            if (isOpen)
            {
                _weak.Add(connection);
            }
            else
            {
                _weak.Remove(connection);
            }
            if (connection.ClientAddress is { } address)
            {
                _weakClients[address] = time.GetUtcNow();
            }

            if (_weakClients.Count > MaxWeakClients)
            {
                _weakClients.Remove(_weakClients.MinBy(static one => one.Value).Key);
            }
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.PortPolicy,
        Level = LogLevel.Information,
        Message = "The least protection that this cluster accepts is now {Silos} for silos, and {Clients} for clients."
    )]
    private partial void LogPolicy(Protection silos, Protection clients);

    [LoggerMessage(
        EventId = (int)RaftEvent.PortPolicyNotSaved,
        Level = LogLevel.Warning,
        Message = "{File} can't be written, so after a restart the ports are as open as before, until another silo "
            + "connects: {Reason}"
    )]
    private partial void LogNotSaved(string file, string reason);

    private sealed class Watched(PortState state, WeakConnection connection) : IDisposable
    {
        public void Dispose() => state.Count(connection, isOpen: false);
    }
}

/// <summary>An open connection that a stricter <see cref="PortPolicy"/> may have to end.</summary>
/// <param name="IsSilo">Whether the other end has a silo's rights.</param>
/// <param name="Protection">What secures it.</param>
/// <param name="From">Where it comes from; null if this process has dialed.</param>
/// <param name="Close">Ends it.</param>
internal sealed record WeakConnection(bool IsSilo, Protection Protection, EndPoint? From, Action Close)
{
    /// <summary>Whether it leads to the clustering port, and only one end has a secret.</summary>
    public bool LacksSecret { get; init; }

    /// <summary>The address of a client, without its port; null for a silo.</summary>
    public string? ClientAddress =>
        IsSilo || From is not IPEndPoint { Address: var address }
            ? null
            : $"{(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address)}";
}
