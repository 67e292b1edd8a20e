using System.Reflection;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft</c>: prints help and version, and dispatches to the commands.</summary>
internal static class CommandLine
{
    private const string Help = """
        orleans-raft inspect ...    shows what a silo's data directory holds and what is wrong with it
        orleans-raft recover ...    starts a new cluster from the silos that are left, when a majority is lost
        orleans-raft --version      prints the version

        Both commands need the silo stopped. Their arguments and exit codes: orleans-raft inspect --help,
        orleans-raft recover --help.
        """;

    /// <summary>Runs one command line.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(string[] arguments, TextReader input, TextWriter output, TextWriter errors)
    {
        switch (arguments)
        {
            case ["--version"]:
                return Print(output, Version);
            case ["-h" or "--help" or "help"]:
                return Print(output, Help);
            case ["help", "inspect"]:
            case ["inspect", .. var rest] when IsHelpRequest(rest):
                return Print(output, Inspection.Help);
            case ["help", "recover"]:
            case ["recover", .. var rest] when IsHelpRequest(rest):
                return Print(output, Recovery.Help);
            case ["inspect", .. var rest]:
                return Inspection.Run(rest, output, errors);
            case ["recover", .. var rest]:
                return await Recovery.RunAsync(rest, input, output, errors);
            case []:
                errors.WriteLine(Help);
                return ExitCode.Misused;
            default:
                return Misused(errors, "", $"there is no command '{arguments[0]}', only inspect and recover.");
        }
    }

    /// <summary>Reports what is wrong with a command line and where the options are described.</summary>
    public static int Misused(TextWriter errors, string command, string mistake)
    {
        var name = $"orleans-raft {command}".TrimEnd();
        errors.WriteLine($"{name}: {mistake} Help: {name} --help");
        return ExitCode.Misused;
    }

    // Without the revision that the build adds behind a plus.
    private static string Version =>
        typeof(CommandLine)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    private static bool IsHelpRequest(IEnumerable<string> arguments) =>
        arguments.Any(static argument => argument is "-h" or "--help");

    private static int Print(TextWriter output, string text)
    {
        output.WriteLine(text);
        return ExitCode.Done;
    }
}
