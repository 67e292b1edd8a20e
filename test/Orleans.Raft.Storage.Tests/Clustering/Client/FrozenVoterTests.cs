using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class FrozenVoterTests
{
    // A lease has time for two questions. A client needs nine attempts to get gateways where no majority answers.
    [Fact]
    public async Task A_voter_that_answers_no_heartbeats_is_not_asked_while_another_one_does()
    {
        var time = new FakeTimeProvider();
        await using var cluster = new VoterCluster(0) { Time = time };
        var asked = 0;
        await using var running = new StubHandler(cluster.Log, time: time)
        {
            OnRequest = () => Interlocked.Increment(ref asked),
            Answer = new TaskCompletionSource<Answer>().Task,
        };
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        var client = await cluster.ClientAsync(
            voters: new Dictionary<string, string>
            {
                ["s1"] = $"127.0.0.1:{running.Port}",
                ["s2"] = $"{frozen.LocalEndpoint}",
            }
        );
        using var connection = await frozen.AcceptTcpClientAsync();
        await StubHandler
            .HandshakeOf("s2")
            .AcceptAsync(new FrameStream(connection.GetStream()), static (_, _) => null, default);
        await Until.TrueAsync(() => client.Links.All.All(static link => link.IsHeard), "both are connected");

        // A connection that has sent a request has started the timer of its heartbeats, too.
        client.Links.LinkTo("s1")!.AskAsync(FrameKind.Read, default, default).Ignore();
        await Until.TrueAsync(() => asked == 1, "the connection to s1 runs");
        time.Advance(TransportLimits.HeartbeatInterval * 2);
        await Until.TrueAsync(() => client.Links.LinkTo("s1")!.IsHeard, "s1 answers a heartbeat");

        foreach (var question in (int[])[2, 3])
        {
            using var limit = new CancellationTokenSource();
            var reading = client.Client.ReadAsync(isLinearizable: true, limit.Token);
            await Until.TrueAsync(() => asked == question, "s1 is asked");
            await limit.CancelAsync();
            await Assert.ThrowsAsync<TableUnavailableException>(() => reading);
        }
    }
}
