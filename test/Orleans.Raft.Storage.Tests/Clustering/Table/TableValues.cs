using Orleans.Raft.Core;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>
/// What the membership table's group stores, with every field set that the 0.1.0 preview has; each value with how its
/// bytes are read and written again.
/// </summary>
internal static class TableValues
{
    private static readonly Guid Store = new("00112233-4455-6677-8899-aabbccddeeff");

    private static readonly SiloRow Row = new()
    {
        Silo = "127.0.0.1:11111@5",
        Status = 3,
        ProxyPort = 30000,
        SiloName = "silo-ü",
        HostName = "host",
        RoleName = "role",
        UpdateZone = -1,
        FaultZone = int.MinValue,
        StartTime = 638_000_000_000_000_000,
        AliveTime = 638_000_000_000_000_001,
        Suspicions = [new Suspicion("127.0.0.1:11112@6", 7), new Suspicion("127.0.0.1:11113@7", 0)],
        ETag = 12,
    };

    private static readonly VoterBinding Voter = new()
    {
        Replica = new ReplicaId(1),
        Name = "s1",
        Store = Store,
        OpenCounter = 3,
        Address = "127.0.0.1:1",
        Process = new Guid(7, 8, 9, new byte[8]),
        OwnSilo = "127.0.0.1:11111@5",
    };

    private static readonly TableCommand Update = new()
    {
        Kind = TableCommandKind.Update,
        Session = 300,
        Sequence = 2,
        LowWater = 1,
        Row = Row,
        Version = -5,
        VersionETag = 70_000,
        RowETag = 12,
        Alive = [new AliveReport("x", 5), new AliveReport("y", 0)],
        Before = 9,
        Nonce = Store,
        OwnSilo = "127.0.0.1:11111@5",
        Group = Store,
    };

    public static IReadOnlyDictionary<string, (byte[] Bytes, Func<byte[], byte[]> Again)> All { get; } =
        new Dictionary<string, (byte[], Func<byte[], byte[]>)>
        {
            ["row"] = (Row.Encode(), static bytes =>
                SchemaBytes.Read<Wire.TableSchema.Row, SiloRow>(bytes, SiloRow.Of).Encode()
            ),
            ["voter"] = (Voter.Encode(), static bytes => VoterBinding.Decode(bytes).Encode()),
            ["command"] = (Update.Encode(), static bytes => TableCommand.Decode(bytes).Encode()),
            ["start"] = (
                new TableCommand { Kind = TableCommandKind.VoterStarted, Voter = Voter }.Encode(),
                static bytes => TableCommand.Decode(bytes).Encode()
            ),
            ["view"] = (View.Encode(), static bytes => TableView.Decode(bytes).Encode()),
        };

    private static TableView View =>
        TableView.Empty with
        {
            Group = Store,
            Version = -5,
            VersionETag = 3,
            Rows = TableView.Empty.Rows.Add(Row.Silo, Row with { ETag = 3 }),
            Voters = TableView.Empty.Voters.Add(1, Voter),
        };
}
