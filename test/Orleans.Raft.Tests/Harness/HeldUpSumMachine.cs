using Orleans.Raft.Replication;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A sum whose other store holds nothing, and can be made to take nothing or to answer late.</summary>
internal sealed class HeldUpSumMachine(Func<Task> takes, Func<Task> answers, Func<int> answerBytes, Func<Task> forgets)
    : IProjectedStateMachine
{
    private readonly StoredSumMachine _machine = new();

    public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        _machine.Apply(rows, position, command);

    public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => _machine.Query(rows, query);

    public async ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReplicaRowsLocation place, ReadOnlyMemory<byte> query)
    {
        await answers();
        var answer = new byte[answerBytes()];
        _machine.Query(place.Rows, query).CopyTo(answer);
        return answer;
    }

    public byte[] Reduce(byte[] key, byte[] value) => value;

    public Task ProjectAsync(ReplicaRowsLocation place, IReadOnlyList<DecidedRow> rows) => takes();

    public Task ForgetAsync(ReplicaRowsLocation place, CancellationToken cancellationToken) => forgets();

    public void Attach(ReplicaRowsLocation place)
    {
        // There is nothing to look after.
    }

    public void Stop()
    {
        // Nothing waits.
    }
}
