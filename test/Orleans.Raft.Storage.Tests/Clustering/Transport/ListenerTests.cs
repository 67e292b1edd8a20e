using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

// Alone, since it takes and gives back thousands of ports.
[Collection(nameof(AloneCollection))]
public sealed class ListenerTests
{
    [Fact]
    public async Task A_listener_that_is_closed_while_it_accepts_neither_warns_nor_waits()
    {
        var log = new LogLines();

        // Only an accept that is just being begun fails with a SocketException, so the close comes at many moments.
        await Parallel.ForAsync(0, 20_000, async (round, cancellationToken) =>
        {
            var server = new StubHandler(log, time: new FakeTimeProvider());
            Thread.SpinWait(round % 500);
            await server.DisposeAsync().AsTask().WaitAsync(Until.Limit, cancellationToken);
        });

        Assert.Empty(log.Warnings);
    }
}
