using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Commands that wait on the leader for the next entry.</summary>
public sealed class GatheringTests
{
    private const int EntryBytes = 1_000;
    private const int CommandBytes = 600;

    [Fact]
    public void A_leader_that_always_has_some_waiting_refuses_none_as_long_as_they_are_few()
    {
        var cluster = new MiniCluster(node: static config =>
            config with
            {
                CoalesceAppends = true,
                MaxSizePerMessage = EntryBytes,
                MaxUncommittedSize = 10 * EntryBytes,
            }
        );
        cluster.Finish(cluster.AddAsync(1, 1));
        var leader = cluster.Leader!.Value;
        var (sequence, refused, seen) = (0L, 0, 0L);

        // For each entry that leaves a command comes, so that the leader has never proposed all.
        cluster.Passes = (from, _, item) =>
        {
            refused += item.Kind == ChannelItemKind.Refusal ? 1 : 0;
            if (
                from == leader
                && item.Kind == ChannelItemKind.Message
                && item.ReadMessage()
                    is { Type: MessageType.MsgApp, Entries: [.., { Data.Length: >= CommandBytes } last] }
                && last.Index > seen
                && sequence < 100
            )
            {
                seen = last.Index;
                Propose(1);
            }

            return true;
        };
        Propose(6);
        cluster.Settle();
        Assert.Equal(100, sequence);
        Assert.Equal(0, refused);

        void Propose(int count)
        {
            for (var i = 0; i < count; i++)
            {
                var command = new Command(1_000_000, ++sequence, 1, new byte[CommandBytes]);
                var other = (leader % 3) + 1;
                cluster.Receive(
                    other,
                    leader,
                    new ChannelItem("sum", 0, 77, default, new ReplicaId(leader), cluster.Lives[other], default)
                    {
                        Kind = ChannelItemKind.Propose,
                        Body = CommandCodec.Encode([command]),
                    }
                );
            }
        }
    }
}
