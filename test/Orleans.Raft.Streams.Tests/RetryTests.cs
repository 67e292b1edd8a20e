using Orleans.Concurrency;
using Orleans.Providers;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

public interface IRetryingGrain : IGrainWithStringKey
{
    /// <summary>Adds an item. Its first attempt fails together with those of the other callers.</summary>
    Task AddAsync(string item, int callers);

    Task<List<string>> GetAsync();
}

/// <summary>Repeats a failed commit as the manual says: it reads the state, and makes its change again.</summary>
internal sealed class Retries(IRaftOutbox outbox)
{
    private const int MaxAttempts = 20;

    private readonly TaskCompletionSource _gathered = new();
    private int _callers;

    public async Task AddAsync(Grain grain, string item, int callers, Func<List<string>> list, Func<Task> read)
    {
        if (++_callers == callers)
        {
            _gathered.SetResult();
        }

        await _gathered.Task;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                list().Add(item);
                await outbox.WriteAsync(grain.OwnStream(), item, new CancellationToken(attempt == 1));
                return;
            }
            catch (Exception) when (attempt < MaxAttempts)
            {
                await read();
            }
        }
    }
}

[Reentrant, GrainType("retrying-with-facet")]
public sealed class FacetRetryingGrain(
    [RaftOutbox("list", "raft")] IRaftOutbox outbox,
    [PersistentState("list", "raft")] IPersistentState<List<string>> list
) : Grain, IRetryingGrain
{
    private readonly Retries _retries = new(outbox);

    public Task AddAsync(string item, int callers) =>
        _retries.AddAsync(this, item, callers, () => list.State, list.ReadStateAsync);

    public Task<List<string>> GetAsync() => Task.FromResult(list.State);
}

[Reentrant, GrainType("retrying-with-base"), StorageProvider(ProviderName = "raft")]
public sealed class BaseRetryingGrain([RaftOutbox("state", "raft")] IRaftOutbox outbox)
    : Grain<List<string>>,
        IRetryingGrain
{
    private readonly Retries _retries = new(outbox);

    public Task AddAsync(string item, int callers) =>
        _retries.AddAsync(this, item, callers, () => State, ReadStateAsync);

    public Task<List<string>> GetAsync() => Task.FromResult(State);
}

public sealed class RetryTests
{
    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task Calls_that_fail_together_and_read_again_all_succeed_once()
    {
        var (silo, items) = (await Bank.StartAsync(queues: 1), StreamSilo.Numbers(0, 8));
        try
        {
            foreach (var type in (string[])["retrying-with-facet", "retrying-with-base"])
            {
                var grain = silo.Grains.GetGrain<IRetryingGrain>(GrainId.Create(type, type));
                await Task.WhenAll(items.Select(item => grain.AddAsync(item, items.Length)));
                var stored = await grain.GetAsync();
                Assert.Equal(items, stored.Order(StringComparer.Ordinal));
                Assert.Equal(
                    stored,
                    await new Replay<string>().UntilAsync(silo.Stream(type), one => one == stored[^1])
                );
            }
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }
}
