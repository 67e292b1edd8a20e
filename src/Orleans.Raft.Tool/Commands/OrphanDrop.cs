using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>The commands that delete what a removed grain class has left behind.</summary>
internal static class OrphanDrop
{
    /// <summary>Makes one of them.</summary>
    /// <param name="commands">The shared options.</param>
    /// <param name="name">The command's name.</param>
    /// <param name="kind">What it deletes, as the route names it.</param>
    /// <param name="description">Its help.</param>
    /// <param name="filters">Options that become arguments of the route under their names in camel case.</param>
    public static Command Make(
        RemoteCommands commands,
        string name,
        string kind,
        string description,
        params Option<string>[] filters
    )
    {
        var type = Word(
            "type",
            "The grain type. A generic one without its arguments stands for all its constructions."
        );
        return commands.Make(name, description, [type, .. filters, commands.Yes, commands.NoWait], async session =>
        {
            var route = $"orphans/{kind}/drop";
            (string, string?)[] choice =
            [
                ("type", session.Get(type)),
                .. filters.Select(filter => (ArgumentOf(filter), session.Get(filter))),
            ];
            var plan = await session.Client.GetAsync(route, choice);
            if (plan["confirmation"] is not { } confirmation)
            {
                return session.Show(plan, _ => session.Line(plan.Text("description")));
            }

            await session.ConfirmAsync([
                plan.Text("description"),
                .. plan["warning"] is { } warning ? [$"{warning}"] : (string[])[],
            ]);
            var count = plan.Is("isComplete") ? plan.Text("count") : null;
            return await session.RunJobAsync(
                session.Client.PostAsync(route, [.. choice, ("confirmation", $"{confirmation}"), ("count", count)])
            );
        });
    }

    private static string ArgumentOf(Option option) =>
        string.Concat(
            option
                .Name.TrimStart('-')
                .Split('-')
                .Select(static (word, place) => place == 0 ? word : char.ToUpperInvariant(word[0]) + word[1..])
        );
}
