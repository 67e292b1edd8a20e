using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft voter</c>: the silos that store the membership table.</summary>
internal sealed class VoterCommand : IRemoteCommand
{
    private readonly Argument<string> _voter = Word("voter", "The voter to replace.");
    private readonly Argument<string> _successor = Word(
        "successor",
        "The silo that takes the vote; the same name if the voter has lost its directory."
    );
    private readonly Option<string> _address = Text(
        "--address",
        "The HOST:PORT for clustering of a voter that succeeds itself at another address. A spare needs none."
    );

    public int Order => 20;

    public Command Create(RemoteCommands commands) =>
        new("voter", "Lists and replaces the silos that store the membership table.")
        {
            commands.Make("list", "Lists the voters and the spares.", [], ListAsync),
            commands.Make(
                "replace",
                "Passes a voter's vote to a running silo.",
                [_voter, _successor, _address, commands.Yes, commands.NoWait],
                ReplaceAsync
            ),
        };

    private static async Task<int> ListAsync(Session session) =>
        session.Show(await session.Client.GetAsync("voters"), all =>
            session.Rows(
                [.. all.Items("voters"), .. all.Items("spares")],
                "There are no voters, because this cluster does not use UseRaftClustering.",
                ("voter", voter => voter.Text("name")),
                ("role", voter =>
                    (voter["store"] is null ? "spare" : "voter") + (voter.Is("isRunning") ? "" : " (down)")
                ),
                ("address", voter => voter.Text("address")),
                ("replica", voter => NumericText.Of(voter.Number("replica"))),
                ("store", voter => voter.Text("store", "-"))
            )
        );

    private async Task<int> ReplaceAsync(Session session)
    {
        var successor = session.Get(_successor);
        await session.ConfirmAsync(
            $"{successor} gets a new copy of the membership table, and the old copy on {session.Get(_voter)} stops voting."
        );
        return await session.RunJobAsync(
            session.Client.PostAsync(
                $"voters/{session.Segment(_voter)}/replace",
                ("successor", successor),
                ("address", session.Get(_address))
            )
        );
    }
}
