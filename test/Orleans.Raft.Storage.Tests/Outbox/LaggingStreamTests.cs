using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Streams;
using Orleans.Runtime;
using Orleans.Streams;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>Caches and a queue's state machine, with more lagging streams than one command can name.</summary>
public sealed class LaggingStreamTests(ITestOutputHelper output)
{
    private static readonly QueueKeys Keys = QueueKeys.Of(0, 1);
    private static readonly StreamId Healthy = StreamId.Create("healthy", 0);

    private readonly Dictionary<StreamId, Queue<long>> _undelivered = [];
    private readonly HashSet<StreamId> _failing = [];
    private CountedQueue _queue = new();
    private long _maxBytes = long.MaxValue;
    private bool _mayDrop;

    private LocalQueue Rows => new(Keys, () => _queue);

    [Fact]
    [Trait("Suite", "Slow")]
    public void A_hundred_thousand_lagging_streams_take_only_their_own_room()
    {
        var count = Effort.Of(100_000);
        var (streams, agent) = (StreamsOf(count, idBytes: 200), NewAgent());
        _failing.UnionWith(streams);
        Assert.All(streams, stream => Assert.True(TryPublish(stream)));
        _maxBytes = Rows.ReadHead().Bytes + (1 << 20);
        Flow(agent, 4 << 20);
        Assert.Equal((count, 0), Rows.ReadCheckpoint().CountHeld());

        // The next leader serves healthy streams from its first read on, and has nothing to store about the others.
        agent = NewAgent();
        Assert.True(TryPublish(Healthy) && agent.Read());
        Assert.Empty(_undelivered[Healthy]);
        Assert.InRange(Settle(agent), 1, 100);

        // A checkpoint, making room and the fill cost what has changed.
        _queue.RowsRead = 0;
        _failing.Remove(streams[count / 2]);
        agent.Deliver(streams[count / 2]);
        Assert.InRange(Settle(agent), 200, 300);
        Flow(agent, 512 << 10);
        Assert.Equal((count - 1, 0), Rows.ReadCheckpoint().CountHeld());
        Assert.InRange(QueueBacklogEstimator.ShareOf(Rows, _maxBytes), 0.8, 0.99);
        Assert.InRange(_queue.RowsRead, 1, 1000);

        _failing.Clear();
        Array.ForEach(streams, agent.Deliver);
        Settle(agent);
        Assert.All(_undelivered.Values, Assert.Empty);
        Flow(agent, _maxBytes);
        Assert.Equal((0, 0), Rows.ReadCheckpoint().CountHeld());
        Assert.Empty(Rows.ReadCheckpoint().ReadOpen());
    }

    [Fact]
    public void No_checkpoint_calls_an_undelivered_entry_delivered_whatever_becomes_of_its_commands()
    {
        var seed = Random.Shared.Next();
        output.WriteLine($"seed {seed}");
        var (random, streams) = (new Random(seed), StreamsOf(50, idBytes: 8000));
        var sent = new List<(QueueCommandKind Kind, byte[] Content)>();
        ModelAgent[] agents = [NewAgent(), NewAgent()];
        for (var step = 0; step < 250; step++)
        {
            var agent = agents[random.Next(4) / 3];
            switch (random.Next(8))
            {
                case 0:
                    Assert.All(random.GetItems(streams, 40), stream => Assert.True(TryPublish(stream)));
                    break;
                case 1:
                    _failing.Clear();
                    _failing.UnionWith(random.GetItems(streams, random.Next(2) * 100));
                    Array.ForEach(streams, agent.Deliver);
                    break;
                case 2:
                    agent.Read();
                    break;
                case 3 when sent.Count > 0:
                    Apply(sent[random.Next(sent.Count)]);
                    break;
                case 4 when random.Next(3) == 0:
                    agents = [NewAgent(), agents[0]];
                    break;
                default:
                    foreach (var command in agent.Checkpoint(mayUseRows: step > 60).Take(random.Next(4)))
                    {
                        sent.Add(command);
                        if (random.Next(4) == 0)
                        {
                            break;
                        }

                        Assert.True(Apply(command));
                    }

                    break;
            }

            AssertNothingIsLost();
        }

        _failing.Clear();
        Settle(NewAgent());
        Assert.All(_undelivered.Values, Assert.Empty);
        Assert.Equal(0, Rows.ReadHead().Lag);
    }

    [Fact]
    public void A_backup_between_any_two_commands_of_a_checkpoint_has_all_undelivered_entries()
    {
        var (streams, agent, commands) = (StreamsOf(50, idBytes: 8000), NewAgent(), 0);
        _failing.UnionWith(streams);
        Assert.True(streams.All(stream => TryPublish(stream)) && agent.Read());
        foreach (var command in agent.Checkpoint())
        {
            Assert.True(Apply(command));
            Apply((QueueCommandKind.Expire, []));
            _queue = _queue.Restore();
            AssertNothingIsLost();
            commands++;
        }

        Assert.Equal((4, 50), (commands, Rows.ReadHead().HeldEntries));

        // These entries reach the next agent before it has been told of the older ones.
        Assert.True(streams.All(stream => TryPublish(stream)));
        _failing.Clear();
        Settle(NewAgent());
        Assert.All(_undelivered.Values, Assert.Empty);
    }

    [Fact]
    public void The_commands_of_a_checkpoint_follow_each_other_before_their_rows_are_visible()
    {
        var (streams, agent) = (StreamsOf(50, idBytes: 8000), NewAgent());
        _failing.UnionWith(streams);
        Assert.True(streams.All(stream => TryPublish(stream)) && agent.Read());
        Assert.Equal(
            [true, true, true, true],
            agent.Checkpoint().Take(5).ToArray().Select(command => Apply(command)).ToList()
        );
        Assert.Equal(Rows.ReadHead().Next, Rows.ReadCheckpoint().Position);
        Assert.Empty(agent.Checkpoint());
        AssertNothingIsLost();
    }

    [Fact]
    public void A_lost_change_is_sent_again_and_late_commands_are_rejected()
    {
        var agent = NewAgent();
        _failing.Add(Healthy);
        Assert.True(TryPublish(Healthy) && agent.Read());
        var (whole, lost) = (agent.Checkpoint(mayUseRows: false).First(), agent.Checkpoint().First());
        Assert.Equal((QueueCommandKind.Checkpoint, QueueCommandKind.ChangeCheckpoint), (whole.Kind, lost.Kind));
        Assert.True(TryPublish(Healthy));
        Settle(agent);
        AssertNothingIsLost();
        Assert.False(Apply(lost));
        Assert.False(Apply(whole));
    }

    [Fact]
    public void A_reader_stores_nothing_while_it_is_behind_the_checkpoint()
    {
        var former = NewAgent();
        Assert.True(TryPublish(Healthy));
        Settle(former);
        var streams = StreamsOf(50, idBytes: 8000);
        _failing.UnionWith(streams);
        Assert.True(streams.All(stream => TryPublish(stream)));
        Settle(NewAgent());
        Assert.Empty(former.Checkpoint().Take(1));
        _failing.Clear();
        Settle(former);
        Assert.Equal(0, Rows.ReadHead().Lag);
    }

    [Fact]
    public void A_subscriber_is_told_again_of_entries_that_were_dropped_before_the_reader_reached_them()
    {
        (_maxBytes, _mayDrop) = (16 << 10, true);
        var agent = NewAgent();
        _failing.Add(Healthy);
        Assert.True(TryPublish(Healthy, 1000) && TryPublish(Healthy, 1000) && agent.Read());
        Assert.All(Enumerable.Range(0, 38), _ => Assert.True(TryPublish(Healthy, 1000)));
        _undelivered[Healthy] = new(_undelivered[Healthy].Where(number => number >= Rows.ReadHead().First));
        _failing.Clear();

        Assert.Throws<DataNotAvailableException>(() => agent.Deliver(Healthy));
        agent.Recover(Healthy);
        Assert.Throws<DataNotAvailableException>(() => agent.Read());
        agent.Recover(Healthy);
        Assert.Empty(_undelivered[Healthy]);
    }

    private static StreamId[] StreamsOf(int count, int idBytes) =>
        [.. Enumerable.Range(0, count).Select(key => StreamId.Create("s", $"{key:D6}".PadRight(idBytes)))];

    private ModelAgent NewAgent() => new(Rows, TryDeliver);

    private bool TryDeliver(StreamId stream, long number)
    {
        if (!_failing.Contains(stream) && _undelivered[stream].TryPeek(out var due) && number >= due)
        {
            Assert.Equal(_undelivered[stream].Dequeue(), number);
        }

        return !_failing.Contains(stream);
    }

    private void AssertNothingIsLost()
    {
        var checkpoint = Rows.ReadCheckpoint();
        var open = new QueueCheckpoint(checkpoint.Position, checkpoint.ReadOpen()).Needs();
        foreach (var (stream, numbers) in _undelivered.Where(static one => one.Value.Count > 0))
        {
            Assert.True(checkpoint.Needs(stream, numbers.Peek()) && open(stream, numbers.Peek()));
            Assert.InRange(Rows.ReadHead().Undelivered, 1, numbers.Peek());
        }
    }

    // Passes some bytes of a healthy stream through the queue.
    private void Flow(ModelAgent agent, long bytes)
    {
        for (; bytes > 0; bytes -= 64 << 10)
        {
            Settle(agent);
            Assert.True(TryPublish(Healthy, 64 << 10));
        }
    }

    // Reads, stores checkpoints and expires until nothing changes. Returns the bytes of the checkpoints' commands.
    private int Settle(ModelAgent agent)
    {
        var bytes = 0;
        for (var isBusy = true; isBusy; )
        {
            isBusy = agent.Read();
            foreach (var command in agent.Checkpoint())
            {
                Assert.InRange(command.Content.Length, 1, QueueCheckpoint.MaxBytes + 16);
                Assert.True(Apply(command));
                bytes += command.Content.Length;
            }

            isBusy |= Apply((QueueCommandKind.Expire, []), argument: 0);
        }

        return bytes;
    }

    private bool TryPublish(StreamId stream, int bytes = 1)
    {
        var entry = new QueueEntry(
            DateTimeOffset.UnixEpoch,
            stream,
            new EventPayload(1, default, new byte[bytes]).Encode()
        );
        _undelivered.TryAdd(stream, new Queue<long>());
        _undelivered[stream].Enqueue(Rows.ReadHead().Next);
        return Apply((QueueCommandKind.Append, entry.Encode()));
    }

    private bool Apply((QueueCommandKind Kind, byte[] Content) command, ulong argument = long.MaxValue) =>
        _queue.Apply(
            new QueueCommand(
                command.Kind,
                new(1, _maxBytes, _mayDrop) { MayHold = true },
                argument,
                command.Content
            ).For(Keys)
        );

    /// <summary>A queue's state machine over rows whose reads are counted.</summary>
    private sealed class CountedQueue : IStateReader, IScannedRows
    {
        private readonly Dictionary<byte[], byte[]> _rows = new(KeyComparer.Instance);
        private readonly SortedSet<byte[]> _keys = new(KeyComparer.Instance);

        public int RowsRead { get; set; }

        public long Generation => 1;

        public bool Apply(RowCommand command) =>
            new QueueMachine().Apply(new SlotRows(this, command.Key, default), command).Result is RowResult.Done;

        /// <summary>A new queue with these rows, which it gets as it would from a backup.</summary>
        public CountedQueue Restore()
        {
            var restored = new CountedQueue();
            foreach (var row in Scan(KeyRange.All.From))
            {
                var command = new RowCommand(RowCommand.Restore, row.Key, (byte[])[.. new byte[8], .. row.Value]);
                Assert.Equal(RowResult.Done, SlotMachine.Restore(new(restored, row.Key, default), command).Result);
            }

            return restored;
        }

        public byte[]? Get(ReadOnlySpan<byte> key)
        {
            RowsRead++;
            return _rows.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var value) ? value : null;
        }

        public void Put(ReadOnlySpan<byte> key, byte[] value)
        {
            var copy = key.ToArray();
            _rows[copy] = value;
            _keys.Add(copy);
        }

        public void Delete(ReadOnlySpan<byte> key)
        {
            if (_rows.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(key, out var stored, out _))
            {
                _keys.Remove(stored);
            }
        }

        public void Delete(ReadOnlySpan<byte> key, int valueBytes) => Delete(key);

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from) =>
            _keys.GetViewBetween(from.ToArray(), [byte.MaxValue]).Select(key => new StateRow(key, Get(key)!));

        public List<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int maxRows, long maxBytes) =>
            [.. ((IStateReader)this).Scan(from, to).Take(maxRows)];
    }
}
