using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Tests.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Followers whose channel carries less than their leaders have to send: they must get it once, or they never catch up.
/// </summary>
public sealed class SlowFollowerTests
{
    private const int Mebi = 1 << 20;

    [Theory]
    [InlineData(1, 20_000, 20)]
    [InlineData(1, 1_000, 4)]
    [InlineData(20, 20_000, 2)]
    public void A_silo_that_comes_back_gets_what_it_missed_once(int groups, int bytesPerMillisecond, int missedMebi)
    {
        var payload = new byte[10_000];
        var clusters = Enumerable
            .Range(0, groups)
            .Select(_ => Miss(payload, missedMebi * Mebi / payload.Length))
            .ToArray();
        var missed = clusters.Sum(cluster => (cluster[1].LastIndex - cluster[3].LastIndex) * payload.Length);
        var link = new SlowLink(bytesPerMillisecond)
        {
            Arrives = item => clusters[item.GroupIndex][3].Step(item.ReadMessage(), clusters[item.GroupIndex].Now),
        };
        var read = 0L;
        for (var time = 0; clusters.Any(cluster => cluster[3].LastIndex < cluster[1].LastIndex); time++)
        {
            Assert.InRange(link.Bytes, 0, missed * 1.1);
            link.Run(1, () =>
            {
                for (var group = 0; group < groups; group++)
                {
                    read += Go(clusters[group], group, link.Channel, isTick: (time + group) % 50 == 0);
                }
            });
        }

        Assert.DoesNotContain("s2 unreachable", link.Recorder.Events);

        // Old entries come from the disk, while all else waits: what the channel then refuses was read for nothing.
        Assert.InRange(read, missed, 2.5 * missed);
    }

    [Fact]
    public void What_a_full_channel_refuses_goes_later_and_what_it_took_does_not_go_again()
    {
        var cluster = new MiniCluster();
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var slow = (leader % 3) + 1;
        var (taken, waiting, room, refused) = (new List<long>(), new Queue<ChannelItem>(), 4, 0);
        cluster.Refuses = (from, to, frame) =>
        {
            if (from != leader || to != slow || frame.Item.Message is not { Entries.Count: > 0 } message)
            {
                return false;
            }

            if (room == 0)
            {
                refused++;
                return true;
            }

            room--;
            taken.AddRange(message.Entries.Select(entry => entry.Index));
            return false;
        };
        cluster.Passes = (from, to, item) =>
        {
            if (from != leader || to != slow || !IsAppend(item))
            {
                return true;
            }

            // In order, those without entries too.
            waiting.Enqueue(item);
            return false;
        };
        var writes = new List<Task<long>>();
        for (var i = 0; i < 100; i++)
        {
            writes.Add(cluster.AddAsync(leader, 1));
            cluster.Settle();
            if (i % 3 == 0)
            {
                Arrive();
            }
        }

        cluster.TickUntil(() =>
        {
            Arrive();
            return cluster.Ask(slow, node => node.LastIndex) == cluster.Ask(leader, node => node.LastIndex);
        });
        Assert.True(refused > 10, $"{refused} refused");
        Assert.Equal(taken.Distinct(), taken);
        Assert.Equal(101, cluster.Finish(cluster.ReadAsync(slow)));

        void Arrive()
        {
            if (waiting.TryDequeue(out var item))
            {
                room += item.ReadMessage().Entries.Count > 0 ? 1 : 0;
                cluster.Receive(leader, slow, item);
                cluster.Settle();
            }
        }
    }

    private static bool IsAppend(ChannelItem item) =>
        item.Kind == ChannelItemKind.Message && item.ReadMessage().Type == MessageType.MsgApp;

    // Three replicas with the limits that silos have; the third was away while the others wrote.
    private static NodeCluster Miss(byte[] payload, int entries)
    {
        var cluster = new NodeCluster(3, config =>
            config with
            {
                MaxSizePerMessage = RaftSettings.AppendBytes,
                MaxInflightMessages = 256,
                MaxInflightBytes = 4 * Mebi,
                CoalesceAppends = true,
                ElectionTicks = 20,
                HeartbeatTicks = 2,
            }
        );
        cluster[1].Campaign(cluster.Now);
        cluster.Settle();
        cluster.IsLost = message => message.To.Value == 3;
        for (var i = 0; i < entries; i++)
        {
            cluster[1].Propose(payload, cluster.Now);
        }

        cluster.Settle();
        cluster.IsLost = _ => false;
        return cluster;
    }

    // Returns how many bytes of entries the leader took from its log for the third one.
    private static long Go(NodeCluster cluster, int group, ChannelSender channel, bool isTick)
    {
        if (isTick)
        {
            cluster.Tick();
        }

        for (var id = 1; id <= 3; id++)
        {
            cluster.TakeReady(id);
            cluster.Write(id);
        }

        // As Replica does it.
        var (isRefused, read) = (false, 0L);
        foreach (var message in cluster.InFlight.Where(message => message.To.Value == 3).ToArray())
        {
            cluster.InFlight.Remove(message);
            read += message.Entries.Sum(static entry => entry.Data.Length);
            var frame = ChannelFrame.Of(
                new ChannelItem("g", group, 1, message.From, message.To, default, default),
                message
            );
            if (
                !(isRefused && message.Type == MessageType.MsgApp)
                && !channel.TrySend(frame)
                && message.Entries.Count > 0
            )
            {
                isRefused = true;
                cluster[1].ReportUnsent(message.To, message.Entries[0].Index);
            }
        }

        cluster.Deliver(_ => true);
        return read;
    }
}
