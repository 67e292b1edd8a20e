using System.Globalization;

namespace Orleans.Raft.Cluster.Tests.Provider.Backing;

/// <summary>What one process of the program BackedSilo reports, and so what it may leave when it is killed.</summary>
/// <param name="changes">How many writes are acknowledged before the kill.</param>
internal sealed class BackedSiloReport(int changes)
{
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _done;

    /// <summary>States as read at the start.</summary>
    public Dictionary<int, int> Read { get; } = [];

    /// <summary>What each key may hold: what was acknowledged last, and what was tried since.</summary>
    public Dictionary<int, List<int>> Possible { get; } = [];

    /// <summary>Runs the program until it has read everything and written for a while, and kills it in the middle.</summary>
    public async Task RunAndKillAsync(RigSilo silo, DatabaseServer server, int keys)
    {
        var arguments = $"{silo.DataDirectory} {server.Kind} \"{server.Connection}\" 4 {keys}";
        var process = silo.Launch(Programs.Command(SiloPrograms.Backed, arguments), OnAnswer);
        foreach (var step in (Task[])[_ready.Task, _written.Task])
        {
            await Task.WhenAny(step, process.Ended).WaitAsync(TimeSpan.FromSeconds(90));
            if (!step.IsCompleted)
            {
                throw new InvalidOperationException($"The silo has ended:\n{process}");
            }
        }

        await process.KillAsync();
    }

    private void OnAnswer(string line)
    {
        var words = line.Split(' ');
        if (words[0] == "ready")
        {
            _ready.TrySetResult();
            return;
        }

        var (key, number) = (
            int.Parse(words[1], CultureInfo.InvariantCulture),
            int.Parse(words[2], CultureInfo.InvariantCulture)
        );
        switch (words[0])
        {
            case "state":
                Read[key] = number;
                Possible[key] = [number];
                break;
            case "try":
                Possible[key].Add(number);
                break;
            default:
                Possible[key] = [number];
                if (++_done == changes)
                {
                    _written.TrySetResult();
                }

                break;
        }
    }
}
