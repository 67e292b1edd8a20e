using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// The life of a membership table: its first start, and then a few faults and acts of an operator, which the seed chooses.
/// After each, the voters must be those that the list asks for, and every silo must be able to write.
/// </summary>
internal sealed class VoterStory
{
    private const int Steps = 6;

    private readonly World _world;
    private readonly SimVoters _voters;
    private readonly TableWorkload _callers;
    private SimMachine[] _listed = [];
    private int _count;

    private VoterStory(World world)
    {
        _world = world;
        _voters = new SimVoters(world);
        _callers = new TableWorkload(_voters);
    }

    private Random Random => _world.Random;

    private VoterList List => SimVoters.ListOf(_listed, _count);

    /// <summary>The voters of the membership table alone, without storage.</summary>
    [Scenario]
    public static Task BusyVoters(World world) => new VoterStory(world).RunAsync();

    private async Task RunAsync()
    {
        ChooseList();
        _world.Spawn(_callers.RunAsync);
        await Task.WhenAll(
            _listed.Select(async machine =>
            {
                await PauseAsync(Seconds(8));
                _voters.Start(machine, List);
            })
        );
        await (Random.Percent(30) ? DisturbAsync() : Task.CompletedTask);
        for (var step = 0; step < Steps; step++)
        {
            await CheckAsync();
            var next = Random.OneOf<Func<Task>>(
                _count == 1
                    ? [DisturbAsync, ChangeListAsync, ChangeListAsync]
                    :
                    [
                        DisturbAsync,
                        DisturbAsync,
                        ChangeListAsync,
                        LoseDiskAsync,
                        LoseMachineAsync,
                        StopLeaderAsync,
                        StopInOutageAsync,
                    ]
            );
            _world.Count($"voters: {next.Method.Name}");
            _world.Tell($"BEGIN {next.Method.Name}");
            await next();
        }

        await CheckAsync();
    }

    private async Task CheckAsync()
    {
        await _voters.SettleAsync(List);
        foreach (var silo in _voters.Running)
        {
            await _world.UntilAsync($"{silo.Name} can't write", Seconds(30), async () =>
                await _callers.TryAddAsync(silo) ? null : silo.Waiting
            );
        }
    }

    private Task PauseAsync(TimeSpan most) => _world.WaitAsync(Random.Between(Millis(20), most));

    private T[] Shuffled<T>(IEnumerable<T> items) => [.. items.OrderBy(_ => Random.Next())];

    private void ChooseList()
    {
        _count = Random.OneOf(1, 1, 3, 3, 5);
        _listed = Shuffled(_voters.Site.Machines)[..(_count + (Random.Percent(30) ? 1 : 0))];
    }

    // Faults that pass, overlap, and may take the majority away.
    private Task DisturbAsync() =>
        Task.WhenAll(
            Enumerable
                .Range(0, Random.Next(1, 6))
                .Select(async _ =>
                {
                    await PauseAsync(Seconds(10));
                    if ((Random.Percent(40) ? _voters.Leader : Random.Pick(_voters.Running)) is { } silo)
                    {
                        await DisturbAsync(silo, Random.Between(Millis(100), Seconds(20)));
                    }
                })
        );

    private async Task DisturbAsync(SimVoter silo, TimeSpan length)
    {
        var machine = silo.Machine;
        switch (Random.Next(5))
        {
            case 0:
                silo.Kill(cutsPower: Random.Percent(50));
                await _world.WaitAsync(length);
                _voters.Start(machine);
                break;
            case 1:
                await _voters.StopAsync(silo);
                await _world.WaitAsync(length);
                _voters.Start(machine);
                break;
            case 2:
                _world.Tell($"{silo.Name} pauses for {length}");
                silo.Process.Pause();
                await _world.WaitAsync(length / 4);
                silo.Process.Resume();
                break;
            case 3:
                _world.Tell($"the disk of {silo.Name} hangs for {length / 4}");
                machine.Disk.HangsUntil = _world.Now + (length / 4);
                await _world.WaitAsync(length / 4);
                break;
            default:
                var side = _voters.Site.Machines.Where(one => one == machine || Random.Percent(20)).ToArray();
                var isOneWay = Random.Percent(30);
                _world.Tell(
                    $"{string.Join(", ", side.Select(static one => one.Name))} cut off for {length}, one way: {isOneWay}"
                );
                Func<SimMachine, SimMachine, bool> cut = (from, to) =>
                    side.Contains(from) != side.Contains(to) && (!isOneWay || side.Contains(from));
                _voters.Site.Network.Cuts.Add(cut);
                await _world.WaitAsync(length);
                _voters.Site.Network.Cuts.Remove(cut);
                break;
        }
    }

    // As the manual has it: the new silos join with both lists, and a rolling restart gives all the new one.
    private async Task ChangeListAsync()
    {
        var former = _listed;
        var formerCount = _count;
        ChooseList();
        var both = SimVoters.ListOf(former.Union(_listed), formerCount);
        SimVoter[] added = [.. _listed.Except(former).Select(machine => _voters.Start(machine, both))];
        await _voters.UntilActiveAsync(added);
        await _world.UntilAsync("a new silo has not joined", SimVoters.Limit, () =>
            added.FirstOrDefault(static one => one.Voter is not ({ IsSpare: true } or { HasLeader: true }))?.Waiting
        );
        // A silo whose list names no voter is found only by a voter that has that list.
        var voting = _voters.Voting;
        var keepsVoter = voting.Any(one => _listed.Contains(one.Machine));
        foreach (var silo in Shuffled(_voters.Running).OrderBy(one => !keepsVoter && !voting.Contains(one)))
        {
            await _voters.StopAsync(silo);
            await _world.WaitAsync(Random.Between(Seconds(1), Seconds(30)));
            await _voters.UntilActiveAsync(_voters.Start(silo.Machine, List));
        }

        await (Random.Percent(50) ? DisturbAsync() : Task.CompletedTask);
        await _voters.SettleAsync(List);
        await Task.WhenAll(_voters.Running.Where(one => !_listed.Contains(one.Machine)).Select(_voters.StopAsync));
    }

    private async Task LoseDiskAsync()
    {
        var silo = Random.Pick(_voters.Running)!;
        silo.Kill(cutsPower: Random.Percent(50));
        silo.Machine.Disk.Content.IsDamaged = true;
        if (Random.Percent(70))
        {
            silo.Machine.Disk.Wipe();
        }

        await PauseAsync(Seconds(20));
        _voters.Start(silo.Machine);
        await (Random.Percent(50) ? DisturbAsync() : Task.CompletedTask);
    }

    // A spare takes the vote, by itself or at the operator's word. The machine returns when that is done.
    private async Task LoseMachineAsync()
    {
        var lost = Random.Pick(_voters.Voting)!;
        var spare = _voters.Running.Except(_voters.Voting).FirstOrDefault();
        lost.Kill(cutsPower: true);
        if (spare is not null && Random.Percent(50))
        {
            var management = new RaftClusteringManagement(
                spare.Node,
                new Logger<RaftClusteringManagement>(new SimLogger(_voters.Site, "")),
                ports: null!
            );
            await spare.Process.CallAsync(async () =>
            {
                using var limit = new CancellationTokenSource(SimVoters.Limit, spare.Process.Clock);
                await management.ReplaceVoterAsync(lost.Name, spare.Name, newAddress: null, limit.Token);
            });
        }

        await (spare is null ? _world.WaitAsync(Seconds(60)) : _voters.SettleAsync(List));
        _voters.Start(lost.Machine);
    }

    // A leader hands over before its limit, although its first choice has just gone, or its own pause has broken its channels.
    private async Task StopLeaderAsync()
    {
        await _world.WaitAsync(Seconds(8));
        var leader = _voters.Leader!;
        var gone = Random.Percent(60) ? Random.Pick(_voters.Voting.Where(one => one != leader)) : null;
        gone?.Kill(cutsPower: true);
        if (gone is null)
        {
            leader.Process.Pause();
            await _world.WaitAsync(Millis(600));
            leader.Process.Resume();
            await _world.WaitAsync(Random.Between(Millis(0.1), Millis(50)));
        }

        var handOvers = _world.Reached.GetValueOrDefault(nameof(RaftEvent.ReplicaHandOver));
        var wasLeader = leader.Voter!.IsLeader;
        var voter = leader.Voter;
        var closing = _voters.CloseAsync(leader);
        await Task.WhenAny(closing, _world.WaitAsync(Millis(950)));
        var isLate = !closing.IsCompleted && voter.IsLeader;
        await closing;
        var hasTried = _world.Reached.GetValueOrDefault(nameof(RaftEvent.ReplicaHandOver)) > handOvers;
        if (isLate || (wasLeader && !hasTried && _voters.Leader is null))
        {
            _world.Fail($"{leader.Name} has stopped without handing over");
        }

        await PauseAsync(Seconds(10));
        Array.ForEach(_listed, machine => _voters.Start(machine));
    }

    // A silo begins to stop without a majority. That returns on slow disks, and then takes the silo's end.
    private async Task StopInOutageAsync()
    {
        var silo = Random.Pick(_voters.Voting)!;
        var others = _voters.Running.Where(one => one != silo).ToArray();
        Array.ForEach(others, static one => one.Kill());
        await silo.BeginStopAsync();
        await _voters.UntilActiveAsync([.. others.Select(one => _voters.Start(one.Machine))]);
        _callers.IsPaused = true;
        await _world.WaitAsync(Seconds(12));
        var slowness = Random.OneOf(1, 200, 300);
        _voters.Site.Machines.ForEach(machine => machine.Disk.Slowness = slowness);
        var isAcknowledged = await silo.Process.CallAsync(() => silo.TryBecomeAsync(SiloStatus.Dead));
        _voters.Site.Machines.ForEach(static machine => machine.Disk.Slowness = 1);
        if (!isAcknowledged || !silo.Gossips)
        {
            _world.Fail($"{silo.Name} has recorded its end only for itself, although the table had a majority");
        }

        _callers.IsPaused = false;
        await _voters.CloseAsync(silo);
        _voters.Start(silo.Machine);
    }
}
