using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>The <see cref="ErasedKeys"/> that the writes of one import share.</summary>
internal sealed class SharedErasedKeys(GroupRouter router, TimeProvider time)
{
    // No group tells a dry run of a new erasure, and none has a fence until the cluster's upgrade is finished.
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private Task<ErasedKeys>? _reading;
    private Deadline _until;

    /// <summary>Turns the provider's entries into those that the import leaves out; null for all of them.</summary>
    public Func<IEnumerable<ErasureEntry>, IEnumerable<ErasureEntry>>? Choose { get; init; }

    public Task<ErasedKeys> GetAsync(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_reading is null or { IsFaulted: true } || _until.HasPassed)
            {
                _reading = ReadAsync(cancellationToken);
                _until = Deadline.After(MaxAge, time);
            }

            return _reading;
        }
    }

    /// <summary>A group has refused a write that was checked against these keys.</summary>
    public void OnOutdated(ErasedKeys keys)
    {
        lock (_gate)
        {
            if (_reading is { IsCompletedSuccessfully: true } && _reading.GetAwaiter().GetResult() == keys)
            {
                _reading = null;
            }
        }
    }

    private async Task<ErasedKeys> ReadAsync(CancellationToken cancellationToken)
    {
        var all = await ErasedKeys.ReadAsync(router, cancellationToken);
        return Choose is null ? all : all.With(Choose(all.Entries));
    }
}
