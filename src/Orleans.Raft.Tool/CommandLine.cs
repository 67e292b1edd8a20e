using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using System.Reflection;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft</c>: puts the commands together, and reports mistakes in a command line.</summary>
internal static class CommandLine
{
    // After Ctrl+C, a transfer removes its files from an object store, with several requests for each.
    private static readonly TimeSpan CleanupLimit = TimeSpan.FromSeconds(10);

    private const string Name = "orleans-raft";

    /// <summary>Runs one command line.</summary>
    /// <returns>The exit code.</returns>
    public static Task<int> RunAsync(string[] arguments, TextReader input, TextWriter output, TextWriter errors)
    {
        // Looked for before parsing, because a command line that cannot be parsed is to be answered in JSON too.
        var isJson = arguments.TakeWhile(argument => argument != "--").Contains("--json");
        return RunAsync(arguments, new Terminal(input, output, errors) { IsJson = isJson });
    }

    /// <summary>Reports what is wrong with a command line and where the options are described.</summary>
    public static int Misused(Terminal terminal, string command, string mistake)
    {
        var name = $"{Name} {command}".TrimEnd();
        return terminal.Fail(ExitCode.Misused, $"{mistake} Help: {name} --help", prefix: $"{name}: ");
    }

    /// <summary>The words that name the command, such as <c>silo add</c>.</summary>
    public static string PathOf(ParseResult parsed)
    {
        var words = new Stack<string>();
        for (var result = parsed.CommandResult; result.Parent is CommandResult parent; result = parent)
        {
            words.Push(result.Command.Name);
        }

        return string.Join(' ', words);
    }

    /// <summary>An option <c>--help</c> that prints a text instead of the generated help.</summary>
    public static Option HelpOption(string text, Terminal terminal) =>
        new HelpOption("--help", "-h") { Action = new Print(terminal, text), Recursive = false };

    /// <summary>The tool's version, without the revision that the build adds behind a plus.</summary>
    public static string Version =>
        typeof(CommandLine)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    private static async Task<int> RunAsync(string[] arguments, Terminal terminal)
    {
        var (_, output, errors) = terminal;
        var (root, help) = Create(terminal);
        if (arguments is [])
        {
            await errors.WriteLineAsync(help);
            return ExitCode.Misused;
        }

        // Without response files, because a grain key may begin with '@'.
        var parsed = root.Parse(
            arguments is ["help", .. var topic] ? [.. topic, "--help"] : arguments,
            new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false }
        );
        return parsed.Action is null or ParseErrorAction
            ? Misused(terminal, PathOf(parsed), MistakeIn(parsed))
            : await parsed.InvokeAsync(
                new InvocationConfiguration
                {
                    Output = output,
                    Error = errors,
                    ProcessTerminationTimeout = CleanupLimit,
                }
            );
    }

    private static (Command Root, string Help) Create(Terminal terminal)
    {
        var remote = new RemoteCommands(terminal);
        var online = remote.CreateAll();
        Command[] offline = [Inspection.Create(terminal), Recovery.Create(terminal)];
        var help = $"""
            For a running cluster. Give the address of its console with --url or {RemoteCommands.UrlVariable},
            and a token, if it needs one, with --token or {RemoteCommands.TokenVariable}. With --json, they print JSON.

            {List(online)}

            For the data directories of stopped silos:

            {List(offline)}

            Each command has its own help, for instance orleans-raft silo add --help, orleans-raft inspect --help and
            orleans-raft recover --help. orleans-raft --version prints the version.
            """;
        var root = new Command(Name)
        {
            HelpOption(help, terminal),
            new VersionOption { Action = new Print(terminal, Version) },
        };
        Array.ForEach(online, command => command.Options.Add(new HelpOption("--help", "-h")));
        Array.ForEach([.. online, .. offline], root.Subcommands.Add);
        remote.AddOptionsTo(root);
        return (root, help);

        static string List(Command[] commands) =>
            string.Join(
                '\n',
                commands.Select(command => $"  {$"{Name} {command.Name} ...", -29}{command.Description}")
            );
    }

    private static string MistakeIn(ParseResult parsed)
    {
        var names = parsed.CommandResult.Command.Subcommands.Select(command => command.Name).ToArray();
        var choices = names.Length < 2 ? names.FirstOrDefault() : $"{string.Join(", ", names[..^1])} or {names[^1]}";
        if (choices is null)
        {
            return parsed.Errors[0].Message;
        }

        if (parsed.UnmatchedTokens is [var unknown, ..])
        {
            return $"there is no command '{unknown}', only {choices}.";
        }

        return $"say what to do: {choices}.";
    }

    private sealed class Print(Terminal terminal, string text) : SynchronousCommandLineAction
    {
        public override bool ClearsParseErrors => true;

        public override int Invoke(ParseResult parseResult)
        {
            terminal.Output.WriteLine(text);
            return ExitCode.Done;
        }
    }
}
