using System.Collections.Concurrent;
using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Testing;

/// <summary>
/// Somebody else's grain storage in memory, with ETags; fails, hangs and is changed behind the back on request.
/// </summary>
internal sealed class FakeBacking : IGrainStorage
{
    private int _etags;
    private int _asked;

    /// <summary>Rows by key.</summary>
    public ConcurrentDictionary<GrainId, (object State, string ETag)> Rows { get; } = new();

    /// <summary>Writes and clears in the order in which they were acknowledged.</summary>
    public ConcurrentQueue<string> Changes { get; } = new();

    /// <summary>How many of the next changes fail.</summary>
    public int Failures { get; set; }

    /// <summary>Reads are of an older time, so that no change fits what is there.</summary>
    public bool IsBehind { get; set; }

    /// <summary>Longer payloads are never taken.</summary>
    public int MaxPayload { get; set; } = int.MaxValue;

    /// <summary>How many changes it was asked for.</summary>
    public int Asked => Volatile.Read(ref _asked);

    /// <summary>Changes wait for it.</summary>
    public Task Gate { get; set; } = Task.CompletedTask;

    /// <summary>Says of each read what it waits for.</summary>
    public Func<GrainId, Task> ReadGate { get; set; } = _ => Task.CompletedTask;

    /// <summary>What it does on the thread of whoever cancels a write, as drivers of databases do.</summary>
    public Action OnCancelled { get; set; } = () => { };

    async Task IGrainStorage.WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        await using var cancelling = cancellationToken.Register(() => OnCancelled());
        await WriteStateAsync(stateName, grainId, grainState);
    }

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        await ReadGate(grainId);
        var isThere = Rows.TryGetValue(grainId, out var row);
        (grainState.State, grainState.ETag, grainState.RecordExists) = isThere
            ? ((T)row.State, row.ETag, true)
            : (default!, null, false);
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ChangeAsync(
            grainId,
            grainState.ETag,
            grainState.State!,
            $"write {(grainState.State as BackedPayload)?.Version}"
        );

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ChangeAsync(grainId, grainState.ETag, null, "clear");

    private async Task ChangeAsync(GrainId key, string? etag, object? state, string what)
    {
        Interlocked.Increment(ref _asked);
        await Gate;
        if (Failures > 0)
        {
            Failures--;
            throw new IOException("the database is away");
        }

        if (state is BackedPayload { Payload: { } payload } && payload.Length > MaxPayload)
        {
            throw new IOException("the row is too large");
        }

        var isThere = Rows.TryGetValue(key, out var row);
        if (IsBehind || etag != (isThere ? row.ETag : null))
        {
            throw new InconsistentStateException("somebody else", row.ETag, etag);
        }

        Changes.Enqueue(what);
        if (state is null)
        {
            Rows.TryRemove(key, out _);
        }
        else
        {
            Rows[key] = (state, $"{Interlocked.Increment(ref _etags)}");
        }
    }
}
