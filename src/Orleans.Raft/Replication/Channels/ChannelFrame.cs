using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>How a channel treats a frame.</summary>
internal enum ChannelClass
{
    /// <summary>Heartbeats, votes, answers, reads: goes first.</summary>
    Control,

    /// <summary>Entries and large requests: counts against the byte window and may be refused.</summary>
    Load,

    /// <summary>A part of a snapshot: in an unnumbered batch of its own, one at a time.</summary>
    Part,
}

/// <summary>One thing to send over a channel.</summary>
/// <param name="Item">What is sent.</param>
/// <param name="Size">Bytes it will take, roughly.</param>
/// <param name="Class">How the channel treats it.</param>
internal readonly record struct ChannelFrame(ChannelItem Item, int Size, ChannelClass Class)
{
    /// <summary>A body above this counts as load, not as control.</summary>
    public const int ControlBytes = 4096;

    // Addresses, incarnations and tags of an item, roughly.
    private const int Overhead = 64;

    /// <summary>
    /// True for an append without entries. It names the last entry sent, so it must not overtake that entry: the
    /// follower would reject it, and be sent everything again.
    /// </summary>
    public bool FollowsEntries => Item.Message is { Type: MessageType.MsgApp, Entries.Count: 0 };

    /// <summary>A frame with a protocol message.</summary>
    public static ChannelFrame Of(ChannelItem addresses, Message message)
    {
        var size = Overhead;
        foreach (var entry in message.Entries.AsSpan())
        {
            size += entry.Data.Length + 16;
        }

        var isLoad = message.Entries.Count > 0 || message.Snapshot is not null;
        return new(addresses with { Message = message }, size, isLoad ? ChannelClass.Load : ChannelClass.Control);
    }

    /// <summary>A frame of a group client or for one.</summary>
    public static ChannelFrame Of(ChannelItem addresses, ChannelItemKind kind, ReadOnlyMemory<byte> body)
    {
        var bySize = body.Length > ControlBytes ? ChannelClass.Load : ChannelClass.Control;
        var channelClass = kind == ChannelItemKind.SnapshotPart ? ChannelClass.Part : bySize;
        return new(addresses with { Kind = kind, Body = body }, body.Length + Overhead, channelClass);
    }

    /// <summary>True when the frame is meant for an incarnation of the silo other than this one.</summary>
    public bool IsForAnotherIncarnationThan(StoreIdentity incarnation) =>
        Item.ToIncarnation.Store != default
        && (
            Item.ToIncarnation.Store != incarnation.StoreId || Item.ToIncarnation.OpenCounter != incarnation.OpenCounter
        );
}
