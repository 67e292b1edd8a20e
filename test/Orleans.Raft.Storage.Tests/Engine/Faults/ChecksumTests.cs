using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

public sealed class ChecksumTests
{
    /// <summary>From RFC 3720, B.4.</summary>
    [Fact]
    public void The_checksum_is_CRC_32C()
    {
        Assert.Equal(0x8A9136AAu, Crc32C.Of(new byte[32]));
        Assert.Equal(0x46DD794Eu, Crc32C.Of([.. Enumerable.Range(0, 32).Select(static i => (byte)i)]));
        Assert.Equal(0xE3069283u, Crc32C.Of("123456789"u8));
    }

    [Fact]
    public void Long_pieces_have_the_checksum_of_their_bytes_one_after_the_other()
    {
        var bytes = new byte[5_000];
        new Random(1).NextBytes(bytes);
        var oneByOne = uint.MaxValue;
        for (var length = 0; length < bytes.Length; length++)
        {
            Assert.Equal(~oneByOne, Crc32C.Of(bytes.AsSpan(0, length)));
            oneByOne = Crc32C.Append(oneByOne, bytes.AsSpan(length, 1));
        }
    }
}
