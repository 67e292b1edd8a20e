using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>
/// Encodes and reads the catalog's values and commands, and what silos keep beside their logs (<c>meta.proto</c>),
/// through the generated classes. Equal values give equal bytes.
/// </summary>
internal static partial class MetaCodec
{
    /// <summary>Encodes a genesis.</summary>
    public static byte[] Encode(Genesis value) => ToSchema(value).ToByteArray();

    /// <summary>Encodes a catalog.</summary>
    public static byte[] Encode(Catalog value) =>
        new Schema.Catalog
        {
            Cluster = value.Cluster.ToBytes(),
            Version = (ulong)value.Version,
            BackupMetadata = value.BackupMetadata,
            Silos = { value.Silos.Select(ToSchema) },
            Families = { value.Families.Select(ToSchema) },
            Placements =
            {
                value.Placements.Values.OrderBy(placement => placement.Group, RaftGroupId.Order).Select(ToSchema),
            },
            FeatureLevel = (uint)value.FeatureLevel,
            Skipped = { value.Skipped.Select(ToSchema) },
            Audits = { value.Audits.Values.OrderBy(audit => audit.Group, RaftGroupId.Order).Select(ToSchema) },
            ControlFactor = (uint)value.ControlFactor,
            PausedUntil = (ulong)value.PausedUntil.UtcTicks,
            Targets = { value.Targets.Select(ToSchema) },
            Events = { value.Events.Select(ToSchema) },
            Dropped = { value.Dropped.Select(ToSchema) },
        }.ToByteArray();

    /// <summary>Encodes a placement.</summary>
    public static byte[] Encode(GroupPlacement value) => ToSchema(value).ToByteArray();

    /// <summary>Encodes an audit.</summary>
    public static byte[] Encode(GroupAudit value) => ToSchema(value).ToByteArray();

    /// <summary>Encodes a silo's own record.</summary>
    public static byte[] Encode(MetaRecord value) =>
        new Schema.MetaRecord
        {
            Genesis = ToSchema(value.Genesis),
            CreatedFamilies = { value.CreatedFamilies },
            Replica = ToSchema(value.Replica),
            Members = { value.Members.Select(ToSchema) },
            IsRecovering = value.IsRecovering,
            Registered = (ulong)(value.Registered + 1 ?? 0),
            Copies = value.Copies.ToSchema(),
            Dropped = { value.Dropped.Select(ToSchema) },
            Unregistered = { value.Unregistered },
            Damaged = ToSchema(value.Damaged),
        }.ToByteArray();

    /// <summary>Encodes what is kept beside a group's log.</summary>
    public static byte[] Encode(GroupRecord value) =>
        new Schema.GroupRecord
        {
            Family = ToSchema(value.Family),
            Replica = ToSchema(value.Replica),
            Members = { value.Members.Select(ToSchema) },
            Skipped = { value.Skipped.Select(ToSchema) },
            RecoveredAt = (ulong)value.RecoveredAt,
            Damaged = ToSchema(value.Damaged),
        }.ToByteArray();

    /// <summary>Reads a genesis.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static Genesis ReadGenesis(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Genesis, Genesis>(input, ToValue);

    /// <summary>Reads a catalog.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static Catalog ReadCatalog(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.Catalog, Catalog>(input, ToValue);

    /// <summary>Reads a silo's own record.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static MetaRecord ReadRecord(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.MetaRecord, MetaRecord>(input, static read => new(
                ToValue(read.Genesis ?? throw SchemaBytes.Unexpected("a genesis", "none")),
                [.. read.CreatedFamilies],
                ToReplica(read.Replica),
                [.. read.Members.Select(ToValue)]
            )
            {
                IsRecovering = read.IsRecovering,
                Registered = read.Registered == 0 ? null : read.Registered.ToNumber() - 1,
                Copies = RestoredCopyState.Of(read.Copies),
                Dropped = [.. read.Dropped.Select(ToValue)],
                Unregistered = [.. read.Unregistered],
                Damaged = ToReplica(read.Damaged),
            });

    /// <summary>Reads what is kept beside a group's log.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static GroupRecord ReadGroupRecord(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.GroupRecord, GroupRecord>(input, static read => new(
                ToValue(read.Family ?? new()),
                ToReplica(read.Replica),
                [.. read.Members.Select(ToValue)]
            )
            {
                Skipped = [.. read.Skipped.Select(ToValue)],
                RecoveredAt = read.RecoveredAt.ToNumber(),
                Damaged = ToReplica(read.Damaged),
            });

    private static Schema.Genesis ToSchema(Genesis value) =>
        new()
        {
            Incarnation = value.Incarnation.ToBytes(),
            Silos = { value.Silos.Select(ToSchema) },
            Origin = (value.Origin == value.Incarnation ? default : value.Origin).ToBytes(),
            FeatureLevel = (uint)value.FeatureLevel,
        };

    private static Genesis ToValue(Schema.Genesis read)
    {
        var genesis = new Genesis(read.Incarnation.ToIdentity(), [.. read.Silos.Select(ToValue)])
        {
            FeatureLevel = read.FeatureLevel.ToCount(),
        };
        return read.Origin.IsEmpty ? genesis : genesis with { Origin = read.Origin.ToIdentity() };
    }

    private static Catalog ToValue(Schema.Catalog read) =>
        new(
            read.Cluster.ToIdentity(),
            read.Version.ToNumber(),
            [.. read.Silos.Select(ToValue)],
            [.. read.Families.Select(ToValue)],
            ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty.SetItems(
                read.Placements.Where(static placement => placement.Group != Barrier)
                    .Select(ToValue)
                    .Select(placement => KeyValuePair.Create(placement.Group, placement))
            )
        )
        {
            FeatureLevel = read.FeatureLevel.ToCount(),
            BackupMetadata = read.BackupMetadata,
            Skipped = [.. read.Skipped.Select(ToValue)],
            Audits = ImmutableDictionary<RaftGroupId, GroupAudit>.Empty.SetItems(
                read.Audits.Select(ToValue).Select(audit => KeyValuePair.Create(audit.Group, audit))
            ),
            ControlFactor = read.ControlFactor.ToCount(),
            PausedUntil = ToTime(read.PausedUntil),
            Targets = [.. read.Targets.Select(ToValue)],
            Events = [.. read.Events.Select(ToValue)],
            Dropped = [.. read.Dropped.Select(ToValue)],
        };

    private static DateTimeOffset ToTime(ulong ticks) =>
        new(Math.Min(ticks.ToNumber(), DateTimeOffset.MaxValue.UtcTicks), TimeSpan.Zero);

    private static Schema.SiloBinding ToSchema(SiloBinding value) =>
        new()
        {
            Replica = ToSchema(value.Replica),
            Silo = value.Silo,
            Store = value.Store.ToBytes(),
            OpenCounter = (ulong)value.OpenCounter,
            Process = value.Process.ToBytes(),
            IsRetired = value.IsRetired,
            FeatureLevel = (uint)value.FeatureLevel,
            IsGone = value.IsGone,
            HolderSetting = (uint)value.HolderSetting,
            IsAdded = value.IsAdded,
            Zone = value.Zone,
            IsDead = value.IsDead,
            AwaitsRemoval = value.AwaitsRemoval,
        };

    private static SiloBinding ToValue(Schema.SiloBinding read) =>
        new(
            ToReplica(read.Replica),
            read.Silo,
            read.Store.ToIdentity(),
            read.OpenCounter.ToNumber(),
            read.Process.ToIdentity()
        )
        {
            IsRetired = read.IsRetired,
            FeatureLevel = read.FeatureLevel.ToCount(),
            IsGone = read.IsGone,
            HolderSetting = ToHolderSetting(read.HolderSetting),
            IsAdded = read.IsAdded,
            Zone = read.Zone,
            IsDead = read.IsDead,
            AwaitsRemoval = read.AwaitsRemoval,
        };

    private static Schema.CatalogFamily ToSchema(CatalogFamily value) =>
        new()
        {
            Name = value.Name,
            Groups = (uint)value.Groups,
            ReplicationFactor = (uint)value.ReplicationFactor,
            Incarnation = (ulong)value.Incarnation,
            Silos = { value.Silos },
            SlotRule = (uint)value.SlotRule,
            Splits = { value.Splits.Select(ToSchema) },
            UsedNumbers = (uint)value.UsedNumbers,
        };

    private static CatalogFamily ToValue(Schema.CatalogFamily read) =>
        new(
            read.Name,
            read.Groups.ToCount(),
            read.ReplicationFactor.ToCount(),
            read.Incarnation.ToNumber(),
            [.. read.Silos]
        )
        {
            SlotRule = (SlotRule)read.SlotRule.ToCount(),
            Splits = read.Splits.Count == 0 ? [] : [.. read.Splits.Select(ToValue)],
            UsedNumbers = read.UsedNumbers.ToCount(),
        };

    private static Schema.DroppedFamily ToSchema(DroppedFamily value) =>
        new()
        {
            Name = value.Name,
            Incarnation = (ulong)value.Incarnation,
            UsedNumbers = (uint)value.UsedNumbers,
        };

    private static DroppedFamily ToValue(Schema.DroppedFamily read) =>
        new(read.Name, read.Incarnation.ToNumber(), read.UsedNumbers.ToCount());

    private static Schema.PlacedReplica ToSchema(PlacedReplica value) =>
        new()
        {
            Replica = ToSchema(value.Replica),
            Silo = value.Silo,
            Store = value.Store.ToBytes(),
            IsLeaving = value.IsLeaving,
        };

    private static PlacedReplica ToValue(Schema.PlacedReplica read) =>
        new(ToReplica(read.Replica), read.Silo, read.Store.ToIdentity(), read.IsLeaving);

    private static Schema.GroupPlacement ToSchema(GroupPlacement value) =>
        new()
        {
            Group = value.Group.ToString(),
            NextReplica = (ulong)value.NextReplica,
            Replicas = { value.Replicas.Select(ToSchema) },
            Removed = { value.Removed.Select(ToSchema) },
            RecoveredAt = (ulong)value.RecoveredAt,
            IsPinned = value.IsPinned,
            IsEmptied = value.IsEmptied,
        };

    private static GroupPlacement ToValue(Schema.GroupPlacement read) =>
        new(
            ToGroup(read.Group),
            read.NextReplica.ToNumber(),
            [.. read.Replicas.Select(ToValue)],
            [.. read.Removed.Select(ToReplica)]
        )
        {
            RecoveredAt = read.RecoveredAt.ToNumber(),
            IsPinned = read.IsPinned,
            IsEmptied = read.IsEmptied,
        };

    private static Schema.PlacementChange ToSchema(PlacementChange value) =>
        new()
        {
            Group = value.Group.ToString(),
            Add = { value.Add },
            Leave = { value.Leave },
        };

    private static PlacementChange ToValue(Schema.PlacementChange read) =>
        new(ToGroup(read.Group), [.. read.Add], [.. read.Leave]);

    private static Schema.SkippedCommand ToSchema(SkippedCommand value) =>
        new()
        {
            Group = value.Group.ToString(),
            Index = (ulong)value.Index,
            Offset = (uint)value.Offset,
            RequestIndex = (ulong)value.RequestIndex,
            Agreed = { value.Agreed.Select(ToSchema) },
            IsDecided = value.IsDecided,
        };

    private static SkippedCommand ToValue(Schema.SkippedCommand read) =>
        new(ToGroup(read.Group), read.Index.ToNumber(), read.Offset.ToCount())
        {
            RequestIndex = read.RequestIndex.ToNumber(),
            Agreed = [.. read.Agreed.Select(ToReplica)],
            IsDecided = read.IsDecided,
        };

    private static ulong ToSchema(ReplicaId replica) => (ulong)replica.Value;

    private static ReplicaId ToReplica(ulong read) => new(read.ToNumber());

    private static RaftGroupId ToGroup(string read) =>
        RaftGroupId.TryParse(read, out var group) ? group : throw SchemaBytes.Unexpected("a group", $"'{read}'");

    private static Schema.GroupSplit ToSchema(GroupSplit value) =>
        new()
        {
            Source = (uint)value.Source,
            FirstSlot = value.Slots.First,
            LastSlot = value.Slots.Last,
            Silos = { value.Silos },
            IsDone = value.IsDone,
            Configured = (uint)value.Configured,
        };

    private static GroupSplit ToValue(Schema.GroupSplit read) =>
        new(read.Source.ToCount(), SlotRange.Of(read.FirstSlot.ToCount(), read.LastSlot.ToCount()), [.. read.Silos])
        {
            IsDone = read.IsDone,
            Configured = read.Configured.ToCount(),
        };

    private static Schema.FamilyTarget ToSchema(FamilyTarget value) =>
        new()
        {
            Family = value.Family,
            Factor = (uint)value.Factor,
            Highest = (uint)value.Highest,
        };

    private static FamilyTarget ToValue(Schema.FamilyTarget read) =>
        new(read.Family, read.Factor.ToCount(), read.Highest.ToCount());

    private static Schema.PlanEvent ToSchema(PlanEvent value) =>
        new()
        {
            Kind = (uint)value.Kind,
            Reason = value.Reason,
            Time = (ulong)value.Time.UtcTicks,
            Silo = value.Silo,
            Change = value.Change is null ? null : ToSchema(value.Change),
            FirstReplica = (ulong)value.FirstReplica,
        };

    private static PlanEvent ToValue(Schema.PlanEvent read) =>
        new((StepKind)read.Kind.ToCount(), read.Reason)
        {
            Time = ToTime(read.Time),
            Silo = read.Silo,
            Change = read.Change is null ? null : ToValue(read.Change),
            FirstReplica = read.FirstReplica.ToNumber(),
        };

    private static Schema.GroupAudit ToSchema(GroupAudit value) =>
        new()
        {
            Group = value.Group.ToString(),
            Outcome = (uint)value.Outcome,
            Time = (ulong)value.Time.UtcTicks,
            Detail = value.Detail,
            Damaged = { value.Damaged.Select(ToSchema) },
            NextReplica = (ulong)value.NextReplica,
            Strikes = (uint)value.Strikes,
            MayBeHarmless = value.MayBeHarmless,
        };

    private static GroupAudit ToValue(Schema.GroupAudit read) =>
        new(ToGroup(read.Group), (AuditOutcome)read.Outcome.ToCount(), ToTime(read.Time))
        {
            Detail = read.Detail,
            Damaged = [.. read.Damaged.Select(ToReplica)],
            NextReplica = read.NextReplica.ToNumber(),
            Strikes = read.Strikes.ToCount(),
            MayBeHarmless = read.MayBeHarmless,
        };
}
