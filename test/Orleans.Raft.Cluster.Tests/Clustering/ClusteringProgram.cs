using ClusteringSilo;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>The command line and the answers of the program ClusteringSilo, for the silos of a rig.</summary>
internal static class ClusteringProgram
{
    /// <summary>A silo's name, ports and folder, and the addresses of the voters, which are the rig's by default.</summary>
    public static SiloArguments ArgumentsOf(this SiloRig rig, string name, IEnumerable<string>? voters = null) =>
        new(
            name,
            rig[name].SiloPort,
            rig[name].GatewayPort,
            rig[name].DataDirectory,
            (voters ?? rig.Voters.Select(voter => rig[voter].Name)).ToDictionary(
                static voter => voter,
                voter => rig[voter].VoterAddress
            )
        );

    public static Child LaunchClustering(this RigSilo silo, string arguments, string folder = "") =>
        silo.Launch(Programs.Command(SiloPrograms.Clustering, arguments, folder: folder));

    public static Task<string> WaitUntilActiveAsync(this Child silo) =>
        silo.WaitForAsync(static line => line.StartsWith("active ", StringComparison.Ordinal));

    /// <summary>Calls a grain from a silo, and says on which one it lives. Events among the answers are skipped.</summary>
    public static async Task<string> CallAsync(this Child silo, string key)
    {
        const string Start = "answer ";
        return await silo.TrySendAsync($"call {key}")
            ? (await silo.WaitForAsync(static line => line.StartsWith(Start, StringComparison.Ordinal)))[Start.Length..]
            : throw new IOException($"{silo.Name} has ended. Output:\n{silo.Output}");
    }

    /// <summary>The last event that a silo has reported with such a start; null if there is none.</summary>
    public static string? LastEvent(this Child silo, string start) =>
        Array
            .FindLast(silo.Lines, line => line.StartsWith(Child.AnswerMark + start, StringComparison.Ordinal))
            ?[Child.AnswerMark.Length..];
}
