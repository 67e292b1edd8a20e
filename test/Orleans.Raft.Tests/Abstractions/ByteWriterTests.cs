using Xunit;

namespace Orleans.Raft.Tests.Abstractions;

public sealed class ByteWriterTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(59)]
    [InlineData(60)]
    [InlineData(100_000)]
    public void A_writer_that_grows_gives_the_bytes_of_one_that_fills_a_span(int length)
    {
        var content = Enumerable.Range(0, length).Select(static i => (byte)i).ToArray();
        var exact = new byte[1 + sizeof(int) + length + sizeof(ulong)];
        var filling = new ByteWriter(exact);
        var growing = new ByteWriter();

        Write(ref filling);
        Write(ref growing);

        Assert.Equal(exact, growing.ToArray());

        void Write(ref ByteWriter writer)
        {
            writer.Byte(7);
            writer.Bytes(content);
            writer.UInt64(ulong.MaxValue - 1);
        }
    }

    [Fact]
    public void A_span_that_is_too_short_is_an_error() =>
        Assert.Throws<ArgumentOutOfRangeException>(static () => new ByteWriter(new byte[3]).Int32(1));
}
