using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class LocalReadTests
{
    [Fact]
    public async Task A_local_read_that_takes_too_long_ends_as_unavailable()
    {
        using var mayAnswer = new ManualResetEventSlim();
        await using var silos = new SiloSet(1, (orleans, _) => orleans
                .AddRaft(options =>
                {
                    options.InMemory = true;
                    options.RequestTimeout = TimeSpan.FromSeconds(1);
                })
                .AddRaftGroup(SiloSet.Family, (_, _) => new SlowMachine(mayAnswer), options => options.Groups = 1));
        await silos.StartAsync(0);
        var read = silos.Group(0).ReadAsync(default, RaftReadOptions.Local, CancellationToken.None).AsTask();
        try
        {
            await Assert.ThrowsAsync<RaftUnavailableException>(() => read);
        }
        finally
        {
            mayAnswer.Set();
        }
    }

    private sealed class SlowMachine(ManualResetEventSlim mayAnswer) : IStateMachine
    {
        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) => default;

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query)
        {
            mayAnswer.Wait();
            return default;
        }
    }
}
