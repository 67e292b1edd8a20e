using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Two stopped silos of five have survived with equal logs. An audit had found the replicas on s1 damaged.</summary>
public sealed class DamagedSurvivorTests
{
    private static readonly CatalogFamily Orders = new("orders", 1, 5, 1, ["s1", "s2", "s3", "s4", "s5"]);
    private static readonly RaftGroupId First = new(Orders.Name, 0);

    private readonly MemoryLogStore[] _stores = [new(), new(), new(), new(), new()];
    private readonly Genesis _genesis;

    public DamagedSurvivorTests() =>
        _genesis = new(
            Guid.NewGuid(),
            [
                .. _stores.Select(
                    static (store, i) =>
                        new SiloBinding(new ReplicaId(i + 1), $"s{i + 1}", store.Identity.StoreId, 0, default)
                ),
            ]
        );

    [Fact]
    public async Task Each_group_continues_from_the_intact_replica()
    {
        var plan = new ClusterRecovery([await SurviveAsync(1, isRecorded: true), await SurviveAsync(2)]).Describe();
        Assert.Contains("$meta/0 continues from the replica on s2", plan);
        Assert.Contains("orders/0 continues from the replica on s2", plan);
        Assert.DoesNotContain("DAMAGED", plan);
    }

    [Fact]
    public async Task A_damage_flag_that_only_the_catalog_has_counts_too()
    {
        var plan = new ClusterRecovery([await SurviveAsync(1, isMarked: true), await SurviveAsync(2)]).Describe();
        Assert.Contains("orders/0 continues from the replica on s2", plan);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_recovery_from_the_damaged_replica_says_so(bool isRecorded)
    {
        var silo = await SurviveAsync(1, isRecorded, isMarked: !isRecorded);
        Assert.Matches("orders/0 continues from the replica on s1.*DAMAGED", new ClusterRecovery([silo]).Describe());

        var alone = new SurvivorRecovery(silo.Silo, silo.Store, silo.States);
        await alone.ReadAsync(CancellationToken.None);
        Assert.Contains("the replica of orders/0 DAMAGED", alone.Describe());
    }

    // isRecorded: the silo has noted the damage beside its logs. isMarked: its catalog marks replica 1 of orders/0.
    private async Task<SurvivorDirectory> SurviveAsync(int number, bool isRecorded = false, bool isMarked = false)
    {
        var (store, states, replica) = (_stores[number - 1], new MemoryStateStore(), new ReplicaId(number));
        var (meta, orders) = (
            await store.OpenAsync(CatalogGroups.MetaId, default),
            await store.OpenAsync(First, default)
        );
        var members = ConfState.Of(_genesis.Silos.Select(static silo => silo.Replica));
        var (batch, damaged) = (new WriteBatch(), isRecorded ? replica : ReplicaId.None);
        batch.SetMetadata(meta, MetaCodec.Encode(new MetaRecord(_genesis, [], replica, []) { Damaged = damaged }));
        batch.SetMetadata(orders, MetaCodec.Encode(new GroupRecord(Orders, replica, []) { Damaged = damaged }));
        foreach (var log in (GroupLog[])[meta, orders])
        {
            batch.SetConfState(log, members);
            batch.Append(log, [new Entry(1, 1, EntryType.EntryNormal, default)]);
        }

        await store.WriteAsync(batch);
        var machine = new MetaMachine(_genesis);
        var audit = new GroupAudit(First, AuditOutcome.Damaged, default)
        {
            Damaged = isMarked ? [new ReplicaId(1)] : [],
        };
        machine.Change(
            machine.Catalog with
            {
                Version = 1,
                FeatureLevel = FeatureLevels.Audits,
                Families = [Orders],
                Audits = machine.Catalog.Audits.Add(First, audit),
            }
        );
        await ReplicaState.Of(machine, states, meta.Generation).SaveAsync(new EntryId(1, 1), members);
        return (await SurvivorDirectory.ReadAsync($"s{number}", store, states, default))!;
    }
}
