using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft index</c>: the indexes that find grain states by their content.</summary>
internal sealed class IndexCommand : IRemoteCommand
{
    private readonly Argument<string> _index = Word("index", "The index's name, as 'index list' shows it.");
    private readonly Option<string> _version = Text("--version", "The index's version, if it has several.");
    private readonly Option<string> _provider = Text("--provider", "The storage provider. Default: all.");
    private readonly Option<string[]> _equal = new("--equal")
    {
        Description = "The value of the first column, such as alice, 42 or 2027-01-05. Repeat it for further columns.",
    };
    private readonly Option<string[]> _null = new("--null")
    {
        Description = "The number of a column that must be null, from 1. The values of --equal skip that column.",
    };
    private readonly Option<string> _from = Text("--from", "The least value of the next column.");
    private readonly Option<string> _to = Text(
        "--to",
        "The value at which the next column's range ends; not included."
    );
    private readonly Option<string> _prefix = Text("--prefix", "The text with which the next column begins.");
    private readonly Option<bool> _count = Flag("--count", "Print only the number of results.");
    private readonly Option<string> _sum = Text("--sum", "Print only the sum of this column or included value.");
    private readonly Option<bool> _skipFailed = Flag("--skip-failed", "Leave out states on which a selector fails.");
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public int Order => 42;

    public Command Create(RemoteCommands commands)
    {
        Symbol[] one = [_index, _version, _provider];
        return new("index", "Lists, queries, verifies, rebuilds and drops the indexes of states.")
        {
            commands.Make("list", "Lists the indexes, and how far each is built.", [_provider], ListAsync),
            commands.Make(
                "query",
                "Finds states by their content.",
                [.. one, _equal, _null, _from, _to, _prefix, _count, _sum, _skipFailed, _limit],
                QueryAsync
            ),
            commands.Make(
                "verify",
                "Compares an index with the states. Exits with 1 unless they agree.",
                [.. one, commands.NoWait],
                VerifyAsync
            ),
            commands.Make("rebuild", "Builds an index again.", [.. one, commands.Yes, commands.NoWait], RebuildAsync),
            commands.Make(
                "drop",
                "Removes an index that no silo declares.",
                [.. one, commands.Yes, commands.NoWait],
                DropAsync
            ),
        };
    }

    private static string Describe(JsonNode column) =>
        $"{(column.Is("isCollection") ? "each of " : "")}{column["name"]} ({column["type"]}"
        + $"{(column.Is("isDescending") ? ", descending" : "")})";

    private static void PrintList(Session session, JsonNode[] indexes)
    {
        session.Rows(
            indexes,
            "No index is declared.",
            ("index", index => index.Text("name")),
            ("version", index => NumericText.Of(index.Number("version"))),
            ("provider", index => index.Text("provider")),
            ("states", index => $"{index["type"]}: {index["stateName"]}"),
            ("state", index => ColouredText.State(index.Text("state"))),
            ("groups", index => new NumericText($"{index["builtGroups"]}/{index["groups"]}")),
            ("visited", index => NumericText.Of(index.Number("builtStates"))),
            ("pending", index => NumericText.Of(index.Number("pendingStates"))),
            ("columns", index => string.Join(", ", index.Items("columns").Select(Describe)))
        );
        foreach (var index in indexes)
        {
            string?[] remarks =
            [
                index["expireAfter"] is { } span ? $"States expire after {span}." : null,
                .. index.Items("included").Select(value => $"It includes {Describe(value)}."),
                index.Is("isDeclared") ? null : "The answering silo does not declare it.",
                index["reason"]?.ToString(),
                .. index.Items("failures").Select(failure => $"{failure["grain"]}: {failure["reason"]}"),
                index.Is("isUnique") ? "It is unique." : null,
                index["whyNotUnique"] is { } why ? $"It is not unique yet: {why}." : null,
                .. index.Items("duplicates").Select(duplicate => $"{duplicate["grain"]}: {duplicate["reason"]}"),
            ];
            foreach (var remark in remarks.OfType<string>())
            {
                session.Line($"{index["name"]} (version {index["version"]}): {remark}");
            }
        }
    }

    // Quotes the texts that would otherwise look like null, or like nothing.
    private static string CellOf(JsonNode? value) =>
        value?.ToString() switch
        {
            null => "null",
            "" or "null" or ['"', ..] => value.ToJsonString(),
            var text => text,
        };

    private async Task<int> ListAsync(Session session) =>
        session.Show(await session.Client.GetAsync("indexes", ("provider", session.Get(_provider))), all =>
            PrintList(session, all.Items("indexes"))
        );

    private (string, string?)[] Choice(Session session) =>
        [("index", session.Get(_index)), ("version", session.Get(_version)), ("provider", session.Get(_provider))];

    private async Task<JsonNode> FindAsync(Session session) =>
        await session.Client.GetAsync("indexes/one", Choice(session));

    private async Task<int> QueryAsync(Session session)
    {
        (string, string?)[] query =
        [
            .. Choice(session),
            .. (session.Get(_equal) ?? []).Select(value => ("equal", (string?)value)),
            .. (session.Get(_null) ?? []).Select(position => ("null", (string?)position)),
            ("from", session.Get(_from)),
            ("to", session.Get(_to)),
            ("prefix", session.Get(_prefix)),
            ("skipFailed", session.Get(_skipFailed) ? "true" : null),
        ];
        if (session.Get(_sum) is { } value)
        {
            var answer = await session.Client.GetAsync("indexes/count", [.. query, ("sum", value)]);
            if (!answer.AsObject().ContainsKey("sum"))
            {
                throw new CommandException(
                    ExitCode.Failed,
                    "The silo that answered cannot compute sums. Upgrade it, or ask another."
                );
            }

            var count = session.Get(_count) ? $"{answer["count"]} " : "";
            return session.Show(answer, _ => session.Line(count + answer.Text("sum")));
        }

        if (session.Get(_count))
        {
            var answer = await session.Client.GetAsync("indexes/count", query);
            return session.Show(answer, _ => session.Line(answer.Text("count")));
        }

        (string, Func<JsonNode, object>)[] columns =
        [
            .. (await FindAsync(session))
                .Items("columns")
                .Select(
                    (string, Func<JsonNode, object>) (column, at) =>
                        (Terminal.Printable(column.Text("name")), entry => CellOf(entry["values"]![at]))
                ),
            ("key", entry => entry["state"]!.ProgramKey()),
            ("stored key", entry => entry["state"]!.StoredKey()),
        ];
        return await session.ListAsync(
            "indexes/entries",
            session.Get(_limit),
            entries => session.Rows(entries, "No state matches.", columns),
            query
        );
    }

    private async Task<int> VerifyAsync(Session session)
    {
        var starting = session.Client.PostAsync("indexes/verify", Choice(session));
        var id = (await starting).Text("id");
        var isWrong = false;
        try
        {
            return await session.RunJobAsync(starting, result => isWrong = result.Number("wrongStates") > 0);
        }
        catch (CommandException) when (isWrong)
        {
            await PrintExamplesAsync(session, id);
            throw;
        }
    }

    private static async Task PrintExamplesAsync(Session session, string job)
    {
        try
        {
            var found = await session.Client.PostAsync($"jobs/{job}/state");
            session.Rows(
                found.Items("examples"),
                "",
                ("grain", one => one.Text("grain")),
                ("problem", one => one.Text("reason"))
            );
        }
        catch (CommandException exception)
        {
            // Grain keys need a further right. The result stands without them.
            session.Note($"The states cannot be listed: {exception.Message}");
        }
    }

    private async Task<int> RebuildAsync(Session session)
    {
        var index = await FindAsync(session);
        await session.ConfirmAsync(
            $"The index '{index["name"]}' (version {index["version"]}) will be built again. Its queries fail until that "
                + "has finished. No state is changed."
        );
        return await session.RunJobAsync(session.Client.PostAsync("indexes/rebuild", Choice(session)));
    }

    private async Task<int> DropAsync(Session session)
    {
        var index = await FindAsync(session);
        await session.ConfirmAsync(
            $"The index '{index["name"]}' (version {index["version"]}) and its entries will be deleted. No state is changed."
        );
        return await session.RunJobAsync(session.Client.PostAsync("indexes/drop", Choice(session)));
    }
}
