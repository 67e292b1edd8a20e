using System.IO.Hashing;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>What a queue's state machine keeps and deletes while some of its streams are stuck.</summary>
public sealed class HeldEntryTests(ITestOutputHelper output)
{
    private const int MaxBytes = 2000;

    private static readonly QueueKeys Keys = QueueKeys.Of(0, 1);
    private static readonly StreamId[] Streams =
    [
        .. Enumerable.Range(0, 6).Select(static key => StreamId.Create("s", key)),
    ];

    private readonly LocalGroup _group = new(
        new SlotMachine(
            LocalGroup.BirthOf(0, 1) with
            {
                SlotRule = SlotRule.Grain,
            },
            new QueueMachine(maxDeletedStreams: 3)
        )
    );
    private readonly XxHash64 _history = new();
    private QueueLimits _limits = new(1, MaxBytes, false) { MayHold = true };
    private DateTimeOffset _now = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private long _term = 1;
    private long _index;

    private QueueHead Head =>
        QueueHead.Decode(
            RowsOf(Keys.Head)
                .Where(static row => QueueKeys.IsHead(row.Key))
                .Select(static row => row.Value)
                .FirstOrDefault()
        );

    private Dictionary<long, byte[]> Entries =>
        RowsOf(Keys.Entry(0)).ToDictionary(static row => QueueKeys.NumberOf(row.Key), static row => row.Value);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_undelivered_entries_take_room_and_each_stream_loses_its_entries_in_order(bool mayDrop)
    {
        var seed = Random.Shared.Next();
        output.WriteLine($"seed {seed}");
        Run(seed, mayDrop, rowsFrom: seed % 400);
    }

    // A replica that applies its log again must come to the rows that the others have.
    [Theory]
    [InlineData(false, "1CC38F51A9BBE406")]
    [InlineData(true, "654B3EB023DB26DD")]
    public void Commands_with_whole_checkpoints_keep_their_effects(bool mayDrop, string expected) =>
        Assert.Equal(expected, Run(seed: 1, mayDrop, rowsFrom: int.MaxValue));

    [Fact]
    public void A_stream_that_moves_on_by_one_held_entry_loses_only_that()
    {
        var entry = EntryOf(Streams[0], 10);
        Assert.True(Apply(QueueCommandKind.Append, 0, entry) && Apply(QueueCommandKind.Append, 0, entry));
        for (var oldest = 1; oldest <= 2; oldest++)
        {
            Assert.True(ChangeTo(new QueueCheckpoint(Head.Next, [new(Streams[0], oldest)])));
            Assert.True(Apply(QueueCommandKind.Expire, long.MaxValue, []));
            Assert.Equal((3 - oldest, oldest), (Head.HeldEntries, Head.Oldest));
        }
    }

    [Fact]
    public void A_queue_holds_nothing_until_all_replicas_know_how()
    {
        _limits = _limits with { MayHold = false };
        while (Apply(QueueCommandKind.Append, 0, EntryOf(Streams[Head.Next == 1 ? 0 : 1], 100)))
        {
            Apply(QueueCommandKind.Checkpoint, 0, new QueueCheckpoint(Head.Next, [new(Streams[0], 1)]).Encode());
        }

        Assert.False(Apply(QueueCommandKind.Expire, long.MaxValue, []));
        Assert.Equal((1, 64), (Head.First, Head.Encode().Length));
        _limits = _limits with { MayHold = true };
        Assert.True(Apply(QueueCommandKind.Append, 0, EntryOf(Streams[1], 100)));
        Assert.Equal((1, 1), (Head.HeldEntries, Head.Oldest));
    }

    [Fact]
    public void Dead_letters_are_bounded_outlive_their_entries_and_stay_if_the_queue_has_no_room()
    {
        var entry = EntryOf(Streams[0], 800);
        Assert.True(Apply(QueueCommandKind.Append, 0, entry) && Apply(QueueCommandKind.Append, 0, entry));
        var ids = Enumerable.Range(0, 3).Select(static _ => new DeliveryId(1, 0, Guid.NewGuid())).ToArray();
        Assert.Equal([true, true, true, false], [Park(ids[0]), Park(ids[0]), Park(ids[1]), Park(ids[2])]);
        var skips = new SkippedEvents(Assert.Single(RowsOf(Keys.Skips(0))).Value);
        Assert.Equal([true, true, false, false], [.. ids.Append(ids[0] with { Place = 1 }).Select(skips.Contains)]);
        Assert.False(Apply(QueueCommandKind.Republish, 0, ids[0].Encode()));

        Apply(QueueCommandKind.Checkpoint, 0, new QueueCheckpoint(Head.Next, []).Encode());
        Apply(QueueCommandKind.Expire, long.MaxValue, []);
        Assert.Equal((0, 0, 2), (Entries.Count, RowsOf(Keys.Skips(0)).Length, RowsOf(Keys.Letter(default)).Length));
        Assert.True(Apply(QueueCommandKind.Republish, (ulong)_now.UtcTicks, ids[0].Encode()));
        Assert.False(Apply(QueueCommandKind.Republish, (ulong)_now.UtcTicks, ids[0].Encode()));
        Assert.True(Apply(QueueCommandKind.DeleteLetter, 0, ids[1].Encode()));
        Assert.Equal(entry, Assert.Single(Entries).Value);
        Assert.Empty(RowsOf(Keys.Letter(default)).Concat(RowsOf(Keys.LetterEntry(default))));

        bool Park(DeliveryId id) =>
            Apply(
                QueueCommandKind.Skip,
                0,
                DeadLetters.EncodeSkip(new(id, Streams[0], GrainId.Create("a", "b"), 0), entry)
            );
    }

    // Returns a checksum of the rows after all steps.
    private string Run(int seed, bool mayDrop, int rowsFrom)
    {
        _limits = _limits with { MayDrop = mayDrop, MaxBytes = MaxBytes / 3 };
        var (random, all, open) = (
            new Random(seed),
            new List<(long Number, StreamId Stream, int Size)>(),
            new Dictionary<StreamId, long>()
        );
        var (needs, everHeld, dropped) = (QueueCheckpoint.Decode(default).Needs(), 0L, 0);
        for (var step = 0; step < 800; step++)
        {
            var (stream, before) = (Streams[random.Next(Streams.Length)], Entries);
            _term += random.Next(30) == 0 ? 1 : 0;
            if (random.Next(3) == 0 && all.Count > 0)
            {
                // A subscriber gets stuck, moves on a little, rewinds, or catches up.
                open[stream] = all[Math.Max(0, all.Count - 1 - random.Next(random.Next(4) == 0 ? 60 : 5))].Number;
                open.Remove(Streams[random.Next(Streams.Length)]);
                var checkpoint = new QueueCheckpoint(
                    Head.Next - random.Next(2),
                    [
                        .. open.OrderBy(static one => one.Value)
                            .Select(static one => new UndeliveredStreamPosition(one.Key, one.Value)),
                    ]
                );
                Assert.True(
                    step < rowsFrom ? Apply(QueueCommandKind.Checkpoint, 0, checkpoint.Encode()) : ChangeTo(checkpoint)
                );
                needs = checkpoint.Needs();
            }
            else if (random.Next(10) == 0)
            {
                Apply(QueueCommandKind.Expire, (ulong)_now.AddSeconds(-random.Next(60)).UtcTicks, []);
            }
            else if (
                EntryOf(stream, random.Next(100)) is var entry
                && Apply(QueueCommandKind.Append, QueueCommand.WithGaps, entry)
            )
            {
                all.Add((Head.Next - 1, stream, entry.Length));
            }
            else
            {
                Assert.False(mayDrop);
                Assert.True(
                    all.Where(one => before.ContainsKey(one.Number) && needs(one.Stream, one.Number))
                        .Sum(static one => one.Size) + entry.Length
                        > _limits.MaxBytes
                );
            }

            var (entries, head) = (Entries, Head);
            dropped += all.Count(one =>
                before.ContainsKey(one.Number) && !entries.ContainsKey(one.Number) && needs(one.Stream, one.Number)
            );
            Assert.InRange(dropped, 0, head.Dropped);
            Assert.True(mayDrop || head.Dropped == 0);
            Assert.All(all.GroupBy(static one => one.Stream), same =>
                Assert.All(same.SkipWhile(one => !entries.ContainsKey(one.Number)), one =>
                    Assert.True(entries.ContainsKey(one.Number))
                )
            );
            AssertCounted(entries, head);
            _group.Rows.ForEach(row => _history.Append([.. row.Key, .. row.Value]));
            everHeld = Math.Max(everHeld, head.HeldEntries);
        }

        Assert.True(everHeld > 2);
        return Convert.ToHexString(_history.GetCurrentHash());
    }

    private bool ChangeTo(QueueCheckpoint checkpoint)
    {
        var closed = Streams.Select(static stream => new UndeliveredStreamPosition(stream, CheckpointChange.Closed));
        var streams = checkpoint.Open.UnionBy(closed, static one => one.Stream).Except(ReadCheckpoint().ReadOpen());
        var change = new CheckpointChange(ReadCheckpoint().Revision, checkpoint.Position, [.. streams]);
        var isDone = Apply(QueueCommandKind.ChangeCheckpoint, 0, change.Encode());
        var held = RowsOf(Keys.Held([])).Select(static row => LaggingStreamRow.Decode(row.Value)).ToArray();
        Assert.Equal((held.Length, RowsOf(Keys.Released(0)).Length), ReadCheckpoint().CountHeld());
        Assert.Equal(
            held.Where(one => !checkpoint.Needs()(one.Stream, one.Oldest)).OrderBy(static one => one.Oldest),
            ReadCheckpoint().ReadReleased()
        );
        Assert.Equal(checkpoint.Undelivered, ReadCheckpoint().Head?.OpenFrom);
        return isDone;
    }

    private StoredCheckpoint ReadCheckpoint() =>
        new(
            Keys,
            key => _group.Rows.Find(row => row.Key.SequenceEqual(key)).Value,
            (range, most) =>
                [
                    .. _group
                        .Rows.Where(row =>
                            range.From.Span.SequenceCompareTo(row.Key) <= 0
                            && range.To.Span.SequenceCompareTo(row.Key) > 0
                        )
                        .Take(most),
                ]
        );

    private void AssertCounted(Dictionary<long, byte[]> entries, QueueHead head)
    {
        var held = entries.Where(one => one.Key < head.First).ToArray();
        Assert.Equal((entries.Count, entries.Values.Sum(static one => one.Length)), (head.Entries, head.Bytes));
        Assert.Equal((held.Length, held.Sum(static one => one.Value.Length)), (head.HeldEntries, head.HeldBytes));
        Assert.Equal(entries.Keys.DefaultIfEmpty(head.Next).Min(), head.Oldest);
        Assert.InRange(head.Lag, entries.Keys.Count(one => one >= head.Undelivered), entries.Count);
        Assert.Equal(
            held.GroupBy(static one => QueueEntry.Decode(one.Value).StreamId)
                .Select(static same => same.Min(static one => one.Key))
                .Order(),
            RowsOf(Keys.Held([])).Select(static row => LaggingStreamRow.Decode(row.Value).Oldest).Order()
        );
        Assert.InRange(RowsOf(Keys.Deleted([])).Length, 0, 3);
    }

    private StateRow[] RowsOf(byte[] table) => [.. _group.Rows.Where(row => row.Key[0] == table[0])];

    private byte[] EntryOf(StreamId stream, int length) =>
        new QueueEntry(_now += TimeSpan.FromSeconds(1), stream, ModelQueues.PayloadOf(new byte[length])).Encode();

    private bool Apply(QueueCommandKind kind, ulong argument, byte[] content) =>
        RowAnswer.TryDecode(
            _group.ApplyAlone(
                new(_term, ++_index, 0),
                new QueueCommand(kind, _limits, argument, content).For(Keys).Encode()
            ),
            out var answer
        )
        && answer.Result is RowResult.Done;
}
