using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Reminders;

public sealed class ReminderStateMachineTests
{
    private static readonly GrainId Grain = GrainId.Create("cart", "42");
    private static readonly ReminderRow Row = new(
        new Guid("00112233-4455-6677-8899-aabbccddeeff"),
        new DateTime(0x0102030405060708, DateTimeKind.Utc),
        TimeSpan.FromMinutes(1)
    );
    private readonly LocalGroup _machine = new(new SlotMachine(LocalGroup.Single, new ReminderMachine()));
    private long _index;

    [Fact]
    public void The_formats_on_disk_are_these()
    {
        var key = ReminderKey.Create(Grain, "r\u00e4");
        Assert.Equal("01" + "F8AC9783" + "000463617274" + "00023432" + "72C3A4", Convert.ToHexString(key));
        Assert.Equal((Grain, "r\u00e4"), ReminderKey.Parse(key));
        Assert.Equal(
            "01" + "33221100554477668899AABBCCDDEEFF" + "0807060504030201" + "01" + "0046C32300000000",
            Convert.ToHexString(Row.Encode())
        );
        var command = new RowCommand(ReminderMachine.Remove, new byte[] { 7 }, new byte[] { 8, 9 });
        Assert.Equal("01020100000007020000000809", Convert.ToHexString(command.Encode()));
    }

    [Fact]
    public void What_a_later_release_adds_to_a_row_is_kept_and_passed_over()
    {
        byte[] later = [.. Row.Encode(), 9, 1, 0, 0, 0, 77];
        Assert.Equal(RowResult.Done, Upsert("r", later).Result);
        var row = Assert.Single(Read([KeyRange.OfPrefix(ReminderKey.OfGrain(Grain))]).Rows);
        Assert.Equal(later, row.Value.ToArray());
        Assert.True(ReminderRow.TryDecode(row.Value, out var read));
        Assert.Equal(Row, read);
    }

    [Fact]
    public void What_a_later_release_adds_to_a_command_stops_the_replica_and_what_is_no_command_changes_nothing()
    {
        var command = new RowCommand(ReminderMachine.Upsert, ReminderKey.Create(Grain, "r"), Row.Encode());
        Assert.Throws<NotSupportedException>(() => Apply((command with { Parts = new byte[] { 1 } }).Encode()));
        byte[] next = [2, .. command.Encode()[1..]];
        Assert.Throws<NotSupportedException>(() => Apply(next));
        byte[][] broken =
        [
            [],
            [0],
            [1],
            command.Encode()[..^1],
            (command with { Kind = 9 }).Encode(),
            (command with { Content = default }).Encode(),
            (command with { Key = default }).Encode(),
            (command with { Kind = ReminderMachine.Remove }).Encode(),
        ];
        Assert.All(broken, bytes => Assert.Equal(RowResult.Malformed, Apply(bytes).Result));
        Assert.Empty(Read(KeyRange.Of(0, 0)).Rows);
    }

    [Fact]
    public async Task A_range_that_takes_many_pages_is_as_of_one_moment()
    {
        var names = Enumerable.Range(0, 40).Select(number => $"{number:d2}" + new string('n', 30_000)).ToArray();
        Assert.All(names, name => Upsert(name, Row.Encode()));
        var pages = 0;
        var group = new Reads(_machine, () =>
        {
            // Between two pages the last reminder goes, one comes in the middle, and the first changes.
            pages++;
            Remove(names[^1]);
            Upsert($"20{pages}", Row.Encode());
            Upsert(names[0], (Row with { ETag = Guid.NewGuid() }).Encode());
        });
        var read = await RowRangeReader.ReadAsync(group, KeyRange.Of(0, 0), CancellationToken.None);
        Assert.InRange(pages, 4, 20);
        Assert.Equal(names, read.Select(row => ReminderKey.Parse(row.Key).Name));
        Assert.All(read, row => Assert.Equal(Row.Encode(), row.Value.ToArray()));

        // The views are closed: more reads than a replica holds views at a time find one.
        for (var time = 0; time <= OpenViews.MaxViews; time++)
        {
            read = await RowRangeReader.ReadAsync(new Reads(_machine, () => { }), KeyRange.Of(0, 0), default);
            Assert.Equal(names.Length - 1 + pages, read.Count);
        }
    }

    [Fact]
    public async Task A_read_whose_replica_is_lost_between_two_pages_fails_and_gives_no_half()
    {
        FillThreePages();
        var group = new Reads(_machine, () => throw new RaftException("it has stopped"));
        await Assert.ThrowsAsync<RaftUnavailableException>(() =>
            RowRangeReader.ReadAsync(group, KeyRange.Of(0, 0), CancellationToken.None)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_page_whose_answer_is_lost_can_be_read_again_also_the_last_one(bool isExport)
    {
        FillThreePages();
        var group = new Reads(_machine, () => { }) { LosesFirstAnswers = true };
        var pages = await RowRangeReader.ReadPagesAsync(group, KeyRange.Of(0, 0), isExport, default).ToArrayAsync();
        Assert.Equal(20, pages.Sum(page => page.Rows.Count));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_read_that_is_left_or_cancelled_between_two_pages_gives_its_view_back(bool isCancelled)
    {
        FillThreePages();
        for (var time = 0; time <= OpenViews.MaxViews; time++)
        {
            using var stop = new CancellationTokenSource();
            await using var pages = RowRangeReader
                .ReadPagesAsync(new Reads(_machine, () => { }), KeyRange.Of(0, 0), isExport: true, stop.Token)
                .GetAsyncEnumerator();
            Assert.True(await pages.MoveNextAsync());
            if (isCancelled)
            {
                await stop.CancelAsync();
                await Assert.ThrowsAsync<OperationCanceledException>(async () => await pages.MoveNextAsync());
            }
        }
    }

    private void FillThreePages() =>
        Assert.All(Enumerable.Range(0, 20), number => Upsert($"{number}" + new string('n', 30_000), Row.Encode()));

    private RowAnswer Upsert(string name, byte[] row) =>
        Apply(new RowCommand(ReminderMachine.Upsert, ReminderKey.Create(Grain, name), row).Encode());

    private void Remove(string name) =>
        Apply(new RowCommand(ReminderMachine.Remove, ReminderKey.Create(Grain, name), Row.ETag.ToByteArray()).Encode());

    private RowAnswer Apply(byte[] command) =>
        Decoded(_machine.ApplyAlone(new CommandPosition(1, ++_index, 0), command));

    private RowAnswer Read(KeyRange[] ranges) =>
        Decoded(_machine.Query(new RowQuery(ranges, RowRangeReader.PageBytes).Encode()));

    private static RowAnswer Decoded(ReadOnlyMemory<byte> bytes)
    {
        Assert.True(RowAnswer.TryDecode(bytes, out var answer));
        return answer;
    }

    /// <summary>Does something before each page but the first.</summary>
    private sealed class Reads(LocalGroup machine, Action between) : IReplicaReads
    {
        private static readonly ReplicaId Replica = new(1);

        public RaftGroupId Id => new(RaftReminderTable.Family, 0);

        /// <summary>Each query is answered twice, as when a client repeats it.</summary>
        public bool LosesFirstAnswers { get; init; }

        public Task<ReplicaAnswer> ReadOnAsync(
            ReadOnlyMemory<byte> query,
            ReplicaId replica,
            CancellationToken cancellationToken
        )
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (!replica.IsNone)
            {
                Assert.Equal(Replica, replica);
                between();
            }

            if (LosesFirstAnswers)
            {
                machine.Query(query);
            }

            return Task.FromResult(new ReplicaAnswer(Replica, machine.Query(query)));
        }
    }
}
