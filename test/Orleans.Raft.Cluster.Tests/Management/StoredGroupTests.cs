using System.Text;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

[Trait("Pace", "Light")]
public sealed class StoredGroupTests
{
    [Fact]
    public async Task A_state_machine_of_rows_is_registered_and_used_like_any_other()
    {
        await using var silos = new SiloSet(1, (orleans, _) =>
            orleans.AddRaft(options => options.InMemory = true).AddStoredRaftGroup<LastWord>(SiloSet.Family)
        );
        await silos.StartAsync(0);
        var group = silos.Group(0);
        Assert.Equal("", Text(await group.ProposeAsync("first"u8.ToArray(), CancellationToken.None)));
        Assert.Equal("first", Text(await group.ProposeAsync("second"u8.ToArray(), CancellationToken.None)));
        var read = await group.ReadAsync(default, RaftReadOptions.Linearizable, CancellationToken.None);
        Assert.Equal("second", Text(read));
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    private sealed class LastWord : IStoredStateMachine
    {
        private static readonly byte[] Key = [1];

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            var before = rows.Get(Key);
            rows.Put(Key, command.ToArray());
            return before;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => rows.Get(Key);
    }
}
