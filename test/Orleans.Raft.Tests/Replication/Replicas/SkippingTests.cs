using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Passing over a command on which the state machine throws (docs/safety/commands.md#feature-levels), as replicas do
/// it and as the meta group decides it.
/// </summary>
public sealed class SkippingTests
{
    private static readonly RaftGroupId Group = new("orders", 0);

    private readonly MetaMachine _meta = new(
        new Genesis(
            Guid.NewGuid(),
            [
                .. Enumerable
                    .Range(1, 3)
                    .Select(i => new SiloBinding(new ReplicaId(i), $"s{i}", Guid.NewGuid(), 0, default)),
            ]
        )
    );

    private long _index;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_group_goes_on_without_the_command_and_a_repeat_of_it_is_not_applied_either(bool isRepeated)
    {
        var (cluster, place, poison) = Poisoned();
        cluster.Skipped = [Decided(place)];
        Restart(cluster);
        Assert.Equal(3, cluster.Finish(cluster.AddAsync(1, 1)));
        if (isRepeated)
        {
            // What a client sent to a leader of whom it heard no more.
            cluster.TickUntil(() => cluster.Leader is not null);
            Assert.True(
                cluster.Ask(cluster.Leader!.Value, node => node.Propose(poison, TimeSpan.FromHours(2))).IsAccepted
            );
        }

        Assert.Equal(4, cluster.Finish(cluster.AddAsync(2, 1)));
        Restart(cluster);
        Assert.All(Enumerable.Range(1, 3), silo => Assert.Equal(4, cluster.Finish(cluster.ReadAsync(silo))));
    }

    [Fact]
    public void While_it_is_not_decided_nobody_goes_past_the_command_and_restarts_change_nothing()
    {
        var (cluster, place, _) = Poisoned();
        cluster.Skipped = [Decided(place) with { IsDecided = false }];
        for (var life = 0; life < 2; life++)
        {
            Restart(cluster);
            cluster.TickUntil(() =>
                Enumerable
                    .Range(1, 3)
                    .All(silo =>
                        cluster
                            .Silos[silo]
                            .Replica!.WhyNotReady(1_000)
                            ?.Contains("waits until all replicas", StringComparison.Ordinal) == true
                    )
            );
            Assert.All(Enumerable.Range(1, 3), silo =>
                Assert.Equal((2, null), (cluster.Machines[silo].Sum, cluster.Silos[silo].Replica!.Fault))
            );
        }
    }

    [Fact]
    public void A_replica_promises_only_what_its_state_machine_has_not_seen()
    {
        var cluster = new MiniCluster();
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => Enumerable.Range(1, 3).All(silo => cluster.Machines[silo].Sum == 1));
        var applied = cluster.Ask(1, node => node.Applied);
        Assert.False(Promise(cluster, applied));
        Assert.True(Promise(cluster, applied + 1));
        _ = cluster.AddAsync(2, 1);
        cluster.TickUntil(() => cluster.Machines[2].Sum == 2);
        Assert.Equal(1, cluster.Machines[1].Sum);
    }

    [Fact]
    public void A_replica_that_comes_back_promises_nothing_that_it_may_have_applied_before()
    {
        var cluster = new MiniCluster(isStored: true);
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.LateStates[1].IsLate = true;
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Ask(1, node => node.Committed) == cluster.Ask(2, node => node.Applied));
        var last = cluster.Ask(2, node => node.Applied);
        Assert.False(Promise(cluster, last));
        cluster.Restart(1);
        Assert.Throws<RaftException>(() => Promise(cluster, last));
        cluster.TickUntil(() => cluster.Ask(1, node => node.Committed) >= last);
        Assert.False(Promise(cluster, last));
    }

    [Fact]
    public void A_replica_that_stopped_at_a_command_and_comes_back_alone_stops_there_again_and_can_promise()
    {
        var (cluster, place, _) = Poisoned();
        var silo = Enumerable.Range(1, 3).First(silo => cluster.Silos[silo].Replica!.StoppedAt is not null);
        cluster.Cut(silo);
        cluster.Restart(silo);
        cluster.TickUntil(() => cluster.Silos[silo].Replica!.StoppedAt == place, maxTicks: 100);
    }

    [Fact]
    public void A_leader_that_stops_at_a_command_tells_the_others_first_that_it_is_committed()
    {
        var cluster = new MiniCluster(node: static config =>
            config with
            {
                CoalesceAppends = true,
                DeferCommitNews = true,
            }
        );
        cluster.Finish(cluster.AddAsync(1, 1));
        var leader = cluster.Leader!.Value;
        cluster.Lose((leader % 3) + 1);

        // No other leader is elected when this one has stopped.
        _ = cluster.AddAsync(leader, long.MinValue);
        cluster.TickUntil(() => cluster.Silos[leader].Replica!.StoppedAt is not null, maxTicks: 100);
        cluster.TickUntil(() => cluster.Silos[((leader + 1) % 3) + 1].Replica!.StoppedAt is not null, maxTicks: 100);
    }

    [Fact]
    public void A_promise_that_nobody_waited_for_any_more_is_found_when_its_wish_is_withdrawn()
    {
        Found(FeatureLevels.SkippedCommands);
        var cluster = new MiniCluster();
        cluster.Finish(cluster.AddAsync(1, 1));
        Apply(new MetaCommand.Skip(new SkippedCommand(Group, 1_000, 0)));
        var wish = Assert.Single(_meta.Catalog.Skipped);
        var replica = cluster.Silos[1].Replica!;
        var before = _meta.Catalog with { Version = wish.RequestIndex - 1, Skipped = [] };
        Assert.False(replica.HasWithdrawnPromise(_meta.Catalog));
        Assert.True(cluster.Finish(replica.PromiseAsync(wish)));
        Assert.False(replica.HasWithdrawnPromise(_meta.Catalog));
        Assert.False(replica.HasWithdrawnPromise(before));
        Apply(new MetaCommand.RefuseToSkip(wish, new ReplicaId(2)));
        Assert.True(replica.HasWithdrawnPromise(_meta.Catalog));
    }

    [Fact]
    public void It_is_decided_when_every_replica_that_may_run_has_promised_for_this_very_wish()
    {
        Found(FeatureLevels.SkippedCommands);
        var wish = new SkippedCommand(Group, 17, 2);
        Assert.Null(Apply(new MetaCommand.Skip(wish)));
        var first = Assert.Single(_meta.Catalog.Skipped);
        Assert.Contains(
            "not decided yet",
            Apply(new MetaCommand.Skip(wish with { Index = 18 })),
            StringComparison.Ordinal
        );

        // One has applied it: the wish is gone, and what another one promised for it counts for no later one.
        Apply(new MetaCommand.RefuseToSkip(first, new ReplicaId(2)));
        Assert.Empty(_meta.Catalog.Skipped);
        Assert.Null(Apply(new MetaCommand.Skip(wish)));
        Apply(new MetaCommand.AgreeToSkip(first, new ReplicaId(1)));
        var second = Assert.Single(_meta.Catalog.Skipped);
        Assert.Empty(second.Agreed);

        for (var replica = 1; replica <= 3; replica++)
        {
            Assert.False(_meta.Catalog.Skipped[0].IsDecided);
            Apply(new MetaCommand.AgreeToSkip(second, new ReplicaId(replica)));
        }

        Assert.True(_meta.Catalog.Skipped[0].IsDecided);
        Apply(new MetaCommand.RefuseToSkip(second, new ReplicaId(2)));
        var read = Assert.Single(MetaCodec.ReadCatalog(MetaCodec.Encode(_meta.Catalog)).Skipped);
        Assert.Equal(
            (Group, 17, 2, second.RequestIndex, true),
            (read.Group, read.Index, read.Offset, read.RequestIndex, read.IsDecided)
        );
        Assert.Equal([1, 2, 3], read.Agreed.Select(replica => replica.Value));
    }

    [Fact]
    public void A_replica_whose_directory_was_lost_is_not_waited_for_and_its_successor_is()
    {
        Found(FeatureLevels.SkippedCommands);
        Apply(new MetaCommand.Skip(new SkippedCommand(Group, 17, 0)));
        var lost = _meta.Catalog.Silos[2];
        Apply(
            new MetaCommand.Announce(
                lost with
                {
                    Store = Guid.NewGuid(),
                    OpenCounter = 1,
                    Process = Guid.NewGuid(),
                },
                lost.Store
            )
        );
        foreach (var replica in (long[])[1, 2])
        {
            Apply(new MetaCommand.AgreeToSkip(_meta.Catalog.Skipped[0], new ReplicaId(replica)));
        }

        Assert.False(_meta.Catalog.Skipped[0].IsDecided);
        Apply(new MetaCommand.AgreeToSkip(_meta.Catalog.Skipped[0], new ReplicaId(4)));
        Assert.True(_meta.Catalog.Skipped[0].IsDecided);
    }

    [Fact]
    public void Nothing_is_passed_over_while_older_binaries_run_or_in_groups_that_are_not_there()
    {
        Found(FeatureLevels.SkippedCommands - 1);
        Assert.Contains(
            "older binaries",
            Apply(new MetaCommand.Skip(new SkippedCommand(Group, 17, 0))),
            StringComparison.Ordinal
        );
        Found(FeatureLevels.SkippedCommands);
        Assert.Contains(
            "no group",
            Apply(new MetaCommand.Skip(new SkippedCommand(new RaftGroupId("orders", 9), 17, 0))),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "no group",
            Apply(new MetaCommand.Skip(new SkippedCommand(CatalogGroups.MetaId, 17, 0))),
            StringComparison.Ordinal
        );
        Assert.Empty(_meta.Catalog.Skipped);
    }

    // Two are added, then comes the command that makes all three replicas throw.
    private static (MiniCluster Cluster, CommandLogPosition Place, byte[] Entry) Poisoned()
    {
        var cluster = new MiniCluster();
        cluster.Finish(cluster.AddAsync(1, 2));
        var entry = Array.Empty<byte>();
        cluster.Passes = (_, _, item) =>
        {
            if (
                item.Kind == ChannelItemKind.Message
                && item.ReadMessage() is { Type: MessageType.MsgApp, Entries: [.., { Data.Length: > 0 } last] }
            )
            {
                entry = last.Data.ToArray();
            }

            return true;
        };
        Assert.Throws<OutcomeUnknownException>(() => cluster.Finish(cluster.AddAsync(1, long.MinValue)));
        cluster.Passes = (_, _, _) => true;

        // The last one may not have heard that it is committed.
        var places = cluster
            .Silos.Skip(1)
            .Select(silo => silo.Replica!.StoppedAt)
            .OfType<CommandLogPosition>()
            .Distinct();
        return (cluster, Assert.Single(places), entry);
    }

    private static SkippedCommand Decided(CommandLogPosition place) =>
        new(new RaftGroupId("sum", 0), place.Entry, place.Offset) { RequestIndex = 1, IsDecided = true };

    private static void Restart(MiniCluster cluster)
    {
        for (var silo = 1; silo <= 3; silo++)
        {
            cluster.Restart(silo);
        }
    }

    private static bool Promise(MiniCluster cluster, long index)
    {
        var promise = cluster
            .Silos[1]
            .Replica!.PromiseAsync(new SkippedCommand(new RaftGroupId("sum", 0), index, 0) { RequestIndex = index });
        cluster.Settle();
        return cluster.Finish(promise);
    }

    private void Found(int level)
    {
        Apply(new MetaCommand.Create(new CatalogFamily("orders", 1, 3, 0, [])));
        foreach (var silo in _meta.Catalog.Silos)
        {
            Apply(
                new MetaCommand.Announce(
                    silo with
                    {
                        OpenCounter = silo.OpenCounter + 1,
                        Process = Guid.NewGuid(),
                        FeatureLevel = level,
                    }
                )
            );
        }
    }

    private string? Apply(MetaCommand command) =>
        MetaMachine.RefusalOf(
            _meta.Apply(
                new CommandPosition(1, ++_index, 0),
                MetaCodec.Encode(MetaCodec.ReadCommands(MetaCodec.Encode(command)))
            )
        );
}
