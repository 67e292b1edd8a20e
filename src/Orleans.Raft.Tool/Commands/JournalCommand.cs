using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft journal</c>: the journals that are stored in Raft groups.</summary>
internal sealed class JournalCommand : IRemoteCommand
{
    private readonly Option<string> _storage = Text(
        "--storage",
        "The name of the storage. Default: that of the grains."
    );
    private readonly Option<string> _prefix = Text("--prefix", "Only journals whose id starts with this text.");
    private readonly Option<string> _programKey = StateCommand.ProgramKeyOption();
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public int Order => 52;

    public Command Create(RemoteCommands commands) =>
        new("journal", "Lists journals, and cancels the durable jobs of a removed grain class.")
        {
            commands.Make("list", "Lists journals.", [_storage, _prefix, _programKey, _limit], ListAsync),
            OrphanDrop.Make(
                commands,
                "drop-jobs",
                "jobs",
                "Cancels the durable jobs of a grain type that no silo has."
            ),
        };

    private Task<int> ListAsync(Session session) =>
        session.ListAsync(
            "journals",
            session.Get(_limit),
            journals =>
                session.Rows(
                    journals,
                    "No journal matches. Only those of AddRaftJournalStorage are listed.",
                    ("key", journal => journal.ProgramKey()),
                    ("id", journal => journal.Text("id")),
                    ("bytes", journal => journal.Text("bytes")),
                    ("appends", journal => journal.Text("appends")),
                    ("format", journal => journal.Text("format"))
                ),
            ("storage", session.Get(_storage)),
            ("prefix", session.Get(_prefix)),
            ("programKey", session.Get(_programKey))
        );
}
