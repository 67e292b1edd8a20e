using System.Buffers.Binary;
using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.UniqueRequest.Types.Kind;
using Result = Orleans.Raft.Wire.UniqueResult.Types.Kind;

namespace Orleans.Raft.Storage.Unique;

/// <summary>The rows that keep the values of an index unique across groups (docs/safety/unique.md).</summary>
/// <remarks>
/// <para>
/// Two states with the same value are usually in different groups, so neither group can compare them. Each value
/// therefore has a slot of its own, and that slot's group keeps one <b>reservation</b> for it, which names a state. A
/// writer first reserves the values that are new in its state, and then writes the state.
/// </para>
/// <para>
/// A reservation does not mean that the state has the value. The write may have failed, or be under way, or a later
/// one may have changed the value. So a writer that finds another state's reservation asks that state's group. If the
/// state has the value, the writer gives up. If not, the writer replaces the reservation, provided that it is
/// unchanged.
/// </para>
/// <para>
/// A write that is under way must not succeed after that. So each write has a <b>stamp</b>, which its reservations
/// record. The group that answers "no" also raises the <b>fence</b> of the state's slot to that stamp, and
/// <see cref="UniqueCheck"/> refuses new values under a stamp up to the fence. Stamps follow the clock only so that few
/// writes are refused. No rule depends on it.
/// </para>
/// <para>
/// So nothing has to release a reservation. To free the space, each grant and each dropped value leaves a <b>review</b>
/// row, for which <see cref="ReservationSweep"/> later asks the same question, and deletes what is unused.
/// </para>
/// </remarks>
internal sealed class UniqueRows(StoredGroupConstants storedConstants, IndexRows indexes) : IMessageHandler
{
    private const byte Tag = StoredTags.StateMessageTags.Unique;

    // A longer query leaves the replica's loop.
    private const int FewBytes = 2048;

    /// <summary>A restore reserves the values again.</summary>
    public bool AffectsBackups => false;

    public bool KeepsToItsRow => true;

    private static int PageRows => Platform.Current.Limit(512);

    public static byte[] Encode(IMessage message) => PrefixedMessages.Encode(Tag, message);

    /// <exception cref="RaftException">The bytes are no answer.</exception>
    public static UniqueAnswer DecodeAnswer(RaftGroupId group, ReadOnlyMemory<byte> bytes) =>
        PrefixedMessages.TryRead(Tag, UniqueAnswer.Parser, bytes)
        ?? throw new RaftException(
            $"Group {group} has not understood a request for a unique index. Do all silos run the same release?"
        );

    /// <summary>The slot whose group decides an item of a request.</summary>
    public static ushort SlotOf(Kind kind, ulong index, Reservation item) =>
        kind is Kind.Reserve or Kind.Find or Kind.Release
            ? UniqueKeys.SlotOf(index, item.Value.Span)
            : (ushort)item.Slot;

    /// <summary>The fence of a slot; 0 if it has none.</summary>
    public static long FenceOf(IScannedRows rows, ulong index, ushort slot) =>
        rows.Get(UniqueKeys.FenceOf(index, slot)) is { } row ? BinaryPrimitives.ReadInt64LittleEndian(row) : 0;

    /// <summary>Bytes that no other command has.</summary>
    public static byte[] BytesOf(RecordVersion version)
    {
        var writer = new ByteWriter();
        writer.Version(version);
        return writer.ToArray();
    }

    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        query.Length <= FewBytes && Decode(query) is { Items.Count: 1 } ? QueryScope.Ranges : QueryScope.Page;

    public byte[]? Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        if (
            Decode(command)
            is not { Kind: Kind.Reserve or Kind.Release or Kind.Fence or Kind.Dismiss or Kind.Advance } request
        )
        {
            return null;
        }

        var constants = storedConstants.Of(rows);
        var version = BytesOf(new(constants.Incarnation, position.Index, position.Offset));
        var answer = AnswerOf(constants.Slots.IsEmpty ? [] : indexes.Of(rows, constants), request.Index);
        if (request.Kind is Kind.Advance && !constants.Slots.IsEmpty)
        {
            Advance(rows, constants, request);
        }

        foreach (var item in request.Items)
        {
            answer.Results.Add(
                constants.Owns(SlotOf(request.Kind, request.Index, item)) ? Apply(rows, request, item, version) : new()
            );
        }

        return Encode(answer);
    }

    public byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        Decode(query) is { Kind: Kind.Find or Kind.Inspect or Kind.Reviews } request
            ? Encode(rows.AtOneMoment(now => Query(now, storedConstants.Of(now), request)))
            : null;

    private static UniqueRequest? Decode(ReadOnlyMemory<byte> bytes) =>
        PrefixedMessages.TryRead(Tag, UniqueRequest.Parser, bytes);

    private static UniqueResult Apply(IScannedRows rows, UniqueRequest request, Reservation item, byte[] version)
    {
        switch (request.Kind)
        {
            case Kind.Reserve:
                return Reserve(rows, request.Index, item, version);

            case Kind.Fence:
                return new() { Kind = Fence(rows, request, item) };

            case Kind.Release:
                var key = UniqueKeys.ReservationOf(request.Index, item.Value.Span);
                if (rows.Get(key) is { } row && Reservation.Parser.ParseFrom(row).Version == item.Version)
                {
                    rows.Delete(key, row.Length);
                }

                break;

            default:
                // A later command that has asked for the review has replaced the row.
                var review = UniqueKeys.ReviewOf(request.Index, item.Value.Span, (ushort)item.Slot);
                if (item.Version.Span.SequenceEqual(rows.Get(review)))
                {
                    rows.Delete(review, item.Version.Length);
                }

                break;
        }

        return new() { Kind = Result.Done };
    }

    // Each grant gives the row a new version, so what a contender has found out before no longer replaces it.
    private static UniqueResult Reserve(IScannedRows rows, ulong index, Reservation wanted, byte[] version)
    {
        var key = UniqueKeys.ReservationOf(index, wanted.Value.Span);
        var found = ReservationOf(rows.Get(key), wanted);
        var isOwn = found?.Grain == wanted.Grain;
        if (found is not null && !isOwn && found.Version != wanted.Version)
        {
            return new() { Kind = Result.Taken, Found = found };
        }

        var granted = new Reservation
        {
            Grain = wanted.Grain,
            Slot = wanted.Slot,
            Stamp = isOwn ? Math.Max(found!.Stamp, wanted.Stamp) : wanted.Stamp,
            Version = ByteString.CopyFrom(version),
        };
        rows.Put(key, granted.ToByteArray());
        rows.Put(UniqueKeys.ReviewOf(index, wanted.Value.Span, UniqueKeys.SlotOf(index, wanted.Value.Span)), version);
        return new() { Kind = Result.Done };
    }

    private static Result Fence(IScannedRows rows, UniqueRequest request, Reservation item)
    {
        var result = Inspect(rows.Get(RecordKeyOf(request, item)), request.Index, item);
        if (result is Result.Free && item.Stamp > FenceOf(rows, request.Index, (ushort)item.Slot))
        {
            var fence = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(fence, item.Stamp);
            rows.Put(UniqueKeys.FenceOf(request.Index, (ushort)item.Slot), fence);
        }

        return result;
    }

    private static Result Inspect(byte[]? row, ulong index, Reservation item)
    {
        if (row is null || RecordRow.Decode(row) is not { Exists: true } record)
        {
            return Result.Free;
        }

        if (StateIndexKeys.Find(record.IndexKeys, index) is not { IsPending: false } indexKeys)
        {
            return Result.Unknown;
        }

        return indexKeys.Contains([(byte)IndexKeyKind.Value, .. item.Value.Span]) ? Result.Held : Result.Free;
    }

    private static byte[] RecordKeyOf(UniqueRequest request, Reservation item) =>
        RecordRow.KeyOf([.. request.States.Span, .. item.Grain.Span]);

    private static Reservation? ReservationOf(byte[]? row, Reservation asked) =>
        row is null ? null : new(Reservation.Parser.ParseFrom(row)) { Value = asked.Value };

    // Writers that know only a later version reserve nothing in this one.
    private static UniqueAnswer AnswerOf(StoredIndex[] all, ulong id)
    {
        if (Array.Find(all, one => one.Id == id) is not { } index)
        {
            return new();
        }

        return new()
        {
            IsGuarded = Array.Exists(all, one => one.Name == index.Name && one.Unique is not null),
            IsComplete =
                index.Unique is { Stage: UniqueProgress.Types.Stage.Complete }
                && !Array.Exists(all, one => one.Succeeds(index)),
            RecoveredAt = index.Unique?.RecoveredAt ?? 0,
        };
    }

    private static UniqueAnswer Query(GenerationRows rows, GroupConstants constants, UniqueRequest request)
    {
        if (request.Kind is Kind.Reviews)
        {
            return ListReviews(rows, constants, request);
        }

        var (from, to) = IndexRowKeys.Definitions;
        var answer =
            request.Kind is Kind.Find && constants.Slots is [var owned]
                ? AnswerOf([.. rows.Scan(from, to).Select(row => StoredIndex.Decode(row.Value, owned))], request.Index)
                : new();
        foreach (var item in request.Items)
        {
            var result = new UniqueResult();
            answer.Results.Add(result);
            if (!constants.Owns(SlotOf(request.Kind, request.Index, item)))
            {
                continue;
            }

            if (request.Kind is Kind.Find)
            {
                result.Kind = Result.Done;
                result.Found = ReservationOf(rows.Get(UniqueKeys.ReservationOf(request.Index, item.Value.Span)), item);
            }
            else
            {
                result.Kind = Inspect(rows.Get(RecordKeyOf(request, item)), request.Index, item);
            }
        }

        return answer;
    }

    private static UniqueAnswer ListReviews(GenerationRows rows, GroupConstants constants, UniqueRequest request)
    {
        var answer = new UniqueAnswer();
        var (from, to) = UniqueKeys.ReviewsOf(request.Index);
        var seen = 0;
        foreach (var row in rows.Scan(request.Cursor.IsEmpty ? from : request.Cursor.Memory, to))
        {
            if (seen++ == PageRows)
            {
                answer.Cursor = ByteString.CopyFrom(row.Key);
                break;
            }

            var slot = (ushort)IndexRowKeys.SlotOf(row.Key);
            if (constants.Owns(slot))
            {
                var review = new Reservation
                {
                    Value = ByteString.CopyFrom(UniqueKeys.ValueOf(row.Key)),
                    Slot = slot,
                    Version = ByteString.CopyFrom(row.Value),
                };
                answer.Results.Add(new UniqueResult { Kind = Result.Done, Found = review });
            }
        }

        return answer;
    }

    private void Advance(IScannedRows rows, GroupConstants constants, UniqueRequest request)
    {
        if (
            indexes.Find(rows, constants, request.Index) is { Stage: IndexStage.Ready } index
            && Equals(index.Unique, request.Expected)
        )
        {
            indexes.Store(rows, index with { Unique = request.Next });
        }
    }
}
