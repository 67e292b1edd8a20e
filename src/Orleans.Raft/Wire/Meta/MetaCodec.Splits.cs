namespace Orleans.Raft.Wire;

/// <content>The values that <see cref="FeatureLevels.Splits"/> has added to the catalog.</content>
internal static partial class MetaCodec
{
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
}
