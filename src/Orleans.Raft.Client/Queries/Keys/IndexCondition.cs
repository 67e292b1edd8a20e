namespace Orleans.Raft.Storage.Indexes;

/// <summary>One call that has narrowed an <see cref="IndexKeyFilter"/>. Clients send these to a silo.</summary>
/// <param name="Kind">The call.</param>
/// <param name="Values">Its arguments. Only <see cref="ConditionKind.In"/> can have another number than one.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.IndexCondition")]
internal readonly record struct IndexCondition(
    [property: Id(0)] ConditionKind Kind,
    [property: Id(1)] object?[] Values
);

/// <summary>The conditions on a column. Clients send the numbers.</summary>
internal enum ConditionKind
{
    In = 1,
    AtLeast = 2,
    GreaterThan = 3,
    AtMost = 4,
    LessThan = 5,
    StartsWith = 6,
}
