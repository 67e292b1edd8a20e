using System.CommandLine;
using System.CommandLine.Parsing;
using Orleans.Configuration;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft recover</c>: shows what the survivors' directories hold, asks for the phrase, and starts a new
/// cluster from them.
/// </summary>
internal static class Recovery
{
    public const string Help = """
        orleans-raft recover --from-survivor DIR [--from-survivor DIR ...]

        Starts a new cluster from the data directories of the silos that are left, when a majority of the replicas of
        $meta/0 is lost for good. Each group continues from its best replica. Acknowledged writes that this replica had
        not received are lost. The silos' copies of the membership table are discarded.

          --from-survivor DIR     a silo's data directory, for instance raft-data/s3
          --allow-missing-groups  accepts a single silo that has no replica of some groups
          --even-if-running       recovers although a majority of the voters answers, as in a rehearsal on a copy
          --service SERVICE_ID    fails unless the directories belong to this ClusterOptions.ServiceId
          --silo NAME             fails unless the directory belongs to this silo; one for each directory, or none

        It shows what the directories hold and asks for a phrase; with anything else it recovers nothing. If you can get
        a majority of the original directories back, do that instead. Otherwise:

          1. Check on their machines that the missing silos are really gone. Then stop the others, and make
             a copy of each surviving directory.
          2. Run this command with all surviving directories, and type the phrase.
          3. Start all silos, the others with empty data directories.

        It exits with 0 when the new cluster was made, 1 when not, 64 when the command line is wrong.
        """;

    private const string NextSteps =
        "That includes silos that have been started with empty directories since the loss: empty those again. "
        + "With UseRaftClustering, that start creates a new membership table and needs every silo in Voters, so take those "
        + "out that you cannot start, and lower VoterCount to match. Then 'orleans-raft status' says what is left to do.";

    private const string Directory = "--from-survivor";
    private const string Service = "--service";
    private const string Silo = "--silo";
    private const string EvenIfRunning = "--even-if-running";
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
        var evenIfRunning = new Option<bool>(EvenIfRunning) { Arity = ArgumentArity.Zero };
        var command = new Command(
            "recover",
            "Starts a new cluster from the stopped silos that are left, when a majority is lost."
        )
        {
            allowMissing,
            evenIfRunning,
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
                            ? Task.FromResult(CommandLine.Misused(terminal, "recover", mistake))
                            : RunAsync(given, parsed.GetValue(allowMissing), !parsed.GetValue(evenIfRunning), terminal);
                    },
                    CancellationToken.None
                )
        );
        return command;
    }

    private static async Task<int> RunAsync(
        ILookup<string, string> given,
        bool allowsMissing,
        bool asksVoters,
        Terminal terminal
    )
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
            .Select(
                (directory, place) =>
                    new Survivor(directory, given[Service].SingleOrDefault(), given[Silo].ElementAtOrDefault(place))
            )
            .ToArray();
        return await RunAsync(survivors, survivors.Length == 1 && !allowsMissing, asksVoters, input, output, errors);
    }

    // A sole survivor must have all groups, and becomes the only member of each.
    private static async Task<int> RunAsync(
        Survivor[] named,
        bool isSole,
        bool asksVoters,
        TextReader input,
        TextWriter output,
        TextWriter errors
    )
    {
        if (
            named.Select(static silo => WhyNoSiloDirectory(silo.Directory)).OfType<string>().FirstOrDefault() is
            { } reason
        )
        {
            await errors.WriteLineAsync(reason);
            return ExitCode.Failed;
        }

        var engine = new StorageEngine(new RaftEngineOptions());
        var none = CancellationToken.None;
        try
        {
            var survivors = Array.ConvertAll(named, Identify);
            var description = isSole
                ? await StoreRecovery.DescribeAsync(engine, engine, survivors[0], none)
                : await StoreRecovery.DescribeSurvivorsAsync(engine, engine, survivors, none);
            if (asksVoters)
            {
                foreach (var survivor in survivors)
                {
                    await output.WriteLineAsync(await AskVotersAsync(engine, survivor.Directory));
                }
            }

            await output.WriteLineAsync(description);
            var typed = (await input.ReadLineAsync() ?? "").Trim();
            var done = isSole
                ? await StoreRecovery.FromSurvivorAsync(engine, engine, survivors[0], typed, none)
                : await StoreRecovery.FromSurvivorsAsync(engine, engine, survivors, typed, none);
            Array.ForEach(survivors, static silo => ResetMembership(silo.Directory));

            // The second line asks for what has just been done.
            await output.WriteLineAsync(done.Split(Environment.NewLine)[0]);
            await output.WriteLineAsync(NextSteps);
            return ExitCode.Done;
        }
        catch (Exception exception)
            when (exception is RaftException or CommandException or IOException or UnauthorizedAccessException)
        {
            await errors.WriteLineAsync(exception.Message);
            return ExitCode.Failed;
        }
    }

    // Says what the voters of a directory have answered, and throws if most of them run.
    private static async Task<string> AskVotersAsync(StorageEngine engine, string directory)
    {
        const string Check = "Check on their machines that all other silos have stopped or are gone.";
        var folder = Path.Combine(directory, Inspection.VoterFolder);
        (string Name, string Address)[] voters;
        try
        {
            voters = File.Exists(Path.Combine(folder, IdentityFile.Name))
                ? await FormerClusterProbe.ReadAsync(engine, engine, Identify(new(folder, null, null)))
                : [];
        }
        catch (Exception exception)
        {
            // The recovery discards this folder, so no damage in it may prevent the recovery.
            return $"No voter was asked, because {folder} can't be read: {exception.Message} {Check}";
        }

        var answers = await Task.WhenAll(voters.Select(static one => FormerClusterProbe.AnswersAsync(one.Address)));
        var running = voters
            .Where((_, place) => answers[place])
            .Select(static one => $"{one.Name} at {one.Address}")
            .ToArray();
        if (running.Length > voters.Length / 2)
        {
            throw new CommandException(
                ExitCode.Failed,
                $"A majority of the voters still answers: {string.Join(", ", running)}. Nothing was recovered. Ask them "
                    + "for the status: if the cluster works, start this silo again and repair its network. If they have "
                    + $"lost their data, stop them and repeat this command. To recover all the same, add {EvenIfRunning}."
            );
        }

        if (voters is [])
        {
            return $"No voter was asked, because {directory} has no copy of the membership table. {Check}";
        }

        if (running is [])
        {
            return $"No voter answers from here, which a fault of the network can also cause. {Check}";
        }

        return $"Still answering: {string.Join(", ", running)}. {Check}";
    }

    private static LogStoreSettings Identify(Survivor survivor)
    {
        var owner = IdentityFile.Read(PhysicalFileSystem.Instance, Path.Combine(survivor.Directory, IdentityFile.Name));
        return new(survivor.Directory, survivor.Service ?? owner.ServiceId, survivor.Silo ?? owner.SiloName);
    }

    // A silo that keeps the folder elsewhere empties it at its next start.
    private static void ResetMembership(string directory)
    {
        MembershipReset.Ask(directory);
        var folder = Path.Combine(directory, Inspection.VoterFolder);
        if (File.Exists(Path.Combine(folder, IdentityFile.Name)))
        {
            MembershipReset.CarryOut(directory, folder);
        }
    }

    // Checked first: opening a directory without a store would create one, under the silo name that was typed.
    private static string? WhyNoSiloDirectory(string directory)
    {
        if (!File.Exists(Path.Combine(directory, "identity")))
        {
            return $"{directory}: not a data directory of Orleans.Raft: it has no file 'identity'. Name that of "
                + "one silo, for instance raft-data/s3. Nothing was changed.";
        }

        if (IsVoterFolder(directory))
        {
            return $"{directory} holds the membership table, which does not need to be recovered. Name the silo's data "
                + "directory, which is its parent. Nothing was changed.";
        }

        return null;
    }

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
        if (OutputFile.FindUrl(given[Directory]) is { } url)
        {
            return url;
        }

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

        var directories = given[Directory].Count();
        var silos = given[Silo].Count();
        var most = Math.Max(directories, silos);
        if (given[Service].Count() > 1)
        {
            return $"{Service} is given twice.";
        }

        if (silos > 0 && directories != silos && most > 1)
        {
            return $"{(silos > directories ? Silo : Directory)} is given {(most > 2 ? $"{most} times" : "twice")}. Give one {Silo} for each {Directory}, or none.";
        }

        return directories == 0 ? $"{Directory} must be given." : null;
    }

    // The names that are null are read from the directory.
    private sealed record Survivor(string Directory, string? Service, string? Silo);
}
