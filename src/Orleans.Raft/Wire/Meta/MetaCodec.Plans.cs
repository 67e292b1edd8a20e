namespace Orleans.Raft.Wire;

/// <content>The values that <see cref="FeatureLevels.Autopilot"/> has added to the catalog.</content>
internal static partial class MetaCodec
{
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
            Time = new(Math.Min(read.Time.ToNumber(), DateTimeOffset.MaxValue.UtcTicks), TimeSpan.Zero),
            Silo = read.Silo,
            Change = read.Change is null ? null : ToValue(read.Change),
            FirstReplica = read.FirstReplica.ToNumber(),
        };
}
