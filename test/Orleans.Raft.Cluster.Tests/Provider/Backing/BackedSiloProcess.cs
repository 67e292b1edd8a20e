using System.Globalization;

namespace Orleans.Raft.Cluster.Tests.Provider.Backing;

/// <summary>The program BackedSilo, and what it may leave when it is killed.</summary>
internal sealed class BackedSiloProcess : IAsyncDisposable
{
    private readonly Child _process;
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly int _changes;
    private int _done;

    public BackedSiloProcess(string directory, DatabaseServer server, int keys, int changes)
    {
        _changes = changes;
        var arguments = $"{directory} {server.Kind} \"{server.Connection}\" 4 {keys}";
        _process = new Child(Programs.Command(SiloPrograms.Backed, arguments), OnAnswer) { IsSilo = true };
    }

    /// <summary>States as read at the start.</summary>
    public Dictionary<int, int> Read { get; } = [];

    /// <summary>What each key may hold: what was acknowledged last, and what was tried since.</summary>
    public Dictionary<int, List<int>> Possible { get; } = [];

    /// <summary>Waits until it has read everything and written for a while, and kills it in the middle.</summary>
    public async Task RunAndKillAsync()
    {
        foreach (var step in (Task[])[_ready.Task, _written.Task])
        {
            await Task.WhenAny(step, _process.Ended).WaitAsync(TimeSpan.FromSeconds(90));
            if (!step.IsCompleted)
            {
                throw new InvalidOperationException($"The silo has ended:\n{_process}");
            }
        }

        await _process.KillAsync();
    }

    public ValueTask DisposeAsync() => _process.DisposeAsync();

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
                if (++_done == _changes)
                {
                    _written.TrySetResult();
                }

                break;
        }
    }
}
