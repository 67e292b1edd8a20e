using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>The numbers of a queue's entries, which are its tokens, when the queue goes back to an earlier state.</summary>
public sealed class TokenTests(ITestOutputHelper output)
{
    private static readonly QueueKeys Keys = QueueKeys.Of(0, 1);

    private readonly List<(long Term, QueueCommand Command)> _log = [];
    private LocalGroup _group = NewGroup(Guid.Empty);
    private DateTimeOffset _now = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private long _term = 1;
    private long _index;

    private QueueHead Head =>
        QueueHead.Decode(
            _group.Rows.Where(static row => QueueKeys.IsHead(row.Key)).Select(static row => row.Value).FirstOrDefault()
        );

    [Fact]
    public void Numbers_rise_and_are_counted_through_elections_recoveries_and_restores()
    {
        var seed = Random.Shared.Next();
        output.WriteLine($"seed {seed}");
        var (random, highest) = (new Random(seed), 0L);
        for (var step = 0; step < 1500; step++)
        {
            _now += TimeSpan.FromMilliseconds(1);
            var numbers = NumbersOf(Keys.Entry(0));
            switch (random.Next(30))
            {
                case < 3:
                    _term++;
                    break;
                case 3:
                    Recover(random.Next(4) == 0 ? 0 : random.Next(_log.Count + 1));
                    break;
                case 4:
                    Restore();
                    break;
                case < 9 when numbers.Length > 0:
                    // A subscriber's token may be one that was lost, so a checkpoint may be anywhere in a gap.
                    var position = Math.Min(numbers[random.Next(numbers.Length)] + random.Next(4), Head.Next);
                    Apply(
                        new(
                            QueueCommandKind.Checkpoint,
                            new(1, 900, true),
                            0,
                            new QueueCheckpoint(position, []).Encode()
                        )
                    );
                    break;
                case 9:
                    Apply(new(QueueCommandKind.Expire, new(1, 900, true), (ulong)_now.UtcTicks, default));
                    break;
                default:
                    Append(QueueCommand.WithGaps);
                    Assert.True(Head.Next - 1 > highest, $"{Head.Next - 1} follows {highest}.");
                    highest = Head.Next - 1;
                    break;
            }

            (numbers, var head) = (NumbersOf(Keys.Entry(0)), Head);
            Assert.Equal((numbers.Length, numbers.Count(one => one >= head.Undelivered)), (head.Entries, head.Lag));
            Assert.Equal(numbers.FirstOrDefault(head.Next), head.First);
            Assert.Contains(head.Undelivered, numbers.Append(head.Next));
            Assert.All(NumbersOf(Keys.Gap(0)), end => Assert.Contains(end, numbers.Skip(1)));
        }
    }

    [Fact]
    public void Numbers_jump_only_when_all_replicas_know_gaps_and_also_if_the_clock_is_behind()
    {
        Append(argument: 0);
        _term++;
        Append(argument: 0);
        Assert.Equal([1, 2], NumbersOf(Keys.Entry(0)));
        Assert.Equal(64, Head.Encode().Length);

        Append(QueueCommand.WithGaps);
        var kept = _log.Count;
        Append(QueueCommand.WithGaps);
        var lost = Head.Next - 1;
        Recover(kept);
        _now -= TimeSpan.FromDays(1);
        Append(QueueCommand.WithGaps);
        Assert.InRange(Head.Next - 1, lost + 1, 1L << 53);
    }

    private static LocalGroup NewGroup(Guid cluster) =>
        new(
            new SlotMachine(
                LocalGroup.BirthOf(0, 1) with
                {
                    SlotRule = SlotRule.Grain,
                    Cluster = cluster,
                },
                new QueueMachine()
            )
        );

    private long[] NumbersOf(byte[] table) =>
        [.. _group.Rows.Where(row => row.Key[0] == table[0]).Select(static row => QueueKeys.NumberOf(row.Key))];

    private void Append(ulong argument)
    {
        var entry = new QueueEntry(_now, StreamId.Create("a", "b"), ModelQueues.PayloadOf(1)).Encode();
        Apply(new(QueueCommandKind.Append, new(1, 900, true), argument, entry));
    }

    private void Apply(QueueCommand command)
    {
        _log.Add((_term, command));
        _group.ApplyAlone(new(_term, ++_index, 0), command.For(Keys).Encode());
    }

    // The survivor has the first commands, and continues in the term after its last one.
    private void Recover(int kept)
    {
        var log = _log[..kept];
        _log.Clear();
        _group = NewGroup(Guid.Empty);
        _term = 0;
        foreach (var (term, command) in log)
        {
            _term = term;
            Apply(command);
        }

        _term++;
    }

    // Another cluster gets the rows, and may well be in the term in which they were written.
    private void Restore()
    {
        var rows = _group.Rows.Where(static row => row.Key[0] != GroupConstants.Key[0]).ToArray();
        _log.Clear();
        _group = NewGroup(Guid.NewGuid());
        foreach (var row in rows)
        {
            var command = new RowCommand(RowCommand.Restore, row.Key, (byte[])[.. new byte[8], .. row.Value]);
            _group.ApplyAlone(new(_term, ++_index, 0), command.Encode());
        }
    }
}
