using Google.Protobuf;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The store to which a replica of the group is bound for good (docs/safety/history.md#bootstrap, #openings), and
/// what the voter announced at its latest start.
/// </summary>
internal sealed record VoterBinding
{
    public ReplicaId Replica { get; init; }

    /// <summary>Name of the silo.</summary>
    public string Name { get; init; } = "";

    /// <summary>
    /// The silo's name within the group: lower case, since names in configurations are case-insensitive.
    /// </summary>
    public string Key => Name.ToLowerInvariant();

    public Guid Store { get; init; }

    /// <summary>Highest open counter that a start of this voter has put into the log; 0 before the first.</summary>
    public long OpenCounter { get; init; }

    /// <summary>Random number of that start's opening; empty before the first.</summary>
    public Guid Process { get; init; }

    /// <summary>The address that the voter announced; only a hint.</summary>
    public string Address { get; init; } = "";

    /// <summary>
    /// Address of the silo that hosted that start; empty if there was none. Only a hint: voters of earlier versions
    /// don't keep it, so no command's outcome may depend on it.
    /// </summary>
    public string OwnSilo { get; init; } = "";

    public byte[] Encode() => ToSchema().ToByteArray();

    /// <exception cref="WireFormatException">The bytes are not a binding.</exception>
    public static VoterBinding Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Voter, VoterBinding>(input, Of);

    internal static VoterBinding Of(Schema.Voter read) =>
        new()
        {
            Replica = new ReplicaId(read.Replica.ToNumber()),
            Name = read.Name.ToText(),
            Store = read.Store.ToIdentity(),
            OpenCounter = read.OpenCounter.ToNumber(),
            Address = read.Address.ToText(),
            Process = read.Process.ToIdentity(),
            OwnSilo = read.OwnSilo.ToText(),
        };

    internal Schema.Voter ToSchema() =>
        new()
        {
            Replica = (ulong)Replica.Value,
            Name = Name,
            Store = Store.ToBytes(),
            OpenCounter = (ulong)OpenCounter,
            Address = Address,
            Process = Process.ToBytes(),
            OwnSilo = OwnSilo,
        };

    /// <summary>
    /// True if the given opening is neither the recorded one nor a later one: its directory was restored or copied.
    /// Equal counters don't prove the same opening, since a restored directory counts up to the same number
    /// (docs/safety/history.md#openings).
    /// </summary>
    public bool IsAheadOf(long openCounter, Guid incarnation) =>
        openCounter < OpenCounter || (openCounter == OpenCounter && incarnation != Process && Process != Guid.Empty);

    /// <inheritdoc/>
    public override string ToString() => $"{Name} (replica {Replica}, store {Store:N}#{OpenCounter}, {Address})";
}
