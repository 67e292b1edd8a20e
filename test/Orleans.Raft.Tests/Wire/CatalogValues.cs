using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Tests.Wire;

/// <summary>Values of the catalog and of silos' records, with every field set that the 0.1.0 preview has.</summary>
internal static class CatalogValues
{
    private static readonly Guid Store = new("00112233-4455-6677-8899-aabbccddeeff");
    private static readonly RaftGroupId Group = new("orders", 17);

    private static readonly SiloBinding Founder = new(
        new ReplicaId(1),
        "s1",
        Store,
        300,
        new Guid(7, 8, 9, new byte[8])
    )
    {
        FeatureLevel = 4,
    };

    private static readonly SiloBinding Late = new(default, "silo-ü", Store, 0, default)
    {
        IsRetired = true,
        IsGone = true,
    };

    private static readonly CatalogFamily Family = new("orders", 100, 3, 5, ["s1", "s2", "s3"]);

    private static readonly PlacedReplica Staying = new(new ReplicaId(2), "s2", Store, false);

    private static readonly PlacedReplica Leaving = new(new ReplicaId(300), "s1", default, true);

    private static readonly SkippedCommand Skipped = new(Group, 70_000, 2)
    {
        RequestIndex = 12,
        Agreed = [new(1), new(300)],
        IsDecided = true,
    };

    private static readonly Genesis Genesis = new(Store, [Founder, Late]);

    /// <summary>Each value with how its bytes are read and written again.</summary>
    public static IReadOnlyDictionary<string, (byte[] Bytes, Func<byte[], byte[]> Again)> All { get; } =
        new Dictionary<string, (byte[], Func<byte[], byte[]>)>
        {
            ["genesis"] = (MetaCodec.Encode(Genesis), Again(MetaCodec.ReadGenesis, MetaCodec.Encode)),
            ["genesis-recovered"] = (
                MetaCodec.Encode(Genesis with { Incarnation = new Guid(1, 2, 3, new byte[8]), Origin = Store }),
                Again(MetaCodec.ReadGenesis, MetaCodec.Encode)
            ),
            ["catalog"] = (
                MetaCodec.Encode(
                    new Catalog(
                        Store,
                        70_000,
                        [Founder, Late],
                        [Family, new CatalogFamily("$reminders", 1, 1, 0, [])],
                        System
                            .Collections.Immutable.ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty.Add(
                                Group,
                                new GroupPlacement(Group, 301, [Staying, Leaving], [new(1), new(3)])
                            )
                            .Add(new("orders", 3), new GroupPlacement(new("orders", 3), 4, [Staying], []))
                            .Add(new("carts", 9), new GroupPlacement(new("carts", 9), 4, [], [new(1)]))
                    )
                    {
                        FeatureLevel = 4,
                        Skipped = [Skipped],
                    }
                ),
                Again(MetaCodec.ReadCatalog, MetaCodec.Encode)
            ),
            ["record"] = (
                MetaCodec.Encode(
                    new MetaRecord(Genesis, ["orders", "carts"], new ReplicaId(2), [Staying, Leaving])
                    {
                        IsRecovering = true,
                        Registered = 0,
                    }
                ),
                Again(MetaCodec.ReadRecord, MetaCodec.Encode)
            ),
            ["record-of-no-replica"] = (
                MetaCodec.Encode(new MetaRecord(Genesis, [], default, [])),
                Again(MetaCodec.ReadRecord, MetaCodec.Encode)
            ),
            ["group-record"] = (
                MetaCodec.Encode(new GroupRecord(Family, new ReplicaId(2), [Staying, Leaving]) { Skipped = [Skipped] }),
                Again(MetaCodec.ReadGroupRecord, MetaCodec.Encode)
            ),
            ["command"] = (
                MetaCodec.Encode(
                    new MetaCommand.Create(Family),
                    new MetaCommand.Announce(Founder, Store),
                    new MetaCommand.Move
                    {
                        Changes =
                        [
                            new PlacementChange(Group, ["s4", "s5"], ["s1"]),
                            new PlacementChange(Group, [], []),
                        ],
                        Retire = "s1",
                        Admit = "s4",
                        IsGone = true,
                    },
                    new MetaCommand.Forget(Group, new ReplicaId(3)),
                    new MetaCommand.AgreeToSkip(Skipped, new ReplicaId(1)),
                    new MetaCommand.RefuseToSkip(Skipped, new ReplicaId(2))
                ),
                Again(MetaCodec.ReadCommands, MetaCodec.Encode)
            ),
            ["command-without-anything"] = (
                MetaCodec.Encode(new MetaCommand.Move()),
                Again(MetaCodec.ReadCommands, MetaCodec.Encode)
            ),
            ["session"] = (
                SessionCodec.Encode(new SessionValue(Store, "s1", 1, 70_000)),
                Again(SessionCodec.Read, static value => SessionCodec.Encode(value))
            ),
        };

    private static Func<byte[], byte[]> Again<T>(Func<ReadOnlyMemory<byte>, T> read, Func<T, byte[]> write) =>
        bytes => write(read(bytes));
}
