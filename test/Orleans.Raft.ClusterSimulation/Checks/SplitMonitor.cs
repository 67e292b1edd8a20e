using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Checks the rules of docs/safety/splits.md#splits on the rows that replicas store. Callers would see only few of these
/// mistakes, since they soon overwrite a wrong row, and rows that are deleted too early are missed only after a disaster.
/// </summary>
internal sealed class SplitMonitor(SimCluster cluster)
{
    private const int Probes = 30;

    private static readonly byte[] FactsKey = StateKeys.OfUser(GroupConstants.Key);
    private static readonly byte[] ProgressKey = StateKeys.OfUser([0, 1]);

    // By the new group of each split.
    private readonly Dictionary<RaftGroupId, Handover> _handovers = [];
    private readonly Dictionary<RaftGroupId, SplitProgress> _latest = [];

    // The silos that have stored a group's rows as their owner, from its log or from a snapshot.
    private readonly HashSet<(string Silo, ulong Incarnation)> _owners = [];

    /// <summary>Begins to watch. No group may be recovered from now on.</summary>
    public void Start()
    {
        // A new replica may replay the steps of a split from before a recovery.
        foreach (var replica in cluster.Active.SelectMany(static silo => silo.Replicas))
        {
            var now = SplitProgress.Parser.ParseFrom(replica.Rows?.Get([0, 1]) ?? []);
            if (now.Index > (_latest.GetValueOrDefault(replica.Group)?.Index ?? 0))
            {
                _latest[replica.Group] = now;
            }
        }

        cluster.Applied += OnApplied;
    }

    private static GroupConstants FactsOf(IStateReader rows) => GroupConstants.Decode(rows.Get(GroupConstants.Key)!);

    private Dictionary<string, byte[]> RowsOf(
        RaftGroupId group,
        IStateReader rows,
        SplitProgress moved,
        bool withPieces = false
    )
    {
        IRowLayout layout =
            group.Name == SiloServices.Storage
                ? StateMachineFactory.LayoutOf(
                    new(group, 0, default, 0) { SlotRule = FactsOf(rows).Rule },
                    cluster.Mix.ServiceId
                )
                : RowKeyLayout.Instance;
        return rows.Scan((byte[])[1], (byte[])[byte.MaxValue])
            .Where(row => layout.SlotOf(row.Key) is var slot && slot >= moved.First && slot <= moved.Last)
            .Where(row => withPieces || !layout.IsPiece(row.Key))
            .ToDictionary(static row => Convert.ToHexString(row.Key), row => layout.WholeOf(row, rows.Get));
    }

    private void OnApplied(SimMachine machine, StateBatch batch)
    {
        if (
            batch.Rows.GetValueOrDefault(FactsKey) is { } stored
            && GroupConstants.Decode(stored) is { Slots: [_] } constants
        )
        {
            _owners.Add((machine.Name, constants.Incarnation));
        }

        if (
            batch.Rows.GetValueOrDefault(ProgressKey) is not { } row
            || machine.Silo!.Replicas.FirstOrDefault(one => one.Generation == batch.Generation)
                is not { Rows: { } rows, Group: var group }
        )
        {
            return;
        }

        // The first replica that gets to a step stands for all.
        var (before, now) = (_latest.GetValueOrDefault(group) ?? new(), SplitProgress.Parser.ParseFrom(row));
        if (now.Index > before.Index)
        {
            _latest[group] = now;
            if (Judge(group, rows, batch, before, now) is { } mistake)
            {
                cluster.World.Fail($"in a split, {group} {mistake}");
            }
        }
    }

    private string? Judge(
        RaftGroupId group,
        IStateReader rows,
        StateBatch batch,
        SplitProgress before,
        SplitProgress now
    )
    {
        var target = new RaftGroupId(group.Name, now.Target);
        if (now.Stage is SplitStage.Sealed)
        {
            _handovers[target] = new(now, FactsOf(rows).Incarnation, RowsOf(group, rows, now));
            var query = GrainQuery.Get((ushort)now.First, FactsOf(rows).Groups, (byte[])[0]).Encode();
            foreach (var silo in group.Name == SiloServices.Storage ? cluster.Active : [])
            {
                silo.Process.After(TimeSpan.Zero, () => cluster.World.Spawn(() => ProbeAsync(silo, target, query)));
            }
        }

        return (before.Stage, now.Stage) switch
        {
            (SplitStage.Receiving, SplitStage.Receiving)
                when now.Cursor.Span.SequenceCompareTo(before.Cursor.Span) < 0 =>
                "has taken a page that is older than its last one",
            (SplitStage.Receiving, SplitStage.Resting) when _handovers.TryGetValue(group, out var handover) =>
                CompareRows(group, rows, batch, handover),
            (SplitStage.Sealed, SplitStage.Reclaiming) when FindLacking(target) is { } silo =>
                $"deletes the moved rows before the replica of {target} on {silo} has them",
            (SplitStage.Reclaiming, SplitStage.Resting)
                when RowsOf(group, rows, before, withPieces: true).Count > 0
                    || rows.Scan((byte[])[byte.MaxValue]).Any() => "has kept moved rows, or notes of changes",
            _ => null,
        };
    }

    private string? CompareRows(RaftGroupId target, IStateReader rows, StateBatch batch, Handover handover)
    {
        cluster.World.Count(RarePaths.SplitCompared);
        handover.TargetIncarnation = FactsOf(rows).Incarnation;
        var copied = RowsOf(target, rows, handover.Seal);

        // The batch with the last page may also have the first writes of callers.
        var wrong = handover
            .Rows.Keys.Union(copied.Keys)
            .Where(key => !batch.Rows.ContainsKey(StateKeys.OfUser(Convert.FromHexString(key))))
            .FirstOrDefault(key =>
                !copied.GetValueOrDefault(key).AsSpan().SequenceEqual(handover.Rows.GetValueOrDefault(key))
            );
        return wrong is not null ? $"has taken over the slots, and differs from its source in the row {wrong}"
            : handover.TargetIncarnation == handover.SourceIncarnation
                ? "has the incarnation of its source, so it can repeat ETags"
            : null;
    }

    // Callers ask the target only once it has taken over, so they hardly ever meet a replica that is doing so.
    private async Task ProbeAsync(SimSilo silo, RaftGroupId target, byte[] query)
    {
        for (
            var count = 0;
            count < Probes && silo.Replicas.FirstOrDefault(one => one.Group == target) is { } replica;
            count++
        )
        {
            var asking = replica.QueryAsync(query);
            await Task.WhenAny(asking);
            if (
                !asking.IsCompletedSuccessfully
                || replica.Rows?.Get(GroupConstants.Key) is not { } row
                || GroupConstants.Decode(row).Slots is [_]
            )
            {
                return;
            }

            if (GrainAnswer.Decode(target, asking.Result).Result is not GrainResult.NotOwned)
            {
                cluster.World.Fail(
                    $"in a split, {target} on {silo.Name} serves a read before its last page is visible"
                );
            }

            await cluster.World.WaitAsync(cluster.Mix.DiskLatency + (cluster.Mix.NetworkLatency / 2));
        }
    }

    // The driver's catalog may be older or newer. So only the first replicas count, on silos that were never lost.
    private string? FindLacking(RaftGroupId target)
    {
        var catalog = cluster
            .Living.Where(static silo => silo.Replicas.Any())
            .Select(static silo => silo.Local.Opened.Catalog.Current)
            .Append(cluster.Catalog)
            .MaxBy(static one => one?.Version)!;
        return _handovers.GetValueOrDefault(target)?.TargetIncarnation is not { } incarnation
            ? null
            : catalog
                .MayRun(target)
                .Where(one =>
                    !one.IsLeaving && one.Replica.Value <= catalog.FamilyOf(target.Name)!.FirstNumbersOf(target.Index)
                )
                .Select(static one => one.Silo)
                .Except(
                    catalog
                        .Events.Where(static one => one.Kind is StepKind.Death or StepKind.Return)
                        .Select(static one => one.Silo)
                )
                .FirstOrDefault(silo => !catalog.BindingOf(silo)!.IsDead && !_owners.Contains((silo, incarnation)));
    }

    /// <summary>What a source had when it was sealed.</summary>
    private sealed record Handover(SplitProgress Seal, ulong SourceIncarnation, Dictionary<string, byte[]> Rows)
    {
        /// <summary>Null until the target has taken over.</summary>
        public ulong? TargetIncarnation { get; set; }
    }
}
