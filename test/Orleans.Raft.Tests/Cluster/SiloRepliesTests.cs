using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class SiloRepliesTests
{
    [Fact]
    public async Task Each_silo_gets_a_reply_of_its_kind_in_the_order_of_the_silos()
    {
        var slow = new TaskCompletionSource<PeerAnswer?>();
        var asking = SiloReplies.AskAllAsync(["slow", "plain", "old", "down"], SendAsync, static one => one.Expiry);
        Assert.False(asking.IsCompleted);
        slow.SetResult(new PeerAnswer { Expiry = new() });

        var replies = await asking;
        Assert.Equal(
            [
                ("slow", ReplyKind.Answered, false),
                ("plain", ReplyKind.NotInstalled, false),
                ("old", ReplyKind.Unsupported, true),
                ("down", ReplyKind.Failed, true),
            ],
            replies.Select(static one => (one.Silo, one.Kind, one.IsMissing))
        );
        Assert.Equal("It is down", replies[^1].Reason);

        Task<PeerAnswer?> SendAsync(string silo) =>
            silo switch
            {
                "slow" => slow.Task,
                "plain" => Task.FromResult<PeerAnswer?>(null),
                "old" => Task.FromResult<PeerAnswer?>(new() { Failure = $"old {WireTexts.Unsupported}" }),
                _ => Task.FromResult<PeerAnswer?>(new() { Failure = "It is down." }),
            };
    }
}
