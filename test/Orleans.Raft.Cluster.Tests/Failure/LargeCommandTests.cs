using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

[Trait("Pace", "Light")]
public sealed class LargeCommandTests
{
    [Fact]
    public async Task A_command_that_no_message_can_carry_is_refused_and_holds_nobody_up()
    {
        const int LargestMessage = 2 << 20;
        await using var silos = new SiloSet(3, (orleans, _) =>
            orleans
                .AddRaft(SiloSet.InMemory(3))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1)
                .Configure<SiloMessagingOptions>(options => options.MaxMessageBodySize = LargestMessage)
        );
        await silos.StartAsync(0, 1, 2);
        Assert.Equal("", await SiloSet.SetAsync(silos.Group(0), "k", "small"));

        // One of them leads, and would have it in its log.
        var large = Encoding.UTF8.GetBytes($"k={new string('x', LargestMessage)}");
        for (var silo = 0; silo < 3; silo++)
        {
            await Assert.ThrowsAsync<RaftException>(() =>
                silos.Group(silo).ProposeAsync(large, CancellationToken.None).AsTask()
            );
        }

        Assert.Equal("small", await SiloSet.SetAsync(silos.Group(0), "k", "next"));

        // What is just below the limit gets everywhere.
        var largest = new string('y', LargestMessage - (32 * 1024) - "k=".Length);
        Assert.Equal("next", await SiloSet.SetAsync(silos.Group(1), "k", largest));
        Assert.Equal(largest, await SiloSet.SetAsync(silos.Group(2), "k", "last"));
    }
}
