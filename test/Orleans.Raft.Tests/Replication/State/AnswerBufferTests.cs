using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Sessions keep answers, while an application's state machine may give them all from one buffer.</summary>
public sealed class AnswerBufferTests
{
    [Theory]
    [InlineData(typeof(EchoInMemory))]
    [InlineData(typeof(EchoInRows))]
    public void An_answer_stays_as_it_is_when_the_state_machine_gives_the_next_one(Type machine)
    {
        var state = ReplicaState.Of(Activator.CreateInstance(machine)!, new MemoryStateStore(), generation: 1);

        var first = state.Apply(new CommandPosition(1, 1, 0), new byte[] { 1 });
        state.Apply(new CommandPosition(1, 2, 0), new byte[] { 2 });

        Assert.Equal([1], first.ToArray());
    }

    private sealed class EchoInMemory : IStateMachine
    {
        private readonly byte[] _answer = new byte[1];

        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command)
        {
            command.CopyTo(_answer);
            return _answer;
        }

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _answer;
    }

    private sealed class EchoInRows : IStoredStateMachine
    {
        private readonly EchoInMemory _echo = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
            _echo.Apply(position, command);

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _echo.Query(query);
    }
}
