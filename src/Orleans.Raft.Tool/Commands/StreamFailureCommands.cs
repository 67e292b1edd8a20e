using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>The commands of <c>orleans-raft stream</c> for failing deliveries, subscriptions and dead letters.</summary>
internal sealed class StreamFailureCommands
{
    private readonly Option<string> _provider = Text(
        "--provider",
        "The stream provider. Needed with an id or a stream if there are several."
    );
    private readonly Argument<string> _delivery = Word("id", "The id from 'stream failing'.");
    private readonly Argument<string> _shown = Word("id", "The id from 'stream failing' or 'stream letters'.");
    private readonly Argument<string> _removed = Word(
        "id",
        "The id from 'stream failing', or with --key the one from 'stream subscriptions'."
    );
    private readonly Argument<string> _letter = Word("id", "The id from 'stream letters'.", isOptional: true);
    private readonly Option<string> _namespace = Text("--namespace", "The stream's namespace, if it has one.");
    private readonly Option<string> _key = Text("--key", "The stream's key.");
    private readonly Option<bool> _all = Flag("--all", "All dead letters instead of one.");
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public Command[] Create(RemoteCommands commands) =>
        [
            commands.Make(
                "failing",
                "Lists the deliveries that are failing, with their last errors.",
                [_provider],
                FailingAsync
            ),
            commands.Make(
                "show",
                "Prints the event of a failing delivery or a dead letter.",
                [_shown, _provider],
                ShowAsync
            ),
            commands.Make(
                "skip",
                "Lets a subscriber continue without the event that it fails on.",
                [_delivery, _provider, commands.Yes],
                SkipAsync
            ),
            commands.Make("park", "Like skip, and keeps the event as a dead letter.", [_delivery, _provider], session =>
                PostAsync(session, "streams/park", _delivery)
            ),
            commands.Make(
                "subscriptions",
                "Lists the subscriptions of a stream, each with its lag.",
                [_namespace, _key, _provider],
                SubscriptionsAsync
            ),
            commands.Make(
                "unsubscribe",
                "Removes an explicit subscription, or all implicit ones of a grain class that no silo has.",
                [_removed, _namespace, _key, _provider, commands.Yes],
                UnsubscribeAsync
            ),
            commands.Make("letters", "Lists dead letters.", [_provider, _limit], LettersAsync),
            commands.Make(
                "republish",
                "Publishes dead letters again, to all subscribers of their streams.",
                [_letter, _all, _provider, commands.Yes],
                session =>
                    ResolveAsync(session, "letters/republish", "published again, to all subscribers of their streams")
            ),
            commands.Make("purge", "Deletes dead letters.", [_letter, _all, _provider, commands.Yes], session =>
                ResolveAsync(session, "letters/purge", "deleted for good")
            ),
        ];

    // Ids and errors are too long for a table.
    private static void Print(Session session, JsonNode[] deliveries, string ifNone)
    {
        if (deliveries.Length == 0)
        {
            session.Note(ifNone);
        }

        foreach (var one in deliveries)
        {
            string state;
            if (one["parkedAt"] is not null)
            {
                state = $"parked at {one.Time("parkedAt")}";
            }
            else if (one.Is("isStuck"))
            {
                state = $"stuck since {one.Time("since")}";
            }
            else
            {
                state = $"failing since {one.Time("since")}";
            }

            session.Line($"{one.Text("id")}  {state}, {one.Text("attempts")} attempts");
            session.Line($"  stream      {one.Text("stream")} of {one.Text("provider")}");
            session.Line(
                $"  subscriber  {one.Text("subscriberText")} ({(one.Is("isImplicit") ? "implicit" : "explicit")})"
            );
            session.Line($"  token       {one.Text("token", "none")}");
            if (one["unreadableType"] is { } type)
            {
                session.Line($"  unreadable  {type}");
            }

            session.Line($"  error       {one.Text("error")}");
        }
    }

    private async Task<int> FailingAsync(Session session) =>
        session.Show(await session.Client.GetAsync("streams/failing", Provider(session)), all =>
            Print(session, all.Items("failing"), "No delivery is failing.")
        );

    private async Task<int> ShowAsync(Session session) =>
        session.Show(
            await session.Client.GetAsync("streams/event", Provider(session), ("id", session.Get(_shown))),
            found =>
            {
                Print(session, [found["delivery"]!], "");
                session.Line($"  published   {found.Time("publishedAt")}");
                if (found["requestContext"] is JsonObject { Count: > 0 } context)
                {
                    session.Line($"  context     {context.ToJsonString()}");
                }

                if (found["note"] is { } note)
                {
                    session.Note($"{note}");
                }

                session.Terminal.Output.WriteLine(found["events"]?.Print() ?? $"In Base64: {found.Text("payload")}");
            }
        );

    private async Task<int> SkipAsync(Session session)
    {
        await session.ConfirmAsync(
            "The subscriber will never get this event. 'stream park' would keep it as a dead letter."
        );
        return await PostAsync(session, "streams/skip", _delivery);
    }

    private async Task<int> SubscriptionsAsync(Session session)
    {
        var key = session.Get(_key)
            ?? throw new CommandException(ExitCode.Misused, "Name the stream with --namespace and --key.");
        var all = await session.Client.GetAsync(
            "streams/subscriptions",
            Provider(session),
            ("namespace", session.Get(_namespace)),
            ("key", key)
        );
        return session.Show(all, _ =>
            session.Rows(
                all.Items("subscriptions"),
                "The stream has no subscription.",
                ("id", one => one.Text("id")),
                ("kind", one => one.Is("isImplicit") ? "implicit" : "explicit"),
                ("lag", one => StreamCommand.Counted(one, "lag")),
                ("subscriber", one => one.Text("subscriberText"))
            )
        );
    }

    private async Task<int> UnsubscribeAsync(Session session)
    {
        await session.ConfirmAsync(
            "The subscriber will get no further events of this stream, including those that wait for it. If "
                + "the subscription is implicit, that applies to all streams and all grains of its class."
        );
        return await PostAsync(
            session,
            "streams/unsubscribe",
            _removed,
            ("namespace", session.Get(_namespace)),
            ("key", session.Get(_key))
        );
    }

    private Task<int> LettersAsync(Session session) =>
        session.ListAsync(
            "letters",
            session.Get(_limit),
            letters => Print(session, letters, "There are no dead letters."),
            Provider(session)
        );

    private async Task<int> ResolveAsync(Session session, string route, string fate)
    {
        if (session.Get(_all) == (session.Get(_letter) is not null))
        {
            throw new CommandException(ExitCode.Misused, "Give either the id of a dead letter or --all.");
        }

        // All are listed first, because an event that is published again may become a dead letter again.
        var letters = session.Get(_letter) is { } only ? [(session.Get(_provider), only)] : await ListAllAsync(session);
        if (letters.Count > 0)
        {
            await session.ConfirmAsync($"Dead letters that will be {fate}: {letters.Count}.");
        }

        foreach (var (provider, id) in letters)
        {
            await session.Client.PostAsync(route, ("provider", provider), ("id", id));
        }

        return session.Show(new JsonObject { ["count"] = letters.Count }, _ =>
            session.Line($"Dead letters {fate}: {letters.Count}.")
        );
    }

    private async Task<List<(string? Provider, string Id)>> ListAllAsync(Session session)
    {
        var letters = new List<(string?, string)>();
        var next = (string?)null;
        do
        {
            var page = await session.Client.GetAsync("letters", Provider(session), ("limit", "1000"), ("after", next));
            letters.AddRange(
                page.Items("letters").Select(static one => ((string?)one.Text("provider"), one.Text("id")))
            );
            next = page["next"]?.ToString();
        } while (next is not null);

        return letters;
    }

    private async Task<int> PostAsync(
        Session session,
        string route,
        Argument<string> id,
        params (string, string?)[] more
    ) =>
        session.Show(
            await session.Client.PostAsync(route, [Provider(session), ("id", session.Get(id)), .. more]),
            answer => session.Line(answer.Text("message"))
        );

    private (string, string?) Provider(Session session) => ("provider", session.Get(_provider));
}
