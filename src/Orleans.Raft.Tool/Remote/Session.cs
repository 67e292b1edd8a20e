using System.CommandLine;
using System.Text.Json.Nodes;
using Spectre.Console;

namespace Orleans.Raft.Tool;

/// <summary>
/// One run of a command against a cluster. Results go to the output; questions and progress go to the error stream, so
/// that a pipe gets only the result.
/// </summary>
internal sealed class Session(
    RemoteCommands commands,
    ParseResult parsed,
    AdminClient? client,
    Terminal terminal,
    bool isJson,
    CancellationToken interrupted
)
{
    public AdminClient Client => client ?? throw new InvalidOperationException("This command runs without a cluster.");

    public bool HasCluster => client is not null;

    public Terminal Terminal => terminal;

    public bool IsJson => isJson;

    public CancellationToken Interrupted => interrupted;

    /// <summary>The screen; null if the output is JSON, or goes to a pipe or a file.</summary>
    public IAnsiConsole? Screen => isJson ? null : Terminal.ScreenOf(terminal.Output);

    public T? Get<T>(Option<T> option) => parsed.GetValue(option);

    public string? Get(Argument<string> argument) => parsed.GetValue(argument);

    /// <summary>An argument as a segment of a route.</summary>
    public string Segment(Argument<string> argument) =>
        Get(argument) is { Length: > 0 } word and not ("." or "..")
            ? Uri.EscapeDataString(word)
            : throw new CommandException(ExitCode.Misused, $"'{Get(argument)}' is not a valid {argument.Name}.");

    public void Line(string text = "")
    {
        terminal.HasResult = true;
        terminal.Output.WriteLine(Terminal.Printable(text));
    }

    public void Line(ColouredText start, string rest)
    {
        if (Screen is { } screen)
        {
            screen.Write(new Text(start.Text, new Style(start.Colour, decoration: Decoration.Bold)));
            Line(rest);
        }
        else
        {
            Line(start.Text + rest);
        }
    }

    /// <summary>Writes a remark that is not part of the result.</summary>
    public void Note(string text) => terminal.Errors.WriteLine(Terminal.Printable(text));

    /// <summary>Prints an answer: as JSON if that is asked for, and otherwise with <paramref name="asText"/>.</summary>
    /// <returns><see cref="ExitCode.Done"/>.</returns>
    public int Show(JsonNode answer, Action<JsonNode> asText)
    {
        terminal.HasResult = true;
        if (isJson)
        {
            terminal.Output.WriteLine(answer.Print());
        }
        else
        {
            asText(answer);
        }

        return ExitCode.Done;
    }

    /// <summary>Writes a table, or a remark if it has no rows.</summary>
    public void Rows(JsonNode[] rows, string ifNone, params (string Title, Func<JsonNode, object> Cell)[] columns)
    {
        if (rows.Length == 0)
        {
            Note(ifNone);
        }

        Table.Write(terminal.Output, rows, columns);
    }

    /// <summary>Says what will happen, and asks unless <c>--yes</c> was given.</summary>
    /// <exception cref="CommandException">The answer was not yes.</exception>
    public async Task ConfirmAsync(params string[] effects)
    {
        Array.ForEach(effects, Note);
        if (Get(commands.Yes))
        {
            return;
        }

        await terminal.Errors.WriteAsync("Type 'yes' to continue: ");

        // On another thread, because reading the console blocks and ignores Ctrl+C.
        var answer = await Task.Run(terminal.Input.ReadLine, interrupted).WaitAsync(interrupted);
        if (!string.Equals(answer?.Trim(), "yes", StringComparison.OrdinalIgnoreCase))
        {
            Note("");
            throw new CommandException(
                ExitCode.Failed,
                "Not confirmed, so nothing was changed. In a script, add --yes."
            );
        }
    }

    /// <summary>Starts a job, and follows it to its end unless <c>--no-wait</c> was given.</summary>
    public async Task<int> RunJobAsync(Task<JsonNode> starting, Action<JsonNode>? showResult = null)
    {
        var job = await starting;
        return Get(commands.NoWait)
            ? Show(job, _ => Line(job.Text("id")))
            : await new JobMonitor(this, job).RunAsync(showResult);
    }

    /// <summary>Reads the pages of a listing, and prints them as one.</summary>
    /// <param name="route">The route, whose answer has an array named like its last segment.</param>
    /// <param name="limit">The most items to read; 0 for all.</param>
    /// <param name="asText">Prints the items.</param>
    /// <param name="arguments">The filters.</param>
    public async Task<int> ListAsync(
        string route,
        int limit,
        Action<JsonNode[]> asText,
        params (string, string?)[] arguments
    )
    {
        const int PageSize = 1000;
        var items = new List<JsonNode>();
        var next = (string?)null;
        var name = route.Split('/')[^1];
        do
        {
            var size = limit == 0 ? PageSize : Math.Min(PageSize, limit - items.Count);
            var page = await Client.GetAsync(route, [.. arguments, ("limit", $"{size}"), ("after", next)]);
            items.AddRange(page.Items(name).Select(item => item.DeepClone()));
            next = page["next"]?.ToString();
        } while (next is not null && (limit == 0 || items.Count < limit));

        Show(new JsonObject { [name] = new JsonArray([.. items]), ["next"] = next }, _ => asText([.. items]));
        NotePrefix(arguments.FirstOrDefault(static one => one.Item1 == "prefix").Item2, items);
        if (next is not null)
        {
            Note($"There are more than these {items.Count}. To see all, add --limit 0.");
        }

        return ExitCode.Done;
    }

    /// <summary>Says so, and returns true, if a prefix has matched an integer key among some rows.</summary>
    public bool NotePrefix(string? prefix, IEnumerable<JsonNode> rows)
    {
        if (
            string.IsNullOrEmpty(prefix)
            || rows.FirstOrDefault(static row => row.Text("keyKind") is "integer") is not { } first
        )
        {
            return false;
        }

        Note($"The prefix matches integer keys by their hexadecimal digits, and so the key {first.ProgramKey()}.");
        return true;
    }
}
