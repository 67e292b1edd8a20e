using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft recover</c>: shows what a survivor's directory holds, asks for the phrase, and starts a new cluster
/// from it.
/// </summary>
internal static class Recovery
{
    public const string Help = """
        orleans-raft recover --from-survivor DIR --service SERVICE_ID --silo NAME

        Starts a new cluster from the data directory of one silo, when the directories of a majority are lost for good.
        Acknowledged writes that this silo had not received are lost.

          --from-survivor DIR     the silo's data directory, for instance raft-data/s3
          --service SERVICE_ID    ClusterOptions.ServiceId of the cluster
          --silo NAME             SiloOptions.SiloName of the silo

        All silos must be stopped. It shows what the directory holds and asks for a phrase; with anything else it
        recovers nothing. Before and after it there are other steps: read "When a majority is lost" in
        docs/operations.md first.

        It exits with 0 when the new cluster was made, 1 when not, 64 when the command line is wrong.
        """;

    private const string Directory = "--from-survivor";
    private const string Service = "--service";
    private const string Silo = "--silo";

    /// <summary>Runs <c>orleans-raft recover</c> with the arguments that follow it.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(
        IReadOnlyList<string> arguments,
        TextReader input,
        TextWriter output,
        TextWriter errors
    )
    {
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        if (FindMistake(arguments, values) is { } mistake)
        {
            return CommandLine.Misused(errors, "recover", mistake);
        }

        var directory = values[Directory];
        if (!System.IO.Directory.Exists(directory))
        {
            await errors.WriteLineAsync(
                $"{directory}: no such directory. {Directory} is the data directory of one silo, for instance "
                    + "raft-data/s3."
            );
            return ExitCode.Failed;
        }

        return await RunAsync(new LogStoreSettings(directory, values[Service], values[Silo]), input, output, errors);
    }

    /// <summary>Recovers from a directory that exists.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(
        LogStoreSettings settings,
        TextReader input,
        TextWriter output,
        TextWriter errors
    )
    {
        // Checked first: opening a directory without a store would create one, under the silo name that was typed.
        if (!File.Exists(Path.Combine(settings.Directory, "identity")))
        {
            await errors.WriteLineAsync(
                $"{settings.Directory}: not a data directory of Orleans.Raft: it has no file 'identity'. Name that of "
                    + "one silo, for instance raft-data/s3. Nothing was changed."
            );
            return ExitCode.Failed;
        }

        if (IsVoterFolder(settings.Directory))
        {
            await errors.WriteLineAsync(
                $"{settings.Directory} holds the membership table, which is not recovered but begun anew. Name the "
                    + "silo's data directory, one above it. Nothing was changed."
            );
            return ExitCode.Failed;
        }

        var engine = new StorageEngine(new RaftEngineOptions());
        try
        {
            await output.WriteLineAsync(
                await RaftRecovery.DescribeAsync(engine, engine, settings, CancellationToken.None)
            );
            var typed = await input.ReadLineAsync() ?? "";
            await output.WriteLineAsync(
                await RaftRecovery.FromSurvivorAsync(engine, engine, settings, typed.Trim(), CancellationToken.None)
            );
            return ExitCode.Done;
        }
        catch (Exception exception) when (exception is RaftException or IOException or UnauthorizedAccessException)
        {
            await errors.WriteLineAsync(exception.Message);
            return ExitCode.Failed;
        }
    }

    // A silo's own directory may be named "clustering" too; unlike a voter's, it has more than one group.
    private static bool IsVoterFolder(string directory) =>
        new DirectoryInfo(Path.TrimEndingDirectorySeparator(directory)).Name == Inspection.VoterFolder
        && EngineInspector.Inspect(directory).Groups.Count <= 1;

    private static string? FindMistake(IReadOnlyList<string> arguments, Dictionary<string, string> values)
    {
        for (var i = 0; i < arguments.Count; i += 2)
        {
            var option = arguments[i];
            if (option is not (Directory or Service or Silo))
            {
                return $"there is no option '{option}'.";
            }

            if (i + 1 == arguments.Count || arguments[i + 1] is "" or Directory or Service or Silo)
            {
                return $"{option} has no value.";
            }

            if (!values.TryAdd(option, arguments[i + 1]))
            {
                return $"{option} is given twice.";
            }
        }

        string[] missing = [.. new[] { Directory, Service, Silo }.Where(option => !values.ContainsKey(option))];
        return missing is [] ? null : $"{string.Join(" and ", missing)} must be given.";
    }
}
