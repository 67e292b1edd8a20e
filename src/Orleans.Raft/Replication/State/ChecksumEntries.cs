using System.Collections.Concurrent;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Checksums of all replicas at one index: the log gets a checksum entry, and each replica looks at its state when it has
/// applied that far and no further.
/// </summary>
internal sealed class ChecksumEntries
{
    // Checksum entries whose checksum was not requested yet.
    private const int MaxChecksums = 64;
    private const int ExpectedVersion = 7;

    private readonly ConcurrentDictionary<Guid, TaskCompletionSource<StateChecksum>> _checksums = new();
    private volatile ExpectedEntry? _expected;

    /// <summary>
    /// A checksum entry at which only replicas stop that were told to <see cref="Expect"/> it, so a log that is
    /// replayed causes no work. Its UUID version distinguishes it from the entries at which checksums are taken.
    /// </summary>
    public static Guid NewExpectedId() => Platform.Current.NewGuidVersion7();

    /// <summary>
    /// Passes the state at a checksum entry, and the entry's index, to <paramref name="take"/>, which runs on the
    /// replica's scheduler. Replaces an earlier expectation. May be called from any thread.
    /// </summary>
    public void Expect(Guid checksumId, Action<ReplicaState, long> take) => _expected = new(checksumId, take);

    /// <summary>The checksum at a checksum entry, when the replica has passed it. May be called from any thread.</summary>
    public Task<StateChecksum> GetAsync(Guid checksumId) => Of(checksumId).Task;

    /// <summary>Takes the checksum of a state that stands at a checksum entry.</summary>
    public void Take(Guid checksumId, ReplicaState state, long index)
    {
        if (checksumId.Version != ExpectedVersion)
        {
            _ = FinishAsync(Of(checksumId), state, index);
        }
        else if (_expected is { } expected && expected.ChecksumId == checksumId)
        {
            Interlocked.CompareExchange(ref _expected, null, expected);
            expected.Take(state, index);
        }
    }

    private TaskCompletionSource<StateChecksum> Of(Guid checksumId)
    {
        if (_checksums.Count > MaxChecksums)
        {
            _checksums.Clear();
        }

        return _checksums.GetOrAdd(checksumId, static _ => new TaskCompletionSource<StateChecksum>(
            TaskCreationOptions.RunContinuationsAsynchronously
        ));
    }

    private static async Task FinishAsync(TaskCompletionSource<StateChecksum> checksum, ReplicaState state, long index)
    {
        try
        {
            // Inside the try, because the state machine may throw before the first await, on every replica and again
            // after each restart.
            var hash = await state.HashAsync().ConfigureAwait(false);
            checksum.TrySetResult(new StateChecksum(index, hash is null ? null : Convert.ToHexStringLower(hash)));
        }
        catch (Exception exception)
        {
            // Reading for a checksum changes nothing, so its failure does not fault the replica.
            checksum.TrySetException(exception);
        }
    }

    private sealed record ExpectedEntry(Guid ChecksumId, Action<ReplicaState, long> Take);
}

/// <summary>Checksum of a replica's state.</summary>
/// <param name="Applied">Last index that is in the state.</param>
/// <param name="Sha256">Hexadecimal; null where the state machine can't write its state out.</param>
internal sealed record StateChecksum(long Applied, string? Sha256);
