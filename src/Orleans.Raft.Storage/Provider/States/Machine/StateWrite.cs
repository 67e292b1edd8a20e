using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>A write or clear of a state while the <see cref="WriteDecider"/> decides it. The group owns its slot.</summary>
internal ref struct StateWrite(
    IScannedRows rows,
    CommandPosition position,
    GroupConstants constants,
    in GrainCommand command,
    in GrainRecord? stored
)
{
    public readonly ref readonly GrainCommand Command = ref command;

    /// <summary>The state's record. Null also if a hint has spared reading it (docs/safety/commands.md#hints).</summary>
    public readonly ref readonly GrainRecord? Stored = ref stored;

    public readonly IScannedRows Rows => rows;

    public readonly CommandPosition Position => position;

    public readonly GroupConstants Constants => constants;

    /// <summary>The version that the record gets.</summary>
    public readonly RecordVersion Version => new(constants.Incarnation, position.Index, position.Offset);

    /// <summary>Whether the <see cref="IStateGate"/> watches the state.</summary>
    public bool IsMoving { get; init; }

    /// <summary>Whether the state has a record, which may be that of a clear.</summary>
    public bool HasRecord { get; init; }

    /// <summary>The index keys of that record, which a hint has too.</summary>
    public ReadOnlyMemory<byte> FormerIndexKeys { get; init; }

    /// <summary>The index keys of the new record, which an effect sets.</summary>
    public ReadOnlyMemory<byte> IndexKeys { get; set; }

    /// <summary>Whether a record stays. A state that is moving keeps that of its clear, or it would be copied again.</summary>
    public readonly bool LeavesRecord => Command.Kind is not GrainCommandKind.Delete || IsMoving;
}
