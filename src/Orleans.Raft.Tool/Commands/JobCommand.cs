using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft job</c>: the long operations that other commands and the console have started.</summary>
internal sealed class JobCommand : IRemoteCommand
{
    private readonly Argument<string> _id = Word("id", "The job's id.");

    public int Order => 90;

    public Command Create(RemoteCommands commands) =>
        new("job", "Lists, follows and cancels long operations.")
        {
            commands.Make("list", "Lists the jobs of all silos, newest first.", [], ListAsync),
            commands.Make("watch", "Follows a job to its end.", [_id], async session =>
                await new JobMonitor(session, await session.Client.GetAsync($"jobs/{session.Segment(_id)}")).RunAsync(
                    null
                )
            ),
            commands.Make(
                "cancel",
                "Stops a job. A holder's drain is taken back, and other moves that were already requested continue.",
                [_id],
                async session =>
                    session.Show(await session.Client.PostAsync($"jobs/{session.Segment(_id)}/cancel"), job =>
                        session.Line(
                            job.Text("state") is "running" or "cancelled"
                                ? "The job is cancelled."
                                : "The job had already ended."
                        )
                    )
            ),
        };

    private static async Task<int> ListAsync(Session session) =>
        session.Show(await session.Client.GetAsync("jobs"), all =>
        {
            session.Rows(
                all.Items("jobs"),
                "The silos that answer know of no job. A silo forgets its jobs when it stops.",
                ("id", job => job.Text("id")),
                ("state", job => ColouredText.State(job.Text("state"))),
                ("progress", job => new NumericText($"{job["done"]}/{job["total"]}")),
                ("started", job => job.Time("started")),
                ("job", job => job.Text("title"))
            );
            if (all.Items("silent") is [_, ..] silent)
            {
                session.Note(
                    $"The jobs of these silos are not known, because they do not answer: {string.Join(", ", silent.Select(silo => $"{silo}"))}."
                );
            }
        });
}
