namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>A state store in which something happens just before a row is read, as on another thread.</summary>
internal sealed class InterruptedStore(IStateStore store) : IStateStore
{
    public event Action<LogStoreException>? Failed
    {
        add => store.Failed += value;
        remove => store.Failed -= value;
    }

    /// <summary>Runs once.</summary>
    public Action? BeforeNextRead { get; set; }

    public IReadOnlyCollection<long> Generations => store.Generations;

    public byte[]? Get(long generation, ReadOnlySpan<byte> key)
    {
        (var interruption, BeforeNextRead) = (BeforeNextRead, null);
        interruption?.Invoke();
        return store.Get(generation, key);
    }

    public AppliedState GetApplied(long generation) => store.GetApplied(generation);

    public AppliedState GetDurableApplied(long generation) => store.GetDurableApplied(generation);

    public ValueTask WriteAsync(StateBatch batch) => store.WriteAsync(batch);

    public ValueTask FlushAsync(CancellationToken cancellationToken) => store.FlushAsync(cancellationToken);

    public IStateView OpenView(long generation) => store.OpenView(generation);

    public ValueTask DeleteAsync(long generation) => store.DeleteAsync(generation);

    public ValueTask DisposeAsync() => store.DisposeAsync();
}
