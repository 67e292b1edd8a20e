using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Ends of connections that belong to no host, and their secrets.</summary>
internal static class Ends
{
    public const string First = "5d0c9e71b2a84f36c7e1093fa4d68b25e90c37f1a6b4d82e";
    public const string Second = "c41e87a3f0596d2b18e4a7c93f60b5d2791e8c4a0f3b6d57";

    public static PortHandshake With(string? secret, bool isSilo = false, RaftTlsOptions? options = null)
    {
        options ??= new();
        options.Secret = secret;
        var files = new TlsFiles(options, isSilo, TimeProvider.System, NullLogger<TlsFiles>.Instance);
        var keys = new PortKeys(options, files, clustering: null, isSilo);
        return new(new PortState(keys, TimeProvider.System, NullLogger<PortState>.Instance), TimeProvider.System);
    }

    /// <summary>The secret for clients, from the tool.</summary>
    public static async Task<string> ForClientsAsync(string secret)
    {
        using var output = new StringWriter();
        Assert.Equal(
            0,
            await CommandLine.RunAsync(["secret", "client"], new StringReader(secret), output, TextWriter.Null)
        );
        return $"{output}".Trim();
    }
}
