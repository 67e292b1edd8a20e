using System.Text;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>An application's state machine that keeps its state in rows.</summary>
internal static class StoredGroupScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_state_machine_of_rows_is_registered_and_used_like_any_other(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddStoredRaftGroup<LastWord>(Pairs.Family));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();

        Assert.Equal("", Text(await silos.Group(0).ProposeAsync("first"u8.ToArray(), default)));
        Assert.Equal("first", Text(await silos.Group(1).ProposeAsync("second"u8.ToArray(), default)));
        Assert.Equal("second", Text(await silos.Group(2).ReadAsync(default, RaftReadOptions.Linearizable, default)));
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
