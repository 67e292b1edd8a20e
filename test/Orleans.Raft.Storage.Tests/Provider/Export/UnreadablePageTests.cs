using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Exports of a replica whose rows can't be read. The test stands for the state store.</summary>
public sealed class UnreadablePageTests : IStateStore, IStateView
{
    private int _openViews;

    event Action<LogStoreException>? IStateStore.Failed
    {
        add { }
        remove { }
    }

    IReadOnlyCollection<long> IStateStore.Generations => [];

    AppliedState IStateView.Applied => AppliedState.None;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_first_page_that_fails_leaves_no_view_open(bool areReminders)
    {
        IStoredStateMachine machine = areReminders
            ? new SlotMachine(LocalGroup.Single, new ReminderMachine())
            : StateMachineFactory.Create(LocalGroup.Single);
        var query = areReminders
            ? new RowQuery(KeyRange.Of(0, 0), PageBytes: 1000, IsExport: true).Encode()
            : GrainQuery.Export(default, default, 1000).Encode();
        var state = ReplicaState.Of(machine, this, 1);
        state.Load(1);

        Assert.Throws<IOException>(() => state.Query(query));
        Assert.Equal(0, _openViews);
    }

    IStateView IStateStore.OpenView(long generation)
    {
        _openViews++;
        return this;
    }

    void IDisposable.Dispose() => _openViews--;

    IEnumerable<StateRow> IStateView.Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        throw new IOException("a damaged block");

    byte[]? IStateView.Get(ReadOnlySpan<byte> key) => null;

    byte[]? IStateStore.Get(long generation, ReadOnlySpan<byte> key) => null;

    AppliedState IStateStore.GetApplied(long generation) => AppliedState.None;

    AppliedState IStateStore.GetDurableApplied(long generation) => AppliedState.None;

    ValueTask IStateStore.WriteAsync(StateBatch batch) => throw new NotSupportedException();

    ValueTask IStateStore.FlushAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

    ValueTask IStateStore.DeleteAsync(long generation) => throw new NotSupportedException();

    ValueTask IAsyncDisposable.DisposeAsync() => ValueTask.CompletedTask;
}
