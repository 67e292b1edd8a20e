using Orleans.Concurrency;
using Orleans.Runtime.Placement;
using Orleans.Streams;

namespace Orleans.Raft.Streams.Tests;

/// <summary>
/// Keeps a list, and announces each item in the stream that has its key. So stream and state must be equal.
/// </summary>
public interface IListGrain : IGrainWithStringKey
{
    /// <summary>Returns the number of items in memory after the write.</summary>
    Task<int> AppendAsync(string item);

    Task<List<string>> GetAsync();
}

public interface IPlainListGrain : IListGrain
{
    Task StageAsync(string item, string provider);

    Task StageAsync(StreamId stream, string item);

    Task ClearAsync(string item);

    Task CommitAsync(string item);

    Task LeaveAsync();

    Task<string> MigrateAsync(SiloAddress? to);
}

public interface IReentrantListGrain : IListGrain;

public interface ITwoListsGrain : IGrainWithStringKey
{
    Task RunAsync();
}

public interface IMisnamedGrain : IGrainWithStringKey
{
    Task RunAsync();
}

public interface IElsewhereGrain : IGrainWithStringKey
{
    Task RunAsync();
}

[GrainType("plain")]
public sealed class PlainListGrain(
    [PersistentState("list", "raft")] IPersistentState<List<string>> list,
    [RaftOutbox("list", "raft")] IRaftOutbox outbox
) : Grain, IPlainListGrain
{
    private bool _mustRead;

    public async Task<int> AppendAsync(string item)
    {
        if (_mustRead)
        {
            await list.ReadStateAsync();
            _mustRead = false;
        }

        await StageAsync(item, StreamSilo.Events);
        try
        {
            await list.WriteStateAsync();
            return list.State.Count;
        }
        catch (Exception) when (item[^1] % 2 == 0)
        {
            // After other failures it just writes on.
            _mustRead = true;
            throw;
        }
    }

    public Task StageAsync(string item, string provider)
    {
        outbox.Add(this.OwnStream(provider), item);
        list.State.Add(item);
        return Task.CompletedTask;
    }

    public Task StageAsync(StreamId stream, string item)
    {
        outbox.Add(this.GetStreamProvider(StreamSilo.Events).GetStream<string>(stream), item);
        return Task.CompletedTask;
    }

    public Task CommitAsync(string item)
    {
        list.State.Add(item);
        return outbox.WriteAsync(this.OwnStream(), item);
    }

    public Task ClearAsync(string item)
    {
        outbox.Add(this.OwnStream(), item);
        return list.ClearStateAsync();
    }

    public Task<List<string>> GetAsync() => Task.FromResult(list.State);

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task<string> MigrateAsync(SiloAddress? to)
    {
        if (to is not null)
        {
            RequestContext.Set(IPlacementDirector.PlacementHintKey, to);
            MigrateOnIdle();
        }

        return Task.FromResult(GrainContext.Address.SiloAddress!.ToParsableString());
    }
}

[Reentrant, GrainType("reentrant")]
public sealed class ReentrantListGrain(
    [PersistentState("list", "raft")] IPersistentState<List<string>> list,
    [RaftOutbox("list", "raft")] IRaftOutbox outbox
) : Grain, IReentrantListGrain
{
    public async Task<int> AppendAsync(string item)
    {
        list.State.Add(item);
        await outbox.WriteAsync(this.OwnStream(), item);
        return list.State.Count;
    }

    public Task<List<string>> GetAsync() => Task.FromResult(list.State);
}

[Orleans.Providers.StorageProvider(ProviderName = "raft")]
public sealed class TwoListsGrain(
    [RaftOutbox("state", "raft")] IRaftOutbox first,
    [PersistentState("second", "raft")] IPersistentState<List<string>> other,
    [RaftOutbox("second", "raft")] IRaftOutbox second
) : Grain<List<string>>, ITwoListsGrain
{
    public async Task RunAsync()
    {
        second.Add(this.OwnStream(), "discarded");
        second.Discard();
        first.Add(this.OwnStream(), "first");
        second.Add(this.OwnStream(), "second");
        await other.WriteStateAsync();
        Xunit.Assert.Equal((1, 0), (first.Count, second.Count));
        await WriteStateAsync();
        State.Add("own");
        await first.WriteAsync(this.OwnStream(), "own");
        await second.ClearAsync([
            RaftOutboxEvent.Create(this.OwnStream(), "x"),
            RaftOutboxEvent.Create(this.OwnStream(), "y"),
        ]);
        await ReadStateAsync();
        await other.ReadStateAsync();
        Xunit.Assert.Equal(("own", false), (State.Single(), other.RecordExists));
    }
}

public sealed class MisnamedGrain([RaftOutbox("lisst", "raft")] IRaftOutbox outbox) : Grain, IMisnamedGrain
{
    public Task RunAsync()
    {
        outbox.Add(this.OwnStream(), "never");
        return Task.CompletedTask;
    }
}

public sealed class ElsewhereGrain([RaftOutbox("list", "memory")] IRaftOutbox outbox) : Grain, IElsewhereGrain
{
    public Task RunAsync() => Task.FromResult(outbox.Count);
}

/// <summary>Keeps the events of a stream, each token once.</summary>
public sealed class Replay<T> : IAsyncObserver<T>
{
    private readonly SortedDictionary<long, T> _events = [];

    public T[] Events
    {
        get
        {
            lock (_events)
            {
                return [.. _events.Values];
            }
        }
    }

    /// <summary>Reads a stream from its beginning, until it has a certain event.</summary>
    public async Task<T[]> UntilAsync(IAsyncStream<T> stream, Func<T, bool> isLast)
    {
        var handle = await stream.SubscribeAsync(this, StreamSubscriptionStartPosition.EarliestAvailable);

        // A slow machine has a longer history, so each event is examined once, and only a standstill fails.
        for (var seen = 0; Events is var events && !events.Skip(seen).Any(isLast); seen = events.Length)
        {
            await Until.TrueAsync(
                () => Events.Length > events.Length,
                () => $"{stream.StreamId} stands still after {events.Length} events, at {events.LastOrDefault()}."
            );
        }

        await handle.UnsubscribeAsync();
        return Events;
    }

    public Task OnNextAsync(T item, StreamSequenceToken? token = null)
    {
        lock (_events)
        {
            _events[token!.SequenceNumber] = item;
        }

        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}

internal static class OwnStreams
{
    public static IAsyncStream<string> OwnStream(this Grain grain, string provider = StreamSilo.Events) =>
        grain.GetStreamProvider(provider).GetStream<string>(grain.GetPrimaryKeyString(), grain.GetPrimaryKeyString());
}
