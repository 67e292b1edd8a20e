using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a command does.</summary>
internal enum TableCommandKind
{
    /// <summary>Opened a session in the 0.1.0 preview; its id is the entry's index.</summary>
    OpenSession = 1,

    /// <summary>Inserts a row if there is none and the table's ETag is as expected.</summary>
    Insert = 2,

    /// <summary>Replaces a row if its ETag and the table's are as expected.</summary>
    Update = 3,

    /// <summary>Raises the silos' <c>IAmAlive</c> times.</summary>
    Alive = 4,

    /// <summary>Deletes rows of dead silos that were last heard of before a time.</summary>
    Cleanup = 5,

    /// <summary>Deletes all rows.</summary>
    DeleteAll = 6,

    /// <summary>A voter has started: raises its open counter and records its address.</summary>
    VoterStarted = 7,
}

/// <summary>One command of the group's log.</summary>
internal sealed record TableCommand
{
    public TableCommandKind Kind { get; init; }

    /// <summary>Session of the 0.1.0 preview under which the answer is remembered; 0 for none.</summary>
    public long Session { get; init; }

    public long Sequence { get; init; }

    /// <summary>The session's lowest unanswered sequence number: answers below it may be forgotten.</summary>
    public long LowWater { get; init; }

    public SiloRow? Row { get; init; }

    /// <summary>The table version to set.</summary>
    public int Version { get; init; }

    /// <summary>The table's ETag as the caller knows it.</summary>
    public long VersionETag { get; init; }

    /// <summary>The row's ETag as the caller knows it.</summary>
    public long RowETag { get; init; }

    public ImmutableArray<AliveReport> Alive { get; init; } = [];

    /// <summary>For clean-up, in ticks of UTC.</summary>
    public long Before { get; init; }

    /// <summary>Identifies the change, so that it is applied once however often it is sent.</summary>
    public Guid Nonce { get; init; }

    public VoterBinding? Voter { get; init; }

    /// <summary>Address of the silo in which a voter has started; empty if there is none.</summary>
    public string OwnSilo { get; init; } = "";

    /// <summary>
    /// The group whose table the caller has read: ETags and sessions are positions in that group's log. Empty if the
    /// caller has read no table.
    /// </summary>
    public Guid Group { get; init; }

    /// <summary>The cluster's id, in a voter's start; empty in starts that the 0.1.0 preview wrote.</summary>
    public string Cluster { get; init; } = "";

    public byte[] Encode() =>
        new Schema.Command
        {
            Kind = (uint)Kind,
            Session = (ulong)Session,
            Sequence = (ulong)Sequence,
            LowWater = (ulong)LowWater,
            Row = Row?.ToSchema(),
            Version = unchecked((uint)Version),
            VersionEtag = (ulong)VersionETag,
            RowEtag = (ulong)RowETag,
            Alive = { Alive.Select(static report => report.ToSchema()) },
            Before = (ulong)Before,
            Nonce = Nonce.ToBytes(),
            Voter = Voter?.ToSchema(),
            OwnSilo = OwnSilo,
            Group = Group.ToBytes(),
            Cluster = Cluster,
        }.ToByteArray();

    /// <summary>Reads a command; from untrusted bytes too.</summary>
    /// <exception cref="WireFormatException">The bytes are not a command of a known kind.</exception>
    public static TableCommand Decode(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Command, TableCommand>(input, Of);

    private static TableCommand Of(Schema.Command read)
    {
        var kind = (TableCommandKind)read.Kind.ToCount((int)TableCommandKind.VoterStarted);
        if (
            kind == 0
            || (kind is TableCommandKind.Insert or TableCommandKind.Update && read.Row is null)
            || (kind is TableCommandKind.VoterStarted && read.Voter is null)
        )
        {
            throw SchemaBytes.Unexpected("a command with its row or voter", $"kind {read.Kind} without");
        }

        return new TableCommand
        {
            Kind = kind,
            Session = read.Session.ToNumber(),
            Sequence = read.Sequence.ToNumber(),
            LowWater = read.LowWater.ToNumber(),
            Row = read.Row is null ? null : SiloRow.Of(read.Row),
            Version = unchecked((int)read.Version),
            VersionETag = read.VersionEtag.ToNumber(),
            RowETag = read.RowEtag.ToNumber(),
            Alive = [.. read.Alive.Select(AliveReport.Of)],
            Before = read.Before.ToTicks(),
            Nonce = read.Nonce.ToIdentity(),
            Voter = read.Voter is null ? null : VoterBinding.Of(read.Voter),
            OwnSilo = read.OwnSilo.ToText(),
            Group = read.Group.ToIdentity(),
            Cluster = read.Cluster.ToText(),
        };
    }

    /// <inheritdoc/>
    public override string ToString() => $"{Kind} session={Session} sequence={Sequence} {Row?.Silo}{Voter}";
}
