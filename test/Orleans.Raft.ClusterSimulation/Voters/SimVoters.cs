using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Machines that run only the voters of the membership table, each with its own list of voters.</summary>
internal sealed class SimVoters
{
    /// <summary>The time that the voters have for any repair.</summary>
    public static readonly TimeSpan Limit = Seconds(120);

    private readonly Dictionary<SimMachine, (SimVoter Process, VoterList List)> _latest = [];
    private int _starts;

    public SimVoters(World world)
    {
        Site = new SimCluster(world, new Mix { Silos = 0 }, new SimSink(world));
        while (Site.Machines.Count < 8)
        {
            Site.AddMachine();
        }
    }

    /// <summary>Has the machines, their disks and the network.</summary>
    public SimCluster Site { get; }

    public PlacementSettings Placement { get; } = new() { SettleTime = Seconds(3), DeadAfter = Seconds(40) };

    public SimVoter[] Running =>
        [.. _latest.Values.Select(static one => one.Process).Where(static one => one.Process.IsAlive)];

    public SimVoter? Leader => Running.FirstOrDefault(static one => one.Voter is { IsLeader: true });

    /// <summary>The running processes that have a replica.</summary>
    public SimVoter[] Voting => Array.FindAll(Running, static one => one.Voter?.Table is not null);

    private World World => Site.World;

    public static VoterList ListOf(IEnumerable<SimMachine> machines, int count) =>
        new(
            ClusteringNodeSettings.Sorted(
                machines.Select(static one => KeyValuePair.Create(one.Name, $"127.0.0.1:{one.Number}"))
            ),
            count
        );

    public SimVoter? Find(SimMachine machine) => _latest.GetValueOrDefault(machine).Process;

    /// <summary>Starts a process unless one runs, by default with the machine's last list.</summary>
    public SimVoter Start(SimMachine machine, VoterList? list = null)
    {
        if (Find(machine) is { Process.IsAlive: true } running)
        {
            return running;
        }

        list ??= _latest[machine].List;
        World.Tell($"{machine.Name} starts with {list}");
        machine.HasPower = true;
        var voter = new SimVoter(this, machine, list, ++_starts);
        _latest[machine] = (voter, list);
        voter.Process.After(Millis(1), () => World.Spawn(voter.StartAsync));
        return voter;
    }

    /// <summary>Shuts a process down in order. One that is still starting is killed.</summary>
    public async Task StopAsync(SimVoter voter)
    {
        if (voter.IsActive)
        {
            await Outcomes.OfAsync(voter.BeginStopAsync());
            await Outcomes.OfAsync(voter.Process.CallAsync(() => voter.TryBecomeAsync(SiloStatus.Dead)));
            await CloseAsync(voter);
        }

        voter.Kill();
    }

    /// <summary>The last step of a stop, which hands the leadership over.</summary>
    public async Task CloseAsync(SimVoter voter)
    {
        var closing = Outcomes.OfAsync(voter.Process.CallAsync(() => voter.Node.DisposeAsync().AsTask()));
        World.Outside.After(Seconds(30), () =>
        {
            if (!closing.IsCompleted)
            {
                World.Fail($"{voter.Name} has not stopped within 30 s");
            }
        });
        await closing;
        voter.Kill();
    }

    public Task UntilActiveAsync(params SimVoter[] voters) =>
        World.UntilAsync("a silo has not started", Limit, () =>
            voters.FirstOrDefault(static one => !one.IsActive) is { } late ? $"{late.Name}: {late.Waiting}" : null
        );

    /// <summary>Waits until just so many of the listed silos vote as the list says, and all others that run are spares.</summary>
    public async Task SettleAsync(VoterList list)
    {
        await UntilActiveAsync(Running);
        await World.UntilAsync($"the voters have not become {list}", Limit, () => FindObstacle(list));
    }

    private string? FindObstacle(VoterList list)
    {
        if (Leader?.Voter?.Table is not { } table)
        {
            return "there is no leader";
        }

        var names = table.Voters.Values.Select(static one => one.Name).ToArray();
        if (names.Length != list.Count || !table.Voters.Values.All(IsPresent))
        {
            return $"they are {string.Join(", ", names)}";
        }

        return Running
            .Where(one =>
                names.Contains(one.Name) ? one.Voter is not { HasLeader: true, Finding: "" }
                : list.Candidates.ContainsKey(one.Name) ? one.Voter is not { IsSpare: true }
                : one.Voter is not null
            )
            .Select(static one => $"{one.Name} has not found its role: {one.Waiting}")
            .FirstOrDefault();

        bool IsPresent(VoterBinding bound) =>
            list.Candidates.ContainsKey(bound.Name)
            && Running.Any(one => one.Name == bound.Name && one.Voter?.Self.Store == bound.Store);
    }
}
