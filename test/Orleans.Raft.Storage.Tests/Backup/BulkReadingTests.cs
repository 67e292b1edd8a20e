using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Xunit;
using static Orleans.Raft.Storage.Tests.Backup.ChainWriter;

namespace Orleans.Raft.Storage.Tests.Backup;

/// <summary>How a backup reads its groups and a restore its chain, and what they say of the rest.</summary>
public sealed class BulkReadingTests
{
    private static readonly string Full = BackupNames.New(Start);

    private static readonly string[] Increments =
    [
        .. Enumerable.Range(1, 100).Reverse().Select(static number => IncrementName.New(Full, number, Start)),
    ];

    [Theory]
    [InlineData(true, ReadAheadSink.MaxFiles)]
    [InlineData(false, 0)]
    public async Task A_chain_is_read_ahead_up_to_a_bound_and_anew_in_each_pass(bool mayList, int ahead)
    {
        var store = new CountingSink(mayList, static place => [(byte)place]);
        var sink = new ReadAheadSink(store);
        for (var pass = 0; pass < 2; pass++, store.Reads = 0)
        {
            foreach (var (place, name) in Increments.Index())
            {
                await using var file = await sink.OpenReadAsync(name, Part, default);
                Assert.Equal((place, Math.Min(Increments.Length, place + 1 + ahead)), (file!.ReadByte(), store.Reads));
            }
        }
    }

    [Fact]
    public async Task A_large_missing_or_refused_file_is_left_to_its_reader()
    {
        var store = new CountingSink(mayList: true, static place => place switch
            {
                1 => new byte[ReadAheadSink.MaxFileBytes + 1],
                2 => null,
                3 => throw new IOException("archived"),
                _ => [],
            });
        var sink = new ReadAheadSink(store);
        Assert.Equal(0, await MeasureAsync(0));
        Assert.Equal(ReadAheadSink.MaxFileBytes + 1, await MeasureAsync(1));
        Assert.Null(await MeasureAsync(2));
        await Assert.ThrowsAsync<IOException>(() => MeasureAsync(3));
        Assert.Equal(4 + ReadAheadSink.MaxFiles + 3, store.Reads);

        async Task<long?> MeasureAsync(int place)
        {
            await using var file = await sink.OpenReadAsync(Increments[place], Part, default);
            return file?.Length;
        }
    }

    [Fact]
    public async Task A_fetch_that_the_reader_has_passed_is_cancelled_and_not_awaited()
    {
        var store = new CountingSink(mayList: true, static place => [(byte)place]) { Hanging = Increments[1] };
        var sink = new ReadAheadSink(store);
        await using var first = await sink.OpenReadAsync(Increments[0], Part, default);
        Assert.False(store.HangingToken.IsCancellationRequested);

        await using var third = await sink.OpenReadAsync(Increments[2], Part, default).WaitAsync(Until.Limit);
        Assert.Equal(2, third!.ReadByte());
        Assert.True(store.HangingToken.IsCancellationRequested);
    }

    [Fact]
    public async Task Groups_take_turns_and_the_first_one_tells_the_share_that_is_done()
    {
        BarrierView[] groups =
        [
            .. Enumerable
                .Range(0, 40)
                .Select(static place => new BarrierView(null!, default, TimeProvider.System)
                {
                    Slots = place < 20 ? 10 : 20,
                }),
        ];
        var pages = new RoundRobinPageReader(groups, (group, _) =>
            AsyncEnumerable
                .Range(1, group.Slots)
                .Select(page => new BarrierViewPage(
                    [State("a", "")],
                    Array.IndexOf(groups, group),
                    page == group.Slots
                ))
        );
        var seen = await pages.ReadAsync(default).Select(page => (Group: page.Index, pages.Share)).ToListAsync();

        Assert.Equal((600, 40), (seen.Count, pages.Finished));
        Assert.Equal(32, seen[50..82].DistinctBy(static one => one.Group).Count());
        Assert.All(seen.Index().Skip(20), one => Assert.Equal((one.Index + 1) / 600.0, one.Item.Share, 1e-9));
    }

    [Fact]
    public void The_time_left_follows_the_rate_since_the_first_report()
    {
        var time = new FakeTimeProvider();
        var left = new RemainingTimeEstimator(time);
        Assert.Null(left.After(done: 500, total: 1000));
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.Null(left.After(done: 500, total: 1000));
        Assert.Equal(TimeSpan.FromSeconds(40), left.After(done: 600, total: 1000));
        Assert.Null(left.After(done: 600, total: 0));
    }

    private sealed class CountingSink(bool mayList, Func<int, byte[]?> contentAt) : IRaftBackupSink
    {
        public int Reads { get; set; }

        public string? Hanging { get; init; }

        public CancellationToken HangingToken { get; private set; }

        public Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
        {
            Reads++;
            if (backup == Hanging)
            {
                HangingToken = cancellationToken;
                return new TaskCompletionSource<Stream?>().Task;
            }

            var content = contentAt(Array.IndexOf(Increments, backup));
            return Task.FromResult<Stream?>(content is null ? null : new MemoryStream(content));
        }

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
            mayList ? Task.FromResult<IReadOnlyList<string>>(Increments) : throw new UnauthorizedAccessException();

        public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
