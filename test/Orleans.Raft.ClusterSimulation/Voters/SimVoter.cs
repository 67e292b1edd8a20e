using System.Net;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// One process with the product's clustering. In place of Orleans' membership, it writes its own row when it starts and
/// when it stops, in the way that Orleans does.
/// </summary>
internal sealed class SimVoter
{
    private readonly VoterList _list;
    private readonly Configuration.ClusterMembershipOptions _membership = new();
    private RaftMembershipTable? _table;
    private ClusteringNode? _node;

    public SimVoter(SimVoters cluster, SimMachine machine, VoterList list, int generation)
    {
        Cluster = cluster;
        Machine = machine;
        _list = list;
        Process = new SimProcess(machine.World, machine.Name);
        Network = new SimTcp(this);
        Silo = SiloAddress.New(IPAddress.Loopback, machine.Number, generation);
    }

    public SimVoters Cluster { get; }

    public SimMachine Machine { get; }

    public SimProcess Process { get; }

    public SimTcp Network { get; }

    public SiloAddress Silo { get; }

    public string Name => Machine.Name;

    public ClusteringNode Node => _node!;

    public Voter? Voter => _node?.Voter as Voter;

    /// <summary>Whether its row is in the table, and it has not begun to stop.</summary>
    public bool IsActive
    {
        get => field && Process.IsAlive;
        private set;
    }

    /// <summary>False while its latest write has not reached the table, which other silos must not hear of.</summary>
    public bool Gossips => _membership.UseLivenessGossip;

    public string Waiting => _node?.DescribeWaiting() ?? "it has not begun";

    public async Task StartAsync()
    {
        var logs = new SimLogger(Machine.Cluster, "");
        var process = new ClusteringNodeSettings
        {
            Name = Name,
            Cluster = "simulation",
            OwnSilo = Silo.ToParsableString(),
            Voters = _list.Candidates,
            IsSilo = true,
            Network = Network,
        };
        var voter = new VoterSettings
        {
            Process = process,
            Listen = _list.Candidates.ContainsKey(Name) ? Network.EndPoint : null,
            List = () => _list,
            Placement = () => Cluster.Placement,
            ReplacementDelay = Seconds(5),
            SnapshotEntries = 40,
            TailEntries = 10,
        };
        _node = new ClusteringNode(process, Voter.Opener(voter, Machine.Disk, Machine.Disk, logs), Process.Clock, logs);
        _table = new RaftMembershipTable(_node, process.OwnSilo, _membership, new Logger<RaftMembershipTable>(logs));
        await _node.StartAsync(default);
        await _table.InitializeMembershipTableAsync(true, default);
        while (!await TryEndFormerAsync() || !await TryBecomeAsync(SiloStatus.Active))
        {
            await Machine.World.WaitAsync(Millis(100));
        }

        IsActive = true;
    }

    /// <summary>The first step of a stop, after which Orleans deactivates the grains.</summary>
    public Task BeginStopAsync() =>
        Process.CallAsync(() =>
        {
            IsActive = false;
            Node.BeginStop();
            return TryBecomeAsync(SiloStatus.ShuttingDown);
        });

    /// <summary>Writes the silo's row. False after a conflict, or if the table has not answered.</summary>
    public Task<bool> TryBecomeAsync(SiloStatus status) => TryWriteAsync(Silo, status);

    // A silo declares the earlier ones at its address dead. True if there is none left.
    private async Task<bool> TryEndFormerAsync() =>
        Node.LastRead!.Rows.Values.FirstOrDefault(row =>
            row.SiloName == Name && row.Status != SiloRow.Dead && row.Silo != Silo.ToParsableString()
        )
            is not { } former
        || (
            await TryWriteAsync(SiloAddress.FromParsableString(former.Silo), SiloStatus.Dead)
            && await TryEndFormerAsync()
        );

    private async Task<bool> TryWriteAsync(SiloAddress silo, SiloStatus status)
    {
        try
        {
            var read = await _table!.ReadRowAsync(silo, default);
            var entry = new MembershipEntry
            {
                SiloAddress = silo,
                SiloName = Name,
                Status = status,
                SuspectTimes = [],
            };
            return read.Members is [var (_, etag)]
                ? await _table.UpdateRowAsync(entry, etag, read.Version.Next(), default)
                : await _table.InsertRowAsync(entry, read.Version.Next(), default);
        }
        catch (TableUnavailableException)
        {
            return false;
        }
    }

    public void Kill(bool cutsPower = false)
    {
        if (Process.IsAlive)
        {
            Machine.World.Tell($"{Name} {(cutsPower ? "loses power" : "ends")}");
            Process.Kill();
            Machine.Disk.Crash();
            Machine.HasPower = !cutsPower;
            if (!cutsPower)
            {
                Network.CloseAll();
            }
        }
    }
}
