using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>The table at one position of the log: immutable, for readers on other threads.</summary>
/// <param name="Version">As the last writer set it; 0 before the first.</param>
/// <param name="VersionETag">Index of the entry that set it.</param>
/// <param name="Rows">By silo, in ordinal order, so that every replica encodes the same bytes.</param>
/// <param name="Voters">The replicas of the group, and the address that each announced.</param>
internal sealed record TableView(
    int Version,
    long VersionETag,
    ImmutableSortedDictionary<string, SiloRow> Rows,
    ImmutableSortedDictionary<long, VoterBinding> Voters
)
{
    private const int Format = 1;

    /// <summary>A table without rows.</summary>
    public static readonly TableView Empty = new(
        0,
        1,
        ImmutableSortedDictionary.Create<string, SiloRow>(StringComparer.Ordinal),
        ImmutableSortedDictionary<long, VoterBinding>.Empty
    );

    /// <summary>The group that holds the table; empty if unknown.</summary>
    public Guid Group { get; init; }

    /// <summary>Whether a silo has a replica of the group.</summary>
    public bool HasVoter(string name) =>
        Voters.Values.Any(voter => string.Equals(voter.Name, name, StringComparison.OrdinalIgnoreCase));

    public byte[] Encode() => ToSchema().ToByteArray();

    /// <exception cref="WireFormatException">The bytes are not a table, or have a later format.</exception>
    public static TableView Decode(ReadOnlyMemory<byte> input) => SchemaBytes.Read<Schema.State, TableView>(input, Of);

    internal Schema.State ToSchema() =>
        new()
        {
            Format = Format,
            Incarnation = Group.ToBytes(),
            Version = unchecked((uint)Version),
            VersionEtag = (ulong)VersionETag,
            Rows = { Rows.Values.Select(static row => row.ToSchema()) },
            Voters = { Voters.Values.Select(static voter => voter.ToSchema()) },
        };

    internal static TableView Of(Schema.State read)
    {
        if (read.Format != Format)
        {
            throw SchemaBytes.Unexpected(
                $"a table of format {Format}",
                $"format {read.Format}; a newer version of the package wrote it: upgrade"
            );
        }

        var rows = read.Rows.Select(SiloRow.Of).Select(static row => KeyValuePair.Create(row.Silo, row));
        var voters = read
            .Voters.Select(VoterBinding.Of)
            .Select(static voter => KeyValuePair.Create(voter.Replica.Value, voter));
        return new TableView(
            unchecked((int)read.Version),
            read.VersionEtag.ToNumber(),
            Empty.Rows.SetItems(rows),
            Empty.Voters.SetItems(voters)
        )
        {
            Group = read.Incarnation.ToIdentity(),
        };
    }
}
