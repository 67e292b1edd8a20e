using System.Diagnostics;
using Orleans.Raft.Tool;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>Runs the scripts of <c>compose.yaml</c> that write and read the secrets, with a folder as their volume.</summary>
internal static class ComposeSecrets
{
    public const string TokenFileVariable = "ORLEANS_RAFT_TOKEN_FILE";

    public static string Map(string text, string volume) => text.Replace("/secrets", volume, StringComparison.Ordinal);

    /// <summary>The variables that a silo gets from the volume, after the service <c>secrets</c> has run.</summary>
    public static async Task<Dictionary<string, string>> StartAsync(string volume, string givenSecret = "")
    {
        Requires.Command("sh", "dash");
        await Child.RunAsync(EntrypointOf("secrets"));
        var variables = await Child.RunAsync(EntrypointOf("s1", "env"));
        return variables
            .Split('\n')
            .Where(static line => line.StartsWith("Orleans__", StringComparison.Ordinal))
            .Select(static line => line.Split('=', 2))
            .ToDictionary(static pair => pair[0], static pair => pair[1]);

        ProcessStartInfo EntrypointOf(string service, params string[] command)
        {
            var words = Array.ConvertAll(
                DeployFiles.ReadYaml("compose.yaml")[0]["services"]![service].Items("entrypoint"),
                word => Map($"{word}", volume).Replace("$$", "$", StringComparison.Ordinal)
            );
            return new(words[0], [.. words[1..], .. command]) { Environment = { ["CLUSTERING_SECRET"] = givenSecret } };
        }
    }
}
