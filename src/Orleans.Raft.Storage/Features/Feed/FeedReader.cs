using System.Buffers.Text;
using Google.Protobuf;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.FeedRequest.Types.Kind;

namespace Orleans.Raft.Storage.Feed;

/// <summary>Reads the pages of a provider's feed (docs/safety/data.md#the-feed).</summary>
/// <remarks>
/// A cursor has a <b>part</b> for each group. A part starts the group's recording, lists its states, and then reads the
/// states that the <see cref="FeedRows"/> name. When its group has been split, it forks. The groups know nothing of
/// their consumers. A reader with a <b>prefix</b> lists and reads only the records whose keys begin with it.
/// </remarks>
internal sealed class FeedReader(
    GroupRouter router,
    StateAccess states,
    TimeSpan retention,
    TimeProvider time,
    ReadOnlyMemory<byte> prefix = default
)
{
    private const int ParallelParts = 8;
    private const int ParallelReads = 16;
    private const int PageBytes = 1 << 20;
    private const RaftReadOptions Current = RaftReadOptions.Linearizable;

    private static int PartBytes => Platform.Current.Limit(128 << 10);

    private static int PartKeys => Platform.Current.Limit(256);

    /// <summary>Makes a group record its changes, or go on with that.</summary>
    public static async Task<FeedAnswer> StartAsync(
        IRaftGroup group,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var id = BitConverter.ToUInt64(Platform.Current.NewGuid().ToByteArray()) | 1;
        var start = new FeedRequest
        {
            Kind = Kind.Start,
            Id = id,
            Now = time.GetUtcNow().UtcTicks,
        };
        return FeedRows.DecodeAnswer(group.Id, await group.ProposeAsync(FeedRows.Encode(start), cancellationToken));
    }

    /// <summary>Whether a consumer should ask for the recording again, which otherwise ends.</summary>
    public static bool NeedsRenewal(FeedAnswer answer, TimeSpan retention, TimeProvider time) =>
        Math.Abs(time.GetUtcNow().UtcTicks - answer.RenewedAt) > retention.Ticks / 4;

    /// <summary>The reader of one state of a grain type.</summary>
    public FeedReader Only(GrainType type, string stateName) =>
        new(router, states, retention, time, RecordKey.Create(new GrainId(type, default), stateName));

    /// <summary>The page after a cursor, or the first one.</summary>
    public async Task<RaftChangePage> ReadAsync(string? cursor, CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);

        // The parts that have had their turn go to the end, so that none is starved.
        var due = new Queue<FeedPart>(cursor is null ? FirstParts(owners) : Parse(cursor));
        var steps = new List<Step>();
        for (var bytes = 0L; due.Count > 0 && bytes < PageBytes; )
        {
            var some = Enumerable.Range(0, Math.Min(due.Count, ParallelParts)).Select(_ => due.Dequeue()).ToList();
            foreach (var step in await Task.WhenAll(some.Select(part => StepAsync(owners, part, cancellationToken))))
            {
                if (step is null)
                {
                    return new()
                    {
                        IsReset = true,
                        Cursor = Print(FirstParts(owners)),
                        HasMore = true,
                    };
                }

                steps.Add(step);
                step.Forks.ForEach(due.Enqueue);
                bytes += step.Bytes;
            }
        }

        return new()
        {
            IsReset = cursor is null,
            Changes = [.. steps.SelectMany(static step => step.Changes)],
            Cursor = Print(due.Concat(steps.Select(static step => step.Part))),
            HasMore = due.Count > 0 || steps.Exists(static step => step.HasMore),
        };
    }

    private static IEnumerable<FeedPart> FirstParts(SlotOwners owners) =>
        owners
            .PartsOf(SlotMap.All)
            .Select(static one => new FeedPart { First = one.Slots.First, Last = one.Slots.Last });

    private string Print(IEnumerable<FeedPart> parts) =>
        Base64Url.EncodeToString(
            new FeedCursor { Parts = { parts }, Prefix = ByteString.CopyFrom(prefix.Span) }.ToByteArray()
        );

    private List<FeedPart> Parse(string cursor)
    {
        var bytes = Base64Url.IsValid(cursor) ? Base64Url.DecodeFromChars(cursor) : [];
        byte[] tagged = [0, .. bytes];
        var parsed = PrefixedMessages.TryRead(0, FeedCursor.Parser, tagged) ?? new();
        var end = parsed
            .Parts.OrderBy(static part => part.First)
            .Aggregate(0L, static (next, part) => part.First == next && part.Last >= next ? part.Last + 1L : -1);
        if (end != SlotMap.Count)
        {
            throw new ArgumentException(
                "This is no cursor of a feed. Give that of the last page, or none.",
                nameof(cursor)
            );
        }

        if (!parsed.Prefix.Span.SequenceEqual(prefix.Span))
        {
            throw new ArgumentException(
                "This cursor belongs to the feed of other states. Keep one cursor for each feed, or begin with none.",
                nameof(cursor)
            );
        }

        return [.. parsed.Parts];
    }

    // Null if the consumer must begin again.
    private async Task<Step?> StepAsync(SlotOwners owners, FeedPart part, CancellationToken cancellationToken)
    {
        var step = new Step(part);
        var isListing = part.Id == 0 || part.HasListedUntil;
        var (group, before) = await AskAsync(owners, step, isListing ? 0 : PartKeys, cancellationToken);
        if (before is null)
        {
            return null;
        }

        var next =
            part.Id != 0
                ? part.Clone()
                : new(part)
                {
                    Id = before.Id,
                    Position = before.End,
                    ListedUntil = ByteString.Empty,
                };
        next.SeenTail = before.LatestTail;
        step.Part = next;
        step.HasMore = isListing || before.HasMore;
        if (!isListing && before.Keys.Count == 0)
        {
            next.Position = before.End;
            return step;
        }

        var listed = isListing ? await ListAsync(group, step, cancellationToken) : null;
        var isWhole = isListing || await ReadAsync(before.Keys, step, cancellationToken);

        // The states may be newer than the first answer (docs/safety/data.md#feed-tails).
        var (_, after) = await AskAsync(owners, step, count: 0, cancellationToken);
        if (after is null)
        {
            return null;
        }

        if (after.Last != before.Last)
        {
            step.Changes.Clear();
            step.HasMore = true;
            return step;
        }

        next.SeenTail = after.LatestTail;
        Advance(step, listed, before, isWhole);
        return step;
    }

    private static void Advance(Step step, GrainPage? listed, FeedAnswer answer, bool isWhole)
    {
        if (listed is { IsLast: true })
        {
            step.Part.ClearListedUntil();
        }
        else if (listed is not null)
        {
            step.Part.ListedUntil = ByteString.CopyFrom(listed.End.Span);
        }
        else
        {
            step.Part.Position = isWhole ? answer.End : answer.Positions[step.Taken - 1];
            step.HasMore |= !isWhole;
        }
    }

    // Asks the owner of the part's first slot, and forks off the slots that it has given away.
    private async Task<(IRaftGroup Group, FeedAnswer? Answer)> AskAsync(
        SlotOwners owners,
        Step step,
        int count,
        CancellationToken cancellationToken
    )
    {
        var part = step.Part;
        for (SlotOwnerWait? wait = null; ; )
        {
            var group = owners[part.First];
            var query = FeedRows.Encode(new FeedRequest { Part = part, Count = count });
            var answer =
                part.Id == 0
                    ? await StartAsync(group, time, cancellationToken)
                    : FeedRows.DecodeAnswer(group.Id, await group.ReadAsync(query, Current, cancellationToken));
            if (answer.IsMoving)
            {
                throw new RaftException(
                    "There is no feed of changes during a move of the provider's states. Finish it first."
                );
            }

            if (!answer.HasFirst || part.First < answer.First || part.First > answer.Last)
            {
                await owners.FollowAsync(group.Id, (int)part.First, wait ??= owners.BeginWait(), cancellationToken);
                continue;
            }

            if (answer.Id == 0 || answer.First != part.First || answer.Last > part.Last)
            {
                return (group, null);
            }

            if (answer.Last < part.Last)
            {
                step.Forks.Add(new(part) { First = answer.Last + 1 });
                part.Last = answer.Last;
            }

            if (NeedsRenewal(answer, retention, time))
            {
                await StartAsync(group, time, cancellationToken);
            }

            return (group, answer);
        }
    }

    private async Task<GrainPage> ListAsync(IRaftGroup group, Step step, CancellationToken cancellationToken)
    {
        // Whatever the cursor says, a page begins at the prefix or later, so that no other key gets into the next one.
        var start = StateRange.Before(prefix.Span);
        var after = step.Part.ListedUntil.Span.SequenceCompareTo(start) > 0 ? step.Part.ListedUntil.Memory : start;
        var query = GrainQuery.List(after, PartBytes).Encode();
        var bytes = await group.ReadAsync(query, Current, cancellationToken);
        _ = SplitCodec.TryUnlabel(ref bytes, out _);
        var page = GrainPage.Decode(group.Id, bytes);
        var stored = page
            .Records.Where(item => item.Key.Span.StartsWith(prefix.Span))
            .ToAsyncEnumerable()
            .Select((item, token) => states.Records.ToRecordAsync(group.Id, item, Current, token))
            .OfType<RaftStateRecord>();
        await foreach (var record in states.SettleAllAsync(stored, cancellationToken))
        {
            step.Add(new(record.GrainId, record.StateName, record));
        }

        var isBeyond = !page.End.Span.StartsWith(prefix.Span) && page.End.Span.SequenceCompareTo(prefix.Span) > 0;
        return isBeyond ? page with { IsLast = true } : page;
    }

    // False if the page was full before the last key.
    private async Task<bool> ReadAsync(IReadOnlyList<ByteString> keys, Step step, CancellationToken cancellationToken)
    {
        foreach (var some in keys.Chunk(ParallelReads).TakeWhile(_ => step.Bytes < PartBytes))
        {
            Array.ForEach(await Task.WhenAll(some.Select(ReadOneAsync)), step.Add);
        }

        return step.Taken == keys.Count;

        async Task<RaftChangedState?> ReadOneAsync(ByteString key)
        {
            if (
                !key.Span.StartsWith(prefix.Span)
                || !RecordKey.TryParse(key.Span, out var grain, out var name)
                || FamilyMetadata.IsMetadata(grain)
            )
            {
                return null;
            }

            return new(grain, name, await states.ReadAsync(new(grain, name), Current, cancellationToken));
        }
    }

    /// <summary>One part's share of a page.</summary>
    private sealed class Step(FeedPart part)
    {
        // What a change counts for besides its payload.
        private const int ChangeBytes = 128;

        public FeedPart Part { get; set; } = part;

        public List<FeedPart> Forks { get; } = [];

        public List<RaftChangedState> Changes { get; } = [];

        public bool HasMore { get; set; }

        public int Taken { get; private set; }

        public long Bytes { get; private set; }

        /// <summary>Takes a state, or null for a record that is left out.</summary>
        public void Add(RaftChangedState? change)
        {
            Taken++;
            Bytes += ChangeBytes + (change?.Record?.Payload.Length ?? 0);
            if (change is not null)
            {
                Changes.Add(change);
            }
        }
    }
}
