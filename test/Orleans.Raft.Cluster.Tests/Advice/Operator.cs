using System.Text.Json.Nodes;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>A person at one silo's console, who knows only what the product prints.</summary>
internal sealed class Operator(string url)
{
    /// <summary>Runs a command line, and confirms it.</summary>
    public async Task<ToolRun> RunAsync(string line, string input = "yes\n")
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        string[] access = line.StartsWith("recover", StringComparison.Ordinal)
            ? []
            : ["--url", url, "--token", AdminScene.Token];
        var code = await CommandLine
            .RunAsync([.. line.Split(' '), .. access], new StringReader(input), output, errors)
            .WaitAsync(TimeSpan.FromSeconds(120));
        return new(code, output.ToString(), errors.ToString());
    }

    /// <summary>Runs a command line, and checks its exit code and a text that it prints.</summary>
    public async Task ExpectAsync(string line, int code, string text)
    {
        var run = await RunAsync(line);
        Assert.True(run.Code == code && $"{run}".Contains(text, StringComparison.Ordinal), $"{line}: {run}");
    }

    /// <summary>Waits for a status.</summary>
    public async Task<JsonNode> AwaitAsync(Func<JsonNode, bool> isSo) =>
        (await Until.AsyncTrue(() => RunAsync("status --json"), run => run.Code < 3 && isSo(run.Json))).Json;

    /// <summary>Waits until the status has a problem with a kind of remedy, and returns that problem.</summary>
    public async Task<JsonNode> FindAsync(string kind, string text = "")
    {
        return (await AwaitAsync(status => status.Items("problems").Any(Matches))).Items("problems").First(Matches);

        bool Matches(JsonNode problem) =>
            problem.Text("kind") == kind
            && $"{problem["message"]} {problem["remedy"]}".Contains(text, StringComparison.Ordinal);
    }

    public Task<JsonNode> BecomeHealthyAsync() => AwaitAsync(status => status.Text("verdict") == "healthy");

    /// <summary>The command of a remedy that begins with some words, with its placeholders filled in.</summary>
    public static string CommandIn(
        IEnumerable<string> commands,
        string words,
        params (string Word, string Value)[] blanks
    ) =>
        blanks.Aggregate(
            commands.First(one => one.StartsWith($"orleans-raft {words}", StringComparison.Ordinal))[
                "orleans-raft ".Length..
            ],
            (line, blank) => line.Replace(blank.Word, blank.Value, StringComparison.Ordinal)
        );

    public static string CommandIn(JsonNode problem, string words, params (string, string)[] blanks) =>
        CommandIn(problem.Items("commands").Select(one => $"{one}"), words, blanks);

    /// <summary>Runs that command, which must succeed, and returns what it prints.</summary>
    public async Task<string> FollowAsync(JsonNode problem, string words, params (string, string)[] blanks)
    {
        var line = CommandIn(problem, words, blanks);
        var run = await RunAsync(line);
        Assert.True(run.Code == 0, $"{line}: {run}");
        return run.Output + run.Errors;
    }

    /// <summary>Runs the recovery that a problem names, and types the phrase that it asks for.</summary>
    public async Task RecoverAsync(JsonNode problem)
    {
        const string Prompt = "To confirm, type: ";
        var line = CommandIn(problem, "recover");
        var asked = await RunAsync(line, input: "\n");
        Assert.True(asked.Code == 1 && asked.Output.Contains(Prompt, StringComparison.Ordinal), $"{line}: {asked}");
        var run = await RunAsync(line, asked.Output.Split(Prompt)[1]);
        Assert.True(run.Code == 0, $"{line}: {run}");
    }
}
