using System.Buffers.Binary;
using System.IO.Hashing;
using System.Numerics;
using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.FeedRequest.Types.Kind;

namespace Orleans.Raft.Storage.Feed;

/// <summary>
/// Records which states of one group have changed, for consumers that pull (docs/safety/data.md#the-feed).
/// </summary>
/// <remarks>
/// <para>
/// A group records only while it has a <b>head</b>, which the first consumer asks for. Each write then leaves a
/// <b>change row</b> with the state's key, and deletes the row of the state's former write. The rows are sorted by
/// <b>position</b>: the group's index, and the place in its log. A split copies them with their slots. The new group
/// has a higher index than its source, so a consumer's position stays valid there.
/// </para>
/// <para>
/// A <b>sweep</b> deletes the rows that are older than the retention, and raises the <b>floor</b>. A consumer below the
/// floor is too late. The <b>tail</b> of each term tells how far its changes go. A consumer keeps the latest tail that
/// it has seen, and a group that was recovered from an older replica does not have that.
/// </para>
/// </remarks>
internal sealed class FeedRows(StoredGroupConstants storedConstants, int group) : IMessageHandler, IWriteEffect
{
    private const byte Tag = StoredTags.StateMessageTags.Feed;
    private const byte ChangePrefix = StoredTags.StateRows.FeedChange;
    private const byte TailPrefix = StoredTags.StateRows.FeedTail;
    private const int PositionBytes = sizeof(ushort) + sizeof(long) + sizeof(uint);
    private const int SweptRows = 512;
    private const int PageBytes = 64 << 10;

    // Only the rows of cleared states can outnumber the states. After so many clears, a sweep is due at once.
    private const int MaxClears = 250_000;

    private static readonly byte[] HeadKey = [StoredTags.StateRows.FeedHead];
    private static readonly byte[] GateKey = [StoredTags.StateRows.MoveGate];
    private static readonly KeyRange Changes = KeyRange.OfPrefix([ChangePrefix]);
    private static readonly KeyRange Tails = KeyRange.OfPrefix([TailPrefix]);

    // As of the commands so far. A snapshot or a split replaces rows, and then also the generation or the constants.
    private (long Generation, GroupConstants? Constants) _loadedFor;

    // The latest tail; null while the group does not record.
    private FeedTail? _tail;

    public static RowKind[] RowKinds { get; } =
    [
        RowKind.Shared(StoredTags.StateRows.FeedHead) with
        {
            IsDefinition = true,
        },
        new(ChangePrefix, static key => SlotOf(key)),
        RowKind.Shared(TailPrefix),
    ];

    /// <summary>Backups have none of these rows.</summary>
    public bool AffectsBackups => false;

    public static byte[] Encode(IMessage message) => PrefixedMessages.Encode(Tag, message);

    /// <summary>The query whether a sweep is due, which is also its command. An empty answer says no.</summary>
    public static byte[] SweepOf(DateTimeOffset now, TimeSpan retention) =>
        Encode(
            new FeedRequest
            {
                Kind = Kind.Sweep,
                Now = now.UtcTicks,
                Retention = retention.Ticks,
            }
        );

    /// <exception cref="RaftException">The bytes are no such answer.</exception>
    public static FeedAnswer DecodeAnswer(RaftGroupId from, ReadOnlyMemory<byte> bytes) =>
        PrefixedMessages.TryRead(Tag, FeedAnswer.Parser, bytes)
        ?? throw new RaftException($"Group {from} has no feed of changes. Do all silos run the same release?");

    public void Commit(ref StateWrite write)
    {
        var rows = write.Rows;
        if (_loadedFor.Generation != rows.Generation || !ReferenceEquals(_loadedFor.Constants, write.Constants))
        {
            _tail = HeadOf(rows.Get(HeadKey)) is { Id: not 0 } ? TailsOf(rows).LastOrDefault() : null;
            _loadedFor = (rows.Generation, write.Constants);
        }

        if (_tail is null || write.IsMoving)
        {
            return;
        }

        // A row that stays behind only makes a consumer read the state twice.
        ref readonly var command = ref write.Command;
        if (
            (write.Stored?.Version ?? command.Precondition.Version) is { } former
            && former.Incarnation == write.Constants.Incarnation
        )
        {
            rows.Delete(KeyOf(former, command), command.Key.Length);
        }

        rows.Put(KeyOf(write.Version, command), command.Key.ToArray());
        _tail = Advance(_tail, write.Position, command.Operation.Process ^ command.Operation.Number);
        _tail.Clears += command.Kind is GrainCommandKind.Write ? 0 : 1;
        rows.Put([TailPrefix, .. _tail.Term.Span], _tail.ToByteArray());
    }

    public byte[]? Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        _loadedFor = default;
        return PrefixedMessages.TryRead(Tag, FeedRequest.Parser, command) switch
        {
            { Kind: Kind.Start } request => Encode(Start(rows, position, request)),
            { Kind: Kind.Sweep } request => Sweep(rows, request) ? [Tag] : [],
            _ => null,
        };
    }

    public byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        PrefixedMessages.TryRead(Tag, FeedRequest.Parser, query) switch
        {
            { Kind: Kind.Read, Part: not null } request => Encode(rows.AtOneMoment(now => Read(now, request))),
            { Kind: Kind.Sweep } request => HeadOf(rows.Get(HeadKey)) is { } head
            && IsDue(head, rows.AtOneMoment(LatestTailOf), request)
                ? [Tag]
                : [],
            _ => null,
        };

    private static int SlotOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadUInt16BigEndian(key[^sizeof(ushort)..]);

    private static FeedHead? HeadOf(byte[]? row) => row is null ? null : FeedHead.Parser.ParseFrom(row);

    private static ByteString PositionOf(StateRow row) => ByteString.CopyFrom(row.Key.AsSpan(1, PositionBytes));

    // A key above the row at a position. The empty position is before all rows.
    private static byte[] After(ByteString position) =>
        position.IsEmpty ? [ChangePrefix] : [ChangePrefix, .. position.Span, byte.MaxValue];

    private static bool IsBefore(ByteString left, ByteString right) => left.Span.SequenceCompareTo(right.Span) < 0;

    private static List<FeedTail> TailsOf(IScannedRows rows) =>
        rows.Scan(Tails.From, Tails.To, int.MaxValue, long.MaxValue)
            .ConvertAll(static row => FeedTail.Parser.ParseFrom(row.Value));

    private static FeedTail? LatestTailOf(GenerationRows rows) =>
        rows.ScanBackward(Tails.From, Tails.To)
            .Select(static row => FeedTail.Parser.ParseFrom(row.Value))
            .FirstOrDefault();

    private static bool IsDue(FeedHead head, FeedTail? tail, FeedRequest request) =>
        head.Id == 0
        || Math.Abs(request.Now - head.CutoffTime) >= request.Retention
        || tail?.Clears - head.CutoffClears >= MaxClears;

    private static FeedAnswer AnswerOf(GroupConstants constants, MoveGate gate)
    {
        if (gate.Stage is not MoveStage.Open)
        {
            return new() { IsMoving = true };
        }

        return constants.Slots is [var slots] ? new() { First = slots.First, Last = slots.Last } : new();
    }

    private static bool Continues(GenerationRows rows, FeedHead head, FeedPart part)
    {
        if (head.Id != part.Id || IsBefore(part.Position, head.Floor) || part.SeenTail is not { } seen)
        {
            return false;
        }

        if (rows.Get([TailPrefix, .. seen.Term.Span]) is not { } row)
        {
            return false;
        }

        var tail = FeedTail.Parser.ParseFrom(row);
        return tail.Run == seen.Run && !IsBefore(tail.Last, seen.Last);
    }

    // A batch puts the place of a write above the 20 bits that count an entry's commands.
    private ByteString PositionAt(long index, int offset)
    {
        Span<byte> bytes = stackalloc byte[PositionBytes];
        BinaryPrimitives.WriteUInt16BigEndian(bytes, (ushort)group);
        BinaryPrimitives.WriteInt64BigEndian(bytes[sizeof(ushort)..], index);
        BinaryPrimitives.WriteUInt32BigEndian(
            bytes[^sizeof(uint)..],
            BitOperations.RotateLeft(unchecked((uint)offset), 12)
        );
        return ByteString.CopyFrom(bytes);
    }

    // The hash keeps the ETag of one state from naming the row of another. Its first byte is below 255.
    private byte[] KeyOf(RecordVersion version, in GrainCommand command)
    {
        byte[] key = [ChangePrefix, .. PositionAt(version.Index, version.Offset).Span, 0, 0, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(
            key.AsSpan(1 + PositionBytes),
            XxHash32.HashToUInt32(command.Key.Span) >> 1
        );
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(^sizeof(ushort)), command.Slot);
        return key;
    }

    private FeedTail Advance(FeedTail? tail, CommandPosition position, ulong random)
    {
        var term = PositionAt(position.Term, 0);
        if (tail is null || tail.Term != term)
        {
            tail = new()
            {
                Term = term,
                Run = random ^ (ulong)position.Index,
                Clears = tail?.Clears ?? 0,
            };
        }

        tail.Last = PositionAt(position.Index, position.Offset);
        return tail;
    }

    private FeedAnswer Start(IScannedRows rows, CommandPosition position, FeedRequest request)
    {
        var gate = MoveGate.Decode(rows.Get(GateKey));
        var answer = AnswerOf(storedConstants.Of(rows), gate);
        if (!answer.HasFirst)
        {
            return answer;
        }

        var tail = TailsOf(rows).LastOrDefault();
        if (HeadOf(rows.Get(HeadKey)) is not { Id: not 0 } head || head.MoveEpoch != gate.Epoch || tail is null)
        {
            tail = Advance(tail, position, request.Id);
            rows.Put([TailPrefix, .. tail.Term.Span], tail.ToByteArray());
            head = new() { Id = request.Id, MoveEpoch = gate.Epoch };
            Cut(head, tail, request);
        }

        head.RenewedAt = request.Now;
        rows.Put(HeadKey, head.ToByteArray());
        return new(answer)
        {
            Id = head.Id,
            RenewedAt = head.RenewedAt,
            LatestTail = tail,
            End = LaterOf(tail.Last, head.Floor),
        };
    }

    // The source of a split may have swept further by the time the new group has copied its head.
    private static ByteString LaterOf(ByteString one, ByteString other) => IsBefore(one, other) ? other : one;

    private static void Cut(FeedHead head, FeedTail tail, FeedRequest request)
    {
        head.Cutoff = tail.Last;
        head.CutoffTime = request.Now;
        head.CutoffClears = tail.Clears;
        head.Swept = ByteString.Empty;
    }

    private FeedAnswer Read(GenerationRows rows, FeedRequest request)
    {
        var constants = storedConstants.Of(rows);
        var gate = MoveGate.Decode(rows.Get(GateKey));
        var answer = AnswerOf(constants, gate);
        if (
            !answer.HasFirst
            || HeadOf(rows.Get(HeadKey)) is not { Id: not 0 } head
            || head.MoveEpoch != gate.Epoch
            || !Continues(rows, head, request.Part)
        )
        {
            return answer;
        }

        answer = new(answer)
        {
            Id = head.Id,
            RenewedAt = head.RenewedAt,
            LatestTail = LatestTailOf(rows),
            End = request.Part.Position,
        };
        var passed = 0;
        var bytes = 0;
        foreach (var row in rows.Scan(After(answer.End), Changes.To))
        {
            if (passed++ >= request.Count || bytes >= PageBytes)
            {
                return new(answer) { HasMore = true };
            }

            answer.End = PositionOf(row);
            bytes += row.Value.Length;
            if (constants.Owns((ushort)SlotOf(row.Key)))
            {
                answer.Keys.Add(ByteString.CopyFrom(row.Value));
                answer.Positions.Add(answer.End);
            }
        }

        answer.End = LaterOf(answer.End, answer.LatestTail!.Last);
        return answer;
    }

    // Deletes one page, and returns whether another is due. The rows that a split still has to copy stay.
    private bool Sweep(IScannedRows rows, FeedRequest request)
    {
        var constants = storedConstants.Of(rows);
        var tails = TailsOf(rows);
        if (
            constants.Slots.IsEmpty
            || HeadOf(rows.Get(HeadKey)) is not { } head
            || !IsDue(head, tails.LastOrDefault(), request)
        )
        {
            return false;
        }

        if (head.Id != 0 && (Math.Abs(request.Now - head.RenewedAt) >= 2 * request.Retention || tails is []))
        {
            head = new();
        }

        var page = rows.Scan(After(head.Swept), head.Id == 0 ? Changes.To : After(head.Cutoff), SweptRows, PageBytes);
        foreach (var row in page)
        {
            head.Swept = PositionOf(row);
            if (constants.Owns((ushort)SlotOf(row.Key)))
            {
                rows.Delete(row);
                head.Floor = LaterOf(head.Floor, head.Swept);
            }
        }

        if (page is [])
        {
            var old = tails.Where(tail =>
                head.Id == 0 || (IsBefore(tail.Last, head.Floor) && !ReferenceEquals(tail, tails[^1]))
            );
            old.ToList().ForEach(tail => rows.Delete([TailPrefix, .. tail.Term.Span]));
            if (head.Id == 0)
            {
                rows.Delete(HeadKey);
                return false;
            }

            Cut(head, tails[^1], request);
        }

        rows.Put(HeadKey, head.ToByteArray());
        return page is not [];
    }
}
