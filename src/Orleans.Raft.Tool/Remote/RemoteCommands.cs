using System.CommandLine;

namespace Orleans.Raft.Tool;

/// <summary>A top-level command for a running cluster. Every class of this assembly that implements it is offered.</summary>
internal interface IRemoteCommand
{
    /// <summary>Its place in the help.</summary>
    int Order { get; }

    Command Create(RemoteCommands commands);
}

/// <summary>Ends a command with a message and an exit code.</summary>
internal sealed class CommandException(int exitCode, string message) : Exception(message)
{
    public int ExitCode { get; } = exitCode;

    /// <summary>The HTTP status, if a silo has answered.</summary>
    public int? Status { get; init; }
}

/// <summary>What the commands for a running cluster share: their options, the connection, and error handling.</summary>
internal sealed class RemoteCommands(Terminal terminal)
{
    public const string UrlVariable = "ORLEANS_RAFT_URL";
    public const string TokenVariable = "ORLEANS_RAFT_TOKEN";
    public const string PasswordVariable = "ORLEANS_RAFT_CLIENT_PASSWORD";

    private readonly Option<string> _url = new("--url")
    {
        Description =
            "The console's address, such as http://localhost:8080/admin. Separate several with commas, to use the "
            + $"first that answers. Default: {UrlVariable}.",
        Recursive = true,
    };

    private readonly Option<string> _token = new("--token")
    {
        Description =
            $"The token. Default: {TokenVariable}, which other users of the machine cannot see, or else the token that "
            + "a silo on this machine has generated.",
        Recursive = true,
    };

    private readonly Option<string> _tokenFile = Shared("--token-file", "A file that has the token.");
    private readonly Option<string> _caFile = Shared(
        "--ca-file",
        "The authorities whose certificates an https address may have."
    );
    private readonly Option<string> _serverName = Shared(
        "--server-name",
        "The name in the console's certificate, if the address has another."
    );
    private readonly Option<string> _clientCert = Shared(
        "--client-cert",
        "The file of a certificate to show, as PEM or PKCS#12."
    );
    private readonly Option<string> _clientKey = Shared("--client-key", "The file of its key, if that is separate.");

    private readonly Option<bool> _json = Flag("--json", "Print JSON instead of text.", isRecursive: true);

    /// <summary>For commands that call <see cref="Session.ConfirmAsync"/>.</summary>
    public Option<bool> Yes { get; } = Flag("--yes", "Do not ask for confirmation.");

    /// <summary>For commands that call <see cref="Session.RunJobAsync"/>.</summary>
    public Option<bool> NoWait { get; } = Flag("--no-wait", "Print the job's id, and do not wait for the job.");

    public static Option<bool> Flag(string name, string description, bool isRecursive = false) =>
        new(name)
        {
            Description = description,
            Arity = ArgumentArity.Zero,
            Recursive = isRecursive,
        };

    public static Option<string> Text(string name, string description, bool isRequired = false) =>
        new(name) { Description = description, Required = isRequired };

    public static Argument<string> Word(string name, string description, bool isOptional = false) =>
        new(name)
        {
            Description = description,
            Arity = isOptional ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
        };

    public Command[] CreateAll() =>
        [
            .. typeof(IRemoteCommand)
                .Assembly.GetTypes()
                .Where(type => type.IsClass && type.IsAssignableTo(typeof(IRemoteCommand)))
                .Select(type => (IRemoteCommand)Activator.CreateInstance(type)!)
                .OrderBy(command => command.Order)
                .Select(command => command.Create(this)),
        ];

    /// <summary>The consoles' addresses; null if none is given.</summary>
    public string? UrlOf(ParseResult parsed) =>
        parsed.GetValue(_url) ?? Environment.GetEnvironmentVariable(UrlVariable);

    /// <summary>Lets the shared options stand anywhere in a command line.</summary>
    public void AddOptionsTo(Command root) =>
        Array.ForEach<Option>(
            [_url, _token, _tokenFile, _caFile, _serverName, _clientCert, _clientKey, _json],
            root.Options.Add
        );

    /// <summary>Makes a command.</summary>
    /// <param name="name">Its word.</param>
    /// <param name="description">One sentence for the help.</param>
    /// <param name="symbols">Its arguments and options.</param>
    /// <param name="run">Does it, and returns the exit code.</param>
    /// <param name="isLocal">Tells the command lines that need no cluster.</param>
    public Command Make(
        string name,
        string description,
        Symbol[] symbols,
        Func<Session, Task<int>> run,
        Func<ParseResult, bool>? isLocal = null
    )
    {
        var command = new Command(name, description);
        symbols.OfType<Argument>().ToList().ForEach(command.Arguments.Add);
        symbols.OfType<Option>().ToList().ForEach(command.Options.Add);
        command.SetAction((parsed, interrupted) => RunAsync(parsed, run, isLocal?.Invoke(parsed) is true, interrupted));
        return command;
    }

    private static Option<string> Shared(string name, string description) =>
        new(name) { Description = $"{description} Default: {VariableOf(name)}.", Recursive = true };

    private static string VariableOf(string option) =>
        $"ORLEANS_RAFT_{option[2..].Replace('-', '_').ToUpperInvariant()}";

    private static string? ValueOf(ParseResult parsed, Option<string> option) =>
        (parsed.GetValue(option) ?? Environment.GetEnvironmentVariable(VariableOf(option.Name)))
            is { Length: > 0 } value
            ? value
            : null;

    // The command line takes precedence over both variables.
    private string? TokenOf(ParseResult parsed)
    {
        var token = parsed.GetValue(_token)
            ?? (parsed.GetValue(_tokenFile) is null ? Environment.GetEnvironmentVariable(TokenVariable) : null);
        try
        {
            return token is null && ValueOf(parsed, _tokenFile) is { } file ? File.ReadAllText(file) : token;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Misused, $"the token's file can't be read: {exception.Message}");
        }
    }

    private async Task<int> RunAsync(
        ParseResult parsed,
        Func<Session, Task<int>> run,
        bool isLocal,
        CancellationToken interrupted
    )
    {
        try
        {
            using var client = isLocal
                ? null
                : new AdminClient(
                    UrlOf(parsed),
                    TokenOf(parsed),
                    interrupted,
                    new(
                        ValueOf(parsed, _caFile),
                        ValueOf(parsed, _serverName),
                        ValueOf(parsed, _clientCert),
                        ValueOf(parsed, _clientKey),
                        Environment.GetEnvironmentVariable(PasswordVariable)
                    )
                );
            if (client?.Warning is { } warning)
            {
                await terminal.Errors.WriteLineAsync($"orleans-raft: {warning}");
            }

            return await run(new Session(this, parsed, client, terminal, parsed.GetValue(_json), interrupted));
        }
        catch (CommandException exception) when (exception.ExitCode == ExitCode.Misused)
        {
            return CommandLine.Misused(terminal, CommandLine.PathOf(parsed), exception.Message);
        }
        catch (CommandException exception)
        {
            var doubt = exception.ExitCode == ExitCode.Unknown ? " The outcome is unknown: check the status." : "";
            return terminal.Fail(exception.ExitCode, Terminal.Printable(exception.Message) + doubt, "orleans-raft: ");
        }
        catch (OperationCanceledException) when (interrupted.IsCancellationRequested)
        {
            return terminal.Fail(ExitCode.Interrupted, "The command was interrupted.", "orleans-raft: ");
        }
    }
}
