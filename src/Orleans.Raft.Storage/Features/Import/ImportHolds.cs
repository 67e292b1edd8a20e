using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>The <see cref="PurgeHolds"/> that one run of an import takes and ends.</summary>
/// <remarks>
/// An import has no name, and several of one kind may run side by side or in stages. So a hold is named by the first state
/// that its run has tried to write. A run that completes ends the holds of all states that it has passed.
/// </remarks>
internal sealed class ImportHolds(PurgeHolds stored, PurgeHold[] earlier)
{
    private readonly Lock _gate = new();
    private readonly HashSet<ulong> _earlier = [.. earlier.Select(static one => one.First)];
    private readonly HashSet<ulong> _passed = [];
    private readonly Dictionary<ulong, Task> _taken = [];

    public static async Task<ImportHolds> BeginAsync(PurgeHolds stored, CancellationToken cancellationToken) =>
        new(stored, await stored.ReadAsync(cancellationToken));

    /// <summary>The run has come to a state, whether or not its source has it.</summary>
    public void Pass(GrainId grain, string stateName)
    {
        if (_earlier.Count == 0)
        {
            return;
        }

        var hash = PurgeHold.HashOf(RecordKey.Create(grain, stateName));
        if (_earlier.Contains(hash))
        {
            lock (_gate)
            {
                _passed.Add(hash);
            }
        }
    }

    /// <summary>Completes once the purge of a state's kind is held back.</summary>
    public Task HoldAsync(byte[] key, CancellationToken cancellationToken)
    {
        var kind = RecordKey.KindOf(key);
        lock (_gate)
        {
            // A write that was rejected as busy comes again.
            if (!_taken.TryGetValue(kind, out var taking) || taking.IsFaulted)
            {
                _passed.Add(PurgeHold.HashOf(key));
                taking = stored.AddAsync(key, cancellationToken);
                _taken[kind] = taking;
            }

            return taking;
        }
    }

    /// <summary>The run has passed all its states.</summary>
    public Task CompleteAsync(CancellationToken cancellationToken) =>
        _passed.Count == 0 ? Task.CompletedTask : stored.RemoveAsync(_passed, cancellationToken);
}
