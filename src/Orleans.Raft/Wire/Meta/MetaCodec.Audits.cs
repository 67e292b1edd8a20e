namespace Orleans.Raft.Wire;

/// <content>The values that <see cref="FeatureLevels.Audits"/> has added to the catalog.</content>
internal static partial class MetaCodec
{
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
        new(
            ToGroup(read.Group),
            (AuditOutcome)read.Outcome.ToCount(),
            new(Math.Min(read.Time.ToNumber(), DateTimeOffset.MaxValue.UtcTicks), TimeSpan.Zero)
        )
        {
            Detail = read.Detail,
            Damaged = [.. read.Damaged.Select(ToReplica)],
            NextReplica = read.NextReplica.ToNumber(),
            Strikes = read.Strikes.ToCount(),
            MayBeHarmless = read.MayBeHarmless,
        };
}
