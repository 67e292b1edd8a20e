using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>A silo's vote that another one is dead.</summary>
/// <param name="Silo">The silo that suspects.</param>
/// <param name="Time">Since when, in ticks of UTC.</param>
internal readonly record struct Suspicion(string Silo, long Time);

/// <summary>One row of the membership table. Immutable, so that readers on other threads may keep it.</summary>
internal sealed record SiloRow
{
    /// <summary>Status of a silo that is dead, as Orleans numbers it.</summary>
    public const int Dead = 6;

    /// <summary>The silo's address in its parsable form: the key.</summary>
    public required string Silo { get; init; }

    public int Status { get; init; }

    public int ProxyPort { get; init; }

    public string SiloName { get; init; } = "";

    public string HostName { get; init; } = "";

    public string RoleName { get; init; } = "";

    public int UpdateZone { get; init; }

    public int FaultZone { get; init; }

    public long StartTime { get; init; }

    public long AliveTime { get; init; }

    public ImmutableArray<Suspicion> Suspicions { get; init; } = [];

    /// <summary>
    /// Index of the entry that wrote the row; updates of <see cref="AliveTime"/> alone don't change it.
    /// </summary>
    public long ETag { get; init; }

    /// <summary>Nonce of the change that wrote the row; empty for changes of the 0.1.0 preview.</summary>
    public Guid Change { get; init; }

    /// <summary>Latest time at which anything was known of the silo, as Orleans reckons it for clean-up.</summary>
    public long LastKnown => Suspicions.Select(static vote => vote.Time).Append(StartTime).Append(AliveTime).Max();

    /// <summary>Whether the silo has a lease and was declared dead. Its status follows when the lease is over.</summary>
    public bool IsMarked => FaultZone < 0;

    /// <summary>Whether the silo is dead, or certain to be so soon.</summary>
    public bool HasEnded => Status == Dead || IsMarked;

    /// <summary>Whether it has ended without a regular stop, in which a silo casts the last vote against itself.</summary>
    public bool WasEvicted => IsMarked || (Status == Dead && Suspicions.LastOrDefault().Silo != Silo);

    /// <summary>
    /// The row after the silo's process has ended. A silo with a lease (its fault zone is not 0) is only marked, not
    /// declared dead: it may still be serving calls (docs/safety/voters.md#single-activation).
    /// </summary>
    public SiloRow Ended(long etag) =>
        FaultZone == 0
            ? this with
            {
                Status = Dead,
                ETag = etag,
            }
            : this with
            {
                FaultZone = Math.Min(FaultZone, unchecked(-FaultZone)),
                Suspicions = [],
                ETag = etag,
            };

    /// <inheritdoc/>
    public bool Equals(SiloRow? other) => other is not null && Encode().AsSpan().SequenceEqual(other.Encode());

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Silo, Status, ETag, AliveTime);

    public byte[] Encode() => ToSchema().ToByteArray();

    internal static SiloRow Of(Schema.Row read) =>
        new()
        {
            Silo = read.Silo.Length > 0 ? read.Silo.ToText() : throw SchemaBytes.Unexpected("a silo's address", "none"),
            Status = read.Status.ToCount(),
            ProxyPort = read.ProxyPort.ToCount(ushort.MaxValue),
            SiloName = read.SiloName.ToText(),
            HostName = read.HostName.ToText(),
            RoleName = read.RoleName.ToText(),
            UpdateZone = unchecked((int)read.UpdateZone),
            FaultZone = unchecked((int)read.FaultZone),
            StartTime = read.StartTime.ToTicks(),
            AliveTime = read.AliveTime.ToTicks(),
            Suspicions =
            [
                .. read.Suspicions.Select(static vote => new Suspicion(vote.Silo.ToText(), vote.Time.ToTicks())),
            ],
            ETag = read.Etag.ToNumber(),
            Change = read.Change.ToIdentity(),
        };

    internal Schema.Row ToSchema() =>
        new()
        {
            Silo = Silo,
            Status = (uint)Status,
            ProxyPort = (uint)ProxyPort,
            SiloName = SiloName,
            HostName = HostName,
            RoleName = RoleName,
            UpdateZone = unchecked((uint)UpdateZone),
            FaultZone = unchecked((uint)FaultZone),
            StartTime = (ulong)StartTime,
            AliveTime = (ulong)AliveTime,
            Suspicions =
            {
                Suspicions.Select(static vote => new Schema.Suspicion { Silo = vote.Silo, Time = (ulong)vote.Time }),
            },
            Etag = (ulong)ETag,
            Change = Change.ToBytes(),
        };
}
