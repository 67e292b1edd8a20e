using System.Collections.Concurrent;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

/// <summary>Users race for a few names of a unique index, through three processes under SIGKILL and SIGSTOP.</summary>
public sealed class SignUpTests(ITestOutputHelper output)
{
    private const int Users = 8;
    private const int Names = 3;

    // Who certainly has a name: from the acknowledgement of its write until the user's next write is sent.
    private readonly ConcurrentDictionary<string, int> _owners = new();
    private int _granted;
    private int _refused;

    [Fact]
    [Trait("Pace", "Alone")]
    [Trait("Suite", "Nightly")]
    public async Task No_name_has_two_owners_and_none_stays_reserved()
    {
        await using var scene = new HistoryScene(output, "unique=true groups=4 budget=3");
        await scene.RunAsync(stateClients: 1, reminderClients: 0, async () =>
        {
            using var stop = new CancellationTokenSource();
            var users = Enumerable.Range(0, Users).Select(user => RaceAsync(scene, user, stop.Token)).ToList();
            try
            {
                foreach (var silo in scene.Silos[..2])
                {
                    await AdvanceAsync(users);
                    await silo.KillAsync();
                    await AdvanceAsync(users);
                    await scene.ReturnAsync(silo, HistoryScene.ThisBuild);
                }

                await scene.Silos[2].SignalAsync("STOP");
                await scene.Silos[0].DoAsync("read", "0/name", null, null);
                await scene.Silos[2].SignalAsync("CONT");
                await AdvanceAsync(users);
            }
            finally
            {
                await stop.CancelAsync();
                await Task.WhenAll(users);
            }

            output.WriteLine($"{_granted} names were granted, and {_refused} refused");
            for (var user = 0; user < Users; user++)
            {
                await InsistAsync(scene, user, $"left{user}");
            }

            for (var name = 0; name < Names; name++)
            {
                await InsistAsync(scene, Users + name, $"name{name}");
            }
        });
    }

    private static async Task<string> WriteAsync(ProviderSilo silo, int user, string name)
    {
        var read = await silo.DoAsync("read", $"{user}/name", null, null);
        return read.Outcome == "done"
            ? (await silo.DoAsync("write", $"{user}/name", read.ETag, name)).Outcome
            : "failed";
    }

    private static async Task InsistAsync(HistoryScene scene, int user, string name)
    {
        var outcome = await Until.AsyncTrue(
            () => WriteAsync(scene.Silos[0], user, name),
            static outcome => outcome is "done" or "duplicate"
        );
        Safety.Holds(outcome == "done", $"{name} is free, and was refused");
    }

    private async Task AdvanceAsync(List<Task> users)
    {
        var (granted, refused) = (_granted + 10, _refused + 10);
        await Until.TrueAsync(
            () => (_granted >= granted && _refused >= refused) || users.Exists(static one => one.IsCompleted),
            "Sign-ups do not continue."
        );
        await Task.WhenAll(users.Where(static one => one.IsCompleted));
    }

    private async Task RaceAsync(HistoryScene scene, int user, CancellationToken stopping)
    {
        var random = new Random(scene.Seed ^ user);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100 + user));
        for (var name = ""; !stopping.IsCancellationRequested; await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            var wasOwner = _owners.TryRemove(new(name, user));
            name = wasOwner ? $"own{user}" : $"name{random.Next(Names)}";
            var outcome = await WriteAsync(random.GetItems(scene.Silos, 1)[0], user, name);
            Safety.Holds(outcome is "done" or "duplicate" or "failed" or "conflict" or "unknown" or "lost", outcome);
            if (outcome == "duplicate")
            {
                Interlocked.Increment(ref _refused);
            }
            else if (outcome == "done" && !wasOwner)
            {
                Safety.Holds(_owners.TryAdd(name, user), $"{name} was given to a second user, {user}");
                Interlocked.Increment(ref _granted);
                await pace.WaitForNextTickAsync(CancellationToken.None);
            }
        }
    }
}
