using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

public sealed class ReadThenWriteEstimatorTests
{
    private readonly ReadThenWriteEstimator _reads = new();

    [Fact]
    public void Reads_count_as_followed_only_while_the_same_grains_write_soon_afterwards()
    {
        Run(first: 0, written: static read => read - 500);
        Assert.True(_reads.AreMost);

        Run(first: 100_000, written: static read => -read);
        Assert.False(_reads.AreMost);
    }

    private void Run(int first, Func<int, int> written)
    {
        for (var read = first; read < first + 20_000; read++)
        {
            _reads.OnRead(GrainId.Create("item", $"{read}"));
            _reads.OnWrite(GrainId.Create("item", $"{written(read)}"));
        }
    }
}
