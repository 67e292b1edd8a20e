using System.Net.Security;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Refuses settings that cannot work, before anything starts.</summary>
internal sealed class RaftClusteringOptionsValidator(RaftClusteringOptions options, string? siloName, bool isSilo)
    : IConfigurationValidator
{
    private bool IsVoter => siloName is not null && ClusteringNodeSettings.OwnKey(options, siloName) is not null;

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        ValidateVoters();
        ValidateTimes();
        Require(
            options.BindAddress is null || VoterAddress.TryParseBind(options.BindAddress, 1, out _),
            nameof(options.BindAddress),
            $"'{options.BindAddress}'",
            "an IP address, with a port if it differs from the one in Voters"
        );
        ValidateTlsHalves();
        if (isSilo)
        {
            ValidateSilo();
        }
    }

    private void ValidateVoters()
    {
        Require(
            options.Voters.Count is >= 1 and <= 9,
            nameof(options.Voters),
            $"{options.Voters.Count} voters",
            "one to nine, the same on every silo; further silos and clients join through them"
        );

        // A client's list may be incomplete.
        Require(
            options.VoterCount is null or 1 or 3 or 5 && !(isSilo && options.VoterCount > options.Voters.Count),
            nameof(options.VoterCount),
            $"{options.VoterCount} with {options.Voters.Count} silos in Voters",
            "1, 3 or 5, and no more than Voters names"
        );
        foreach (var (name, address) in options.Voters)
        {
            Require(
                name.Length is > 0 and <= 100,
                nameof(options.Voters),
                $"a voter named '{name}'",
                "a name of 1 to 100 characters"
            );
            Require(
                VoterAddress.TryParse(address, out _, out _),
                nameof(options.Voters),
                $"{name} → '{address}'",
                "host:port without a scheme, path or blanks, such as 10.0.0.1:11311"
            );
        }

        Require(
            options.Voters.Keys.Distinct(StringComparer.OrdinalIgnoreCase).Count() == options.Voters.Count,
            nameof(options.Voters),
            $"names that differ in letter case only: {string.Join(", ", options.Voters.Keys)}",
            "each voter once"
        );
        Require(
            options.Voters.Values.Distinct(StringComparer.OrdinalIgnoreCase).Count() == options.Voters.Count,
            nameof(options.Voters),
            "one address for two voters",
            "an address of its own for each"
        );
    }

    private void ValidateTimes()
    {
        Require(
            options.HeartbeatInterval >= TimeSpan.FromMilliseconds(10),
            nameof(options.HeartbeatInterval),
            options.HeartbeatInterval,
            "10 ms or more"
        );
        Require(
            options.ElectionTimeout >= 5 * options.HeartbeatInterval
                && options.ElectionTimeout <= TimeSpan.FromMinutes(1),
            nameof(options.ElectionTimeout),
            options.ElectionTimeout,
            $"five times HeartbeatInterval ({options.HeartbeatInterval}) to one minute"
        );
        Require(
            options.OperationTimeout >= options.ElectionTimeout && options.OperationTimeout <= TimeSpan.FromHours(1),
            nameof(options.OperationTimeout),
            options.OperationTimeout,
            $"ElectionTimeout ({options.ElectionTimeout}) to one hour"
        );

        // A joining silo waits for the eviction of a lost one, and Orleans ends its start after five minutes.
        Require(
            options.EvictAfter is null or { TotalSeconds: >= 3 and <= 180 },
            nameof(options.EvictAfter),
            $"{options.EvictAfter}",
            "three seconds to three minutes"
        );
    }

    private void ValidateTlsHalves() =>
        Require(
            options.ClientTls is null ? options.ServerTls is null : options.ServerTls is not null || !IsVoter,
            options.ServerTls is null ? nameof(options.ServerTls) : nameof(options.ClientTls),
            "not set, although its other half is",
            "both or neither on a voter, which is server and client of the others; other silos and clients have TLS "
                + "by ClientTls"
        );

    private void ValidateSilo()
    {
        Require(
            !string.IsNullOrWhiteSpace(siloName),
            nameof(options.SiloName),
            "not set",
            "a stable name, the same after each restart (or SiloOptions.SiloName, configuration key Orleans:Name)"
        );
        if (IsVoter && options.ServerTls is { } tls)
        {
            var fault = FindFault(tls);
            Require(
                fault is null,
                nameof(options.ServerTls),
                $"options with which no connection can be accepted ({fault})",
                "a certificate with its private key, not disposed, in one of ServerCertificate, "
                    + "ServerCertificateContext and ServerCertificateSelectionCallback"
            );
        }
    }

    // Lets .NET check the options, since it may also find the private key in a certificate store. SslStream checks them
    // before it reads, so an IOException from the empty stream means that they are valid.
    private static string? FindFault(SslServerAuthenticationOptions tls)
    {
        try
        {
            using var nobody = new SslStream(new MemoryStream());
            nobody.AuthenticateAsServer(tls);
            return null;
        }
        catch (Exception failure)
        {
            return failure is IOException ? null : failure.Message;
        }
    }

    private static void Require(bool condition, string option, object found, string allowed)
    {
        if (!condition)
        {
            throw new OrleansConfigurationException(
                $"RaftClusteringOptions.{option}: found {found}; expected {allowed}."
            );
        }
    }
}
