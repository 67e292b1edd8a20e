using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Which openings count as restored copies (docs/safety/history.md#restored-copies).</summary>
public sealed class RestoredCopyDetectorTests
{
    private readonly RestoredCopyDetector _detector = new();
    private readonly ChannelHeader _original = new(
        ChannelCodec.ProtocolVersion,
        Guid.NewGuid(),
        "s3",
        Guid.NewGuid(),
        4,
        default,
        0,
        1,
        1
    )
    {
        FromProcess = Guid.NewGuid(),
        FromLog = new LogSequences(Opened: 10, Durable: 100, ListedIn: 0),
    };

    public RestoredCopyDetectorTests() => Assert.Equal(0, _detector.Observe(_original));

    [Theory]
    [InlineData(0, 100)]
    [InlineData(99, 100)]
    [InlineData(100, 0)]
    [InlineData(101, 0)]
    public void The_next_opening_is_a_copy_if_it_found_less_than_was_durable(long opened, long verdict) =>
        Assert.Equal(verdict, _detector.Observe(Opening(5, opened, durable: opened)));

    [Fact]
    public void A_copy_stays_one_however_much_it_writes_and_does_not_shut_the_original_out()
    {
        var copy = Opening(5, opened: 50, durable: 500);
        Assert.Equal((100L, 100L), (_detector.Observe(copy), _detector.Observe(copy)));
        Assert.Equal(0, _detector.Observe(Opening(5, opened: 100, durable: 100)));
    }

    [Fact]
    public void Batches_that_come_late_or_out_of_order_neither_are_copies_nor_lower_the_high_water_mark()
    {
        var next = Opening(5, opened: 100, durable: 200);
        Assert.Equal(0, _detector.Observe(next));
        Assert.Equal(0, _detector.Observe(_original));
        Assert.Equal(0, _detector.Observe(next with { FromLog = new LogSequences(100, 150, 0) }));
        Assert.Equal(200, _detector.Observe(Opening(6, opened: 199, durable: 199)));
    }

    [Fact]
    public void A_copy_that_has_listed_its_replicas_is_accepted_and_a_later_copy_of_it_is_not()
    {
        Assert.Equal(0, _detector.Observe(Opening(5, opened: 50, durable: 60, listedIn: 5)));
        Assert.Equal(60, _detector.Observe(Opening(6, opened: 55, durable: 55, listedIn: 5)));
    }

    [Fact]
    public void An_opening_by_binaries_without_sequences_is_accepted_and_the_high_water_mark_outlasts_it()
    {
        Assert.Equal(0, _detector.Observe(Opening(5, 0, 0) with { FromLog = null }));
        Assert.Equal(100, _detector.Observe(Opening(6, opened: 50, durable: 50)));
    }

    [Fact]
    public void Another_store_under_the_same_name_has_a_high_water_mark_of_its_own()
    {
        Assert.Equal(0, _detector.Observe(Opening(9, opened: 0, durable: 3) with { FromStore = Guid.NewGuid() }));
        Assert.Equal(100, _detector.Observe(Opening(5, opened: 50, durable: 50)));
    }

    [Fact]
    public void Sequences_and_the_result_pass_the_wire_as_the_schema_has_them()
    {
        var header = Opening(5, opened: 0, durable: 7, listedIn: 3) with { ToShortOf = 9 };
        var bytes = ChannelCodec.Encode(header, []);
        var schema = Raft.Wire.Schema.ChannelBatch.Parser.ParseFrom(bytes);
        Assert.Equal(header, ChannelCodec.Read(bytes).Header);
        Assert.Equal((1ul, 7ul, 3ul, 9ul), (schema.LogOpened, schema.LogDurable, schema.LogListedIn, schema.ToShortOf));
        Assert.Null(ChannelCodec.Read(ChannelCodec.Encode(header with { FromLog = null }, [])).Header.FromLog);
    }

    private ChannelHeader Opening(long counter, long opened, long durable, long listedIn = 0) =>
        _original with
        {
            FromOpenCounter = counter,
            FromProcess = Guid.NewGuid(),
            FromLog = new LogSequences(opened, durable, listedIn),
        };
}
