using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft reminder</c>: the reminders that are stored in Raft groups.</summary>
internal sealed class ReminderCommand : IRemoteCommand
{
    private readonly Argument<string> _type = Word("type", "The grain type. Default: all.", isOptional: true);
    private readonly Option<string> _prefix = StateCommand.PrefixOption();
    private readonly Option<string> _programKey = StateCommand.ProgramKeyOption();
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public int Order => 50;

    public Command Create(RemoteCommands commands) =>
        new("reminder", "Lists reminders, and deletes those of a removed grain class.")
        {
            commands.Make("list", "Lists reminders.", [_type, _prefix, _programKey, _limit], ListAsync),
            OrphanDrop.Make(commands, "drop", "reminders", "Deletes the reminders of a grain type that no silo has."),
        };

    private Task<int> ListAsync(Session session) =>
        session.ListAsync(
            "reminders",
            session.Get(_limit),
            reminders =>
                session.Rows(
                    reminders,
                    "No reminder matches. Only those of UseRaftReminderService are listed.",
                    ("type", reminder => reminder.Text("type")),
                    ("key", reminder => reminder.ProgramKey()),
                    ("reminder", reminder => reminder.Text("name")),
                    ("period", reminder => reminder.Text("period")),
                    ("next due", reminder => reminder.Time("nextDue")),
                    ("stored key", reminder => reminder.StoredKey()),
                    ("orphaned", reminder => reminder.Is("isOrphaned") ? "yes" : "-")
                ),
            ("type", session.Get(_type)),
            ("prefix", session.Get(_prefix)),
            ("programKey", session.Get(_programKey))
        );
}
