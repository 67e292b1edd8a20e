using Google.Protobuf;

namespace Orleans.Raft.Wire;

/// <content>
/// What <see cref="FeatureLevels.Holders"/> has added, and how binaries of level 5 are kept from misreading it. They
/// skip unknown fields, so they would take a <see cref="CatalogChange"/> for an empty command, and load a saved catalog
/// without its new fields (docs/safety/commands.md#catalog-changes).
/// </content>
internal static partial class MetaCodec
{
    // The protobuf tag of MetaCommand.change, which is the only field of such a command.
    private const byte ChangeTag = (Schema.MetaCommand.ChangeFieldNumber << 3) | 2;

    // Stands where a saved catalog has the name of a group. Binaries of level 5 fail there, and quote it.
    private const string Barrier = "this catalog is of a newer release; upgrade this silo";

    /// <summary>Whether a command of the control group is a <see cref="CatalogChange"/>.</summary>
    public static bool IsChange(ReadOnlyMemory<byte> command) => command.Span is [ChangeTag, ..];

    /// <summary>The least format of an entry with this command. Older binaries stop before such an entry.</summary>
    public static int EntryFormatOf(ReadOnlyMemory<byte> command)
    {
        try
        {
            return IsChange(command)
                ? ReadChange(command).Steps.Select(FormatOf).Append(CommandCodec.CatalogChangesFormat).Max()
                : CommandCodec.FirstFormat;
        }
        catch (WireFormatException)
        {
            // All replicas refuse it alike, and the proposer gets the reason from them.
            return CommandCodec.CatalogChangesFormat;
        }
    }

    /// <summary>Encodes a catalog as the state of a replica, which binaries that would lose fields can't load.</summary>
    public static byte[] EncodeSaved(Catalog value) =>
        value.FeatureLevel < FeatureLevels.Holders
            ? Encode(value)
            :
            [
                .. Encode(value),
                .. new Schema.Catalog { Placements = { new Schema.GroupPlacement { Group = Barrier } } }.ToByteArray(),
            ];

    /// <summary>Encodes a change as a command.</summary>
    public static byte[] Encode(CatalogChange value) =>
        new Schema.MetaCommand
        {
            Change = new() { IfVersion = (ulong)(value.IfVersion + 1 ?? 0), Steps = { value.Steps.Select(ToSchema) } },
        }.ToByteArray();

    /// <summary>Reads a command for which <see cref="IsChange"/> is true.</summary>
    /// <exception cref="WireFormatException">The bytes are malformed.</exception>
    public static CatalogChange ReadChange(ReadOnlyMemory<byte> input) =>
        SchemaBytes.Read<Schema.MetaCommand, CatalogChange>(input, static read =>
            new(
                read.Change.IfVersion == 0 ? null : read.Change.IfVersion.ToNumber() - 1,
                [.. read.Change.Steps.Select(ToValue)]
            )
        );

    /// <summary>Reads a holder setting. One that only a later release knows counts as unknown.</summary>
    public static HolderSetting ToHolderSetting(uint read) =>
        read <= (uint)HolderSetting.Declines ? (HolderSetting)read : HolderSetting.Unknown;

    private static int FormatOf(CatalogStep step) =>
        step switch
        {
            CatalogStep.RaiseLevel => CommandCodec.RaisedLevelFormat,
            CatalogStep.FinishUpgrade => CommandCodec.FinishedUpgradeFormat,
            _ => CommandCodec.CatalogChangesFormat,
        };

    private static Schema.CatalogStep ToSchema(CatalogStep step) =>
        step switch
        {
            CatalogStep.Declare declare => new()
            {
                Declare = new()
                {
                    Silo = declare.Silo,
                    Process = declare.Process.ToBytes(),
                    HolderSetting = (uint)declare.HolderSetting,
                },
            },
            CatalogStep.SetBackupMetadata set => new() { BackupMetadata = set.Metadata },
            CatalogStep.Create create => new() { Create = ToSchema(create.Family) },
            CatalogStep.Move move => new() { Move = ToSchema(move.Change) },
            CatalogStep.Admit admit => new() { Admit = admit.Silo },
            CatalogStep.Retire retire => new() { Retire = retire.Silo },
            CatalogStep.AwaitRemoval drained => new() { AwaitRemoval = drained.Silo },
            CatalogStep.Pause pause => new() { Pause = (ulong)pause.Until.UtcTicks },
            CatalogStep.Forget forget => new() { Forget = forget.Silo },
            CatalogStep.SetControlFactor set => new() { ControlFactor = (uint)set.Factor },
            CatalogStep.Recover recover => new()
            {
                Recover = new()
                {
                    Group = recover.Group.ToString(),
                    Survivor = ToSchema(recover.Survivor),
                    LastIndex = (ulong)recover.LastIndex,
                },
            },
            CatalogStep.Locate locate => new()
            {
                Locate = new() { Silo = locate.Silo, Zone = locate.Zone },
            },
            CatalogStep.SetDead set => new()
            {
                Dead = new() { Silo = set.Silo, IsDead = set.IsDead },
            },
            CatalogStep.SetAudit set => new() { Audit = ToSchema(set.Audit) },
            CatalogStep.Split add => new()
            {
                Split = new() { Family = add.Family, Split = ToSchema(add.Added) },
            },
            CatalogStep.EndSplit end => new() { EndSplit = end.Target.ToString() },
            CatalogStep.SetTarget set => new() { Target = ToSchema(set.Target) },
            CatalogStep.Pin pin => new()
            {
                Pin = new() { Group = pin.Group.ToString(), IsPinned = pin.IsPinned },
            },
            CatalogStep.SetEmptied set => new()
            {
                Emptied = new() { Group = set.Group.ToString(), IsEmptied = set.IsEmptied },
            },
            CatalogStep.Keep keep => new()
            {
                Keep = new() { Group = keep.Group.ToString(), Replica = ToSchema(keep.Replica) },
            },
            CatalogStep.RecordEvent eventStep => new() { Event = ToSchema(eventStep.Event) },
            CatalogStep.Drop drop => new() { Drop = ToSchema(drop.Family) },
            CatalogStep.FinishUpgrade finish => new() { FinishUpgrade = (uint)finish.Known },
            CatalogStep.RaiseLevel raise => new() { RaiseLevel = (uint)raise.To },
        };

    private static CatalogStep ToValue(Schema.CatalogStep read) =>
        read.StepCase switch
        {
            Schema.CatalogStep.StepOneofCase.Declare => new CatalogStep.Declare(
                read.Declare.Silo,
                read.Declare.Process.ToIdentity(),
                ToHolderSetting(read.Declare.HolderSetting)
            ),
            Schema.CatalogStep.StepOneofCase.BackupMetadata => new CatalogStep.SetBackupMetadata(read.BackupMetadata),
            Schema.CatalogStep.StepOneofCase.Create => new CatalogStep.Create(ToValue(read.Create)),
            Schema.CatalogStep.StepOneofCase.Move => new CatalogStep.Move(ToValue(read.Move)),
            Schema.CatalogStep.StepOneofCase.Admit => new CatalogStep.Admit(read.Admit),
            Schema.CatalogStep.StepOneofCase.Retire => new CatalogStep.Retire(read.Retire),
            Schema.CatalogStep.StepOneofCase.AwaitRemoval => new CatalogStep.AwaitRemoval(read.AwaitRemoval),
            Schema.CatalogStep.StepOneofCase.Pause => new CatalogStep.Pause(ToTime(read.Pause)),
            Schema.CatalogStep.StepOneofCase.Forget => new CatalogStep.Forget(read.Forget),
            Schema.CatalogStep.StepOneofCase.ControlFactor => new CatalogStep.SetControlFactor(
                read.ControlFactor.ToCount()
            ),
            Schema.CatalogStep.StepOneofCase.Recover => new CatalogStep.Recover(
                ToGroup(read.Recover.Group),
                ToReplica(read.Recover.Survivor),
                read.Recover.LastIndex.ToNumber()
            ),
            Schema.CatalogStep.StepOneofCase.Locate => new CatalogStep.Locate(read.Locate.Silo, read.Locate.Zone),
            Schema.CatalogStep.StepOneofCase.Dead => new CatalogStep.SetDead(read.Dead.Silo, read.Dead.IsDead),
            Schema.CatalogStep.StepOneofCase.Audit => new CatalogStep.SetAudit(ToValue(read.Audit)),
            Schema.CatalogStep.StepOneofCase.Split => new CatalogStep.Split(
                read.Split.Family,
                ToValue(read.Split.Split ?? new())
            ),
            Schema.CatalogStep.StepOneofCase.EndSplit => new CatalogStep.EndSplit(ToGroup(read.EndSplit)),
            Schema.CatalogStep.StepOneofCase.Target => new CatalogStep.SetTarget(ToValue(read.Target)),
            Schema.CatalogStep.StepOneofCase.Pin => new CatalogStep.Pin(ToGroup(read.Pin.Group), read.Pin.IsPinned),
            Schema.CatalogStep.StepOneofCase.Emptied => new CatalogStep.SetEmptied(
                ToGroup(read.Emptied.Group),
                read.Emptied.IsEmptied
            ),
            Schema.CatalogStep.StepOneofCase.Keep => new CatalogStep.Keep(
                ToGroup(read.Keep.Group),
                ToReplica(read.Keep.Replica)
            ),
            Schema.CatalogStep.StepOneofCase.Event => new CatalogStep.RecordEvent(ToValue(read.Event)),
            Schema.CatalogStep.StepOneofCase.FinishUpgrade => new CatalogStep.FinishUpgrade(
                read.FinishUpgrade.ToCount()
            ),
            Schema.CatalogStep.StepOneofCase.RaiseLevel => new CatalogStep.RaiseLevel(read.RaiseLevel.ToCount()),
            Schema.CatalogStep.StepOneofCase.Drop => new CatalogStep.Drop(ToValue(read.Drop)),
            Schema.CatalogStep.StepOneofCase.None => throw SchemaBytes.Unexpected("a step", "none"),
        };
}
