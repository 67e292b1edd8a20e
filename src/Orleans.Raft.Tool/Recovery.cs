using System.CommandLine;
using System.CommandLine.Parsing;
using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft recover</c>: shows what the survivors' directories hold, asks for the phrase, and starts a new
/// cluster from them.
/// </summary>
internal static class Recovery
{
    public const string Help = """
        orleans-raft recover --service SERVICE_ID --from-survivor DIR --silo NAME [--from-survivor DIR --silo NAME ...]

        Starts a new cluster from the data directories of the silos that are left, when a majority of the replicas of
        $meta/0 is lost for good. Each group continues from its best replica. Acknowledged writes that this replica had
        not received are lost.

          --service SERVICE_ID    ClusterOptions.ServiceId of the cluster
          --from-survivor DIR     a silo's data directory, for instance raft-data/s3
          --silo NAME             SiloOptions.SiloName of that silo
          --allow-missing-groups  accepts a single silo that has no replica of some groups

        It shows what the directories hold and asks for a phrase; with anything else it recovers nothing. If you can get
        a majority of the original directories back, do that instead. Otherwise:

          1. Stop all silos, and make a copy of each surviving directory.
          2. Run this command with all surviving directories, and type the phrase.
          3. With UseRaftClustering, empty the folder 'clustering' in each surviving directory.
          4. Move the data directories of all other silos aside, and start all silos.

        It exits with 0 when the new cluster was made, 1 when not, 64 when the command line is wrong.
        """;

    private const string Directory = "--from-survivor";
    private const string Service = "--service";
    private const string Silo = "--silo";
    private const string AllowMissing = "--allow-missing-groups";

    /// <summary>The command <c>recover</c>.</summary>
    public static Command Create(Terminal terminal)
    {
        // Lenient, so that FindMistake can explain how the options belong together.
        var options = Array.ConvertAll([Directory, Service, Silo], name => new Option<string[]>(name)
        {
            Arity = ArgumentArity.ZeroOrMore,
        });
        var allowMissing = new Option<bool>(AllowMissing) { Arity = ArgumentArity.Zero };
        var command = new Command(
            "recover",
            "Starts a new cluster from the stopped silos that are left, when a majority is lost."
        )
        {
            allowMissing,
            CommandLine.HelpOption(Help, terminal),
        };
        Array.ForEach(options, command.Options.Add);
        command.TreatUnmatchedTokensAsErrors = false;
        command.SetAction(
            (parsed, _) =>
                Task.Run(
                    () =>
                    {
                        var results = options.Select(parsed.GetResult).OfType<OptionResult>().ToArray();
                        var given = results
                            .SelectMany(result => result.Tokens.Select(token => (result.Option.Name, token.Value)))
                            .ToLookup(value => value.Name, value => value.Value);
                        return FindMistake(parsed.UnmatchedTokens, results, given) is { } mistake
                            ? Task.FromResult(CommandLine.Misused(terminal.Errors, "recover", mistake))
                            : RunAsync(given, parsed.GetValue(allowMissing), terminal);
                    },
                    CancellationToken.None
                )
        );
        return command;
    }

    private static async Task<int> RunAsync(ILookup<string, string> given, bool allowsMissing, Terminal terminal)
    {
        var (input, output, errors) = terminal;
        if (given[Directory].FirstOrDefault(static directory => !System.IO.Directory.Exists(directory)) is { } missing)
        {
            await errors.WriteLineAsync(
                $"{missing}: no such directory. {Directory} is the data directory of one silo, for instance "
                    + "raft-data/s3."
            );
            return ExitCode.Failed;
        }

        var survivors = given[Directory]
            .Zip(given[Silo], (directory, silo) => new LogStoreSettings(directory, given[Service].Single(), silo))
            .ToArray();
        return await RunAsync(survivors, survivors.Length == 1 && !allowsMissing, input, output, errors);
    }

    /// <summary>Recovers from one directory that exists.</summary>
    /// <returns>The exit code.</returns>
    public static Task<int> RunAsync(
        LogStoreSettings settings,
        TextReader input,
        TextWriter output,
        TextWriter errors
    ) => RunAsync([settings], isSole: true, input, output, errors);

    // A sole survivor must have all groups, and becomes the only member of each.
    private static async Task<int> RunAsync(
        LogStoreSettings[] survivors,
        bool isSole,
        TextReader input,
        TextWriter output,
        TextWriter errors
    )
    {
        if (
            survivors.Select(static silo => WhyNoSiloDirectory(silo.Directory)).OfType<string>().FirstOrDefault() is
            { } reason
        )
        {
            await errors.WriteLineAsync(reason);
            return ExitCode.Failed;
        }

        var (engine, none) = (new StorageEngine(new RaftEngineOptions()), CancellationToken.None);
        try
        {
            await output.WriteLineAsync(
                isSole
                    ? await RaftRecovery.DescribeAsync(engine, engine, survivors[0], none)
                    : await RaftRecovery.DescribeSurvivorsAsync(engine, engine, survivors, none)
            );
            var typed = (await input.ReadLineAsync() ?? "").Trim();
            await output.WriteLineAsync(
                isSole
                    ? await RaftRecovery.FromSurvivorAsync(engine, engine, survivors[0], typed, none)
                    : await RaftRecovery.FromSurvivorsAsync(engine, engine, survivors, typed, none)
            );
            return ExitCode.Done;
        }
        catch (Exception exception) when (exception is RaftException or IOException or UnauthorizedAccessException)
        {
            await errors.WriteLineAsync(exception.Message);
            return ExitCode.Failed;
        }
    }

    // Checked first: opening a directory without a store would create one, under the silo name that was typed.
    private static string? WhyNoSiloDirectory(string directory) =>
        !File.Exists(Path.Combine(directory, "identity"))
            ? $"{directory}: not a data directory of Orleans.Raft: it has no file 'identity'. Name that of "
                + "one silo, for instance raft-data/s3. Nothing was changed."
        : IsVoterFolder(directory)
            ? $"{directory} holds the membership table, which does not need to be recovered. Name the silo's data "
                + "directory, which is its parent. Nothing was changed."
        : null;

    // A silo's own directory may be named "clustering" too; unlike a voter's, it has more than one group.
    private static bool IsVoterFolder(string directory) =>
        new DirectoryInfo(Path.TrimEndingDirectorySeparator(directory)).Name == Inspection.VoterFolder
        && EngineInspector.Inspect(directory).Groups.Count <= 1;

    private static string? FindMistake(
        IReadOnlyList<string> unmatched,
        OptionResult[] results,
        ILookup<string, string> given
    )
    {
        if (unmatched is [var unknown, ..])
        {
            return $"there is no option '{unknown}'.";
        }

        if (
            Array.Find(results, result =>
                result.IdentifierTokenCount > result.Tokens.Count(token => token.Value != "")
            ) is
            { } bare
        )
        {
            return $"{bare.Option.Name} has no value.";
        }

        var (directories, silos) = (given[Directory].Count(), given[Silo].Count());
        var most = Math.Max(directories, silos);
        string[] missing = [.. new[] { Directory, Service, Silo }.Where(option => !given.Contains(option))];
        return given[Service].Count() > 1 ? $"{Service} is given twice."
            : directories != silos && most > 1
                ? $"{(silos > directories ? Silo : Directory)} is given {(most > 2 ? $"{most} times" : "twice")}. Each {Directory} needs one {Silo}."
            : missing is [] ? null
            : $"{string.Join(" and ", missing)} must be given.";
    }
}
