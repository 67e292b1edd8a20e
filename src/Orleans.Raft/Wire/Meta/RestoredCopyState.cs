using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>How far the log of another silo's store has been seen to be durable.</summary>
/// <param name="Store">The store, and the opening in which it was seen.</param>
/// <param name="Process">The process of that opening.</param>
/// <param name="Sequence">The highest durable sequence that the process has sent.</param>
internal readonly record struct HighWaterMark(StoreIdentity Store, Guid Process, long Sequence);

/// <summary>How far the replacement of a void replica has come. Numbers are on the disk.</summary>
internal enum VoidReplicaStage
{
    /// <summary>It is stopped, and this silo has not asked for its removal.</summary>
    Stopped = 0,

    /// <summary>It is stopped, and its group has too few other replicas to remove it.</summary>
    Indispensable = 1,

    /// <summary>This silo has asked for its removal, and asks for a new replica afterwards.</summary>
    Leaving = 2,
}

/// <summary>A replica of a restored directory. It may lack what it acknowledged, so it must not run.</summary>
/// <param name="Group">Its group.</param>
/// <param name="Replica">Its number.</param>
/// <param name="Stage">How far its replacement has come.</param>
internal readonly record struct VoidReplica(RaftGroupId Group, ReplicaId Replica, VoidReplicaStage Stage);

/// <summary>
/// The part of a silo's record that is about restored copies of directories (docs/safety/history.md#restored-copies).
/// </summary>
internal sealed record RestoredCopyState
{
    /// <summary>Nothing is recorded.</summary>
    public static RestoredCopyState None { get; } = new();

    /// <summary>What this silo has seen of other silos' logs.</summary>
    public ImmutableArray<HighWaterMark> HighWaterMarks { get; init; } = [];

    /// <summary>This directory is a restored copy, and its replicas are not listed yet: all of them are void.</summary>
    public bool IsAllVoid { get; init; }

    /// <summary>The opening in which the void replicas were listed; 0 if the directory was never restored.</summary>
    public long ListedIn { get; init; }

    /// <summary>The void replicas that are not replaced yet.</summary>
    public ImmutableArray<VoidReplica> Void { get; init; } = [];

    /// <summary>Reads the state; <see cref="None"/> where the record has none.</summary>
    /// <exception cref="FormatException">A value is out of range.</exception>
    public static RestoredCopyState Of(Schema.RestoredCopyState? read) =>
        read is null
            ? None
            : new RestoredCopyState
            {
                HighWaterMarks = [.. read.HighWaterMarks.Select(ToValue)],
                IsAllVoid = read.IsAllVoid,
                ListedIn = read.ListedIn.ToNumber(),
                Void = [.. read.Void.Select(ToValue)],
            };

    /// <summary>The state as it is written; null where nothing is recorded.</summary>
    public Schema.RestoredCopyState? ToSchema() =>
        this is { HighWaterMarks.IsEmpty: true, IsAllVoid: false, ListedIn: 0, Void.IsEmpty: true }
            ? null
            : new Schema.RestoredCopyState
            {
                HighWaterMarks = { HighWaterMarks.Select(ToSchema) },
                IsAllVoid = IsAllVoid,
                ListedIn = (ulong)ListedIn,
                Void = { Void.Select(ToSchema) },
            };

    private static HighWaterMark ToValue(Schema.HighWaterMark read) =>
        new(
            new StoreIdentity(read.Store.ToIdentity(), read.OpenCounter.ToNumber()),
            read.Process.ToIdentity(),
            read.Sequence.ToNumber()
        );

    private static VoidReplica ToValue(Schema.VoidReplica read) =>
        new(
            RaftGroupId.TryParse(read.Group, out var group)
                ? group
                : throw SchemaBytes.Unexpected("a group", $"'{read.Group}'"),
            new ReplicaId(read.Replica.ToNumber()),
            (VoidReplicaStage)read.Stage.ToCount((int)VoidReplicaStage.Leaving)
        );

    private static Schema.HighWaterMark ToSchema(HighWaterMark mark) =>
        new()
        {
            Store = mark.Store.StoreId.ToBytes(),
            OpenCounter = (ulong)mark.Store.OpenCounter,
            Process = mark.Process.ToBytes(),
            Sequence = (ulong)mark.Sequence,
        };

    private static Schema.VoidReplica ToSchema(VoidReplica replica) =>
        new()
        {
            Group = replica.Group.ToString(),
            Replica = (ulong)replica.Replica.Value,
            Stage = (uint)replica.Stage,
        };
}
