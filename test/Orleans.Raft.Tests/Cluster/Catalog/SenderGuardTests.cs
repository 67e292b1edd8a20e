using System.Collections.Immutable;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Which lives of a silo's store speak for its replicas (docs/safety/history.md#bootstrap, #openings,
/// #replica-numbers).</summary>
public sealed class SenderGuardTests
{
    private static readonly Guid Store = new(3, 0, 0, new byte[8]);
    private static readonly Guid Process = new(7, 0, 0, new byte[8]);
    private static readonly GroupDescriptor Group = new(
        new RaftGroupId("g", 0),
        1,
        [new GroupMember(new ReplicaId(3), "s3")]
    )
    {
        Removed = [new ReplicaId(9)],
    };

    private static readonly Catalog Catalog = Announced(4, Process);

    [Theory]
    [InlineData(5, 8, null)]
    [InlineData(4, 7, null)]
    [InlineData(3, 7, "opened since")]
    [InlineData(4, 8, "another process")]
    public void A_life_is_heard_unless_the_cluster_knows_a_later_one_or_another_process_of_it(
        long opening,
        int process,
        string? why
    ) => Check(why, Catalog, new ReplicaIncarnation(Store, opening, 1), new Guid(process, 0, 0, new byte[8]));

    [Fact]
    public void Another_store_is_not_heard_and_an_unknown_replica_is() =>
        Assert.Multiple(
            () => Check("whose store is", Catalog, new ReplicaIncarnation(Guid.NewGuid(), 9, 1), Process),
            () => Check(null, Catalog, new ReplicaIncarnation(Guid.NewGuid(), 9, 1), Process, replica: 8),
            () => Check("removed", Catalog, new ReplicaIncarnation(Store, 5, 1), Process, replica: 9)
        );

    [Theory]
    [InlineData(3L, "earlier copy")]
    [InlineData(4L, null)]
    [InlineData(6L, null)]
    [InlineData(null, null)]
    public void An_earlier_copy_is_not_heard_however_often_it_was_opened(long? registered, string? why) =>
        Check(why, Catalog, new ReplicaIncarnation(Store, 7, 1), Process, registered: registered);

    [Fact]
    public void A_directory_that_older_binaries_used_for_a_while_is_no_earlier_copy()
    {
        // They registered it in opening 4 and did not note that in it.
        var former = Catalog with
        {
            Silos = [Catalog.Silos[0] with { FeatureLevel = FeatureLevels.RecordedRegistrations - 1 }],
        };
        Check(null, former, new ReplicaIncarnation(Store, 5, 1), Process, registered: 3);
    }

    [Fact]
    public void Before_a_silo_has_registered_whoever_has_its_store_is_heard() =>
        Check(null, Announced(0, default), new ReplicaIncarnation(Store, 1, 1), Process);

    private static void Check(
        string? why,
        Catalog catalog,
        ReplicaIncarnation life,
        Guid process,
        int replica = 3,
        long? registered = null
    )
    {
        var item = new ChannelItem("g", 0, 1, new ReplicaId(replica), new ReplicaId(1), life, default);
        var answer = SenderGuard.WhyRefused(catalog, Group, item, new PeerProcess(process, registered));
        if (why is null)
        {
            Assert.Null(answer);
        }
        else
        {
            Assert.Contains(why, answer, StringComparison.Ordinal);
        }
    }

    private static Catalog Announced(long opening, Guid process) =>
        new(
            Guid.NewGuid(),
            1,
            [new SiloBinding(new ReplicaId(3), "s3", Store, opening, process) { FeatureLevel = FeatureLevels.Known }],
            [],
            ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty
        );
}
