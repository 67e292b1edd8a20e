using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Hosting;
using Orleans.Storage;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Streams.Tests;

public enum LedgerStep
{
    Write,
    WriteAndUndo,
    WriteAndRetry,
    WriteAndCancel,
    WriteTooMuch,
    Clear,
    ClearCancelled,
    Read,
    Discard,
    WriteWithoutEvents,
}

/// <summary>Keeps a list. Its stream has each item, and for each clear the items that it has removed.</summary>
public interface ILedgerGrain : IGrainWithStringKey
{
    /// <summary>Passes the events to the outbox's own write or clear.</summary>
    Task CommitAsync(LedgerStep step, string item);

    /// <summary>Adds the events, and uses the state's write or clear.</summary>
    Task AddAsync(LedgerStep step, string item);

    Task<List<string>> ReadAsync();
}

[Reentrant, GrainType("ledger")]
public sealed class LedgerGrain(
    [RaftOutbox("list", "raft")] IRaftOutbox outbox,
    [PersistentState("list", "raft")] IPersistentState<List<string>> list
) : Grain, ILedgerGrain
{
    public async Task CommitAsync(LedgerStep step, string item)
    {
        if (step >= LedgerStep.Read)
        {
            await DisturbAsync(step);
            return;
        }

        using var cancellation = new CancellationTokenSource();
        if (step is LedgerStep.Clear or LedgerStep.ClearCancelled)
        {
            var token = new CancellationToken(step is LedgerStep.ClearCancelled);
            await outbox.ClearAsync(this.OwnStream(), $"{item}={string.Join(',', list.State)}", token);
            return;
        }

        list.State.Add(item);
        var text = item.PadRight(step is LedgerStep.WriteTooMuch ? 100_000 : 200);
        var writing = outbox.WriteAsync(this.OwnStream(), text, cancellation.Token);
        await (step is LedgerStep.WriteAndCancel ? cancellation.CancelAsync() : Task.CompletedTask);
        try
        {
            await writing;
        }
        catch (Exception) when (step is LedgerStep.WriteAndUndo or LedgerStep.WriteAndCancel)
        {
            list.State.Clear();
            throw;
        }
        catch (RaftException) when (step is LedgerStep.WriteAndRetry)
        {
            await Task.Yield();
            await Assert.ThrowsAsync<InconsistentStateException>(() => outbox.WriteAsync(this.OwnStream(), text));
            throw;
        }
    }

    public async Task AddAsync(LedgerStep step, string item)
    {
        if (step >= LedgerStep.Read)
        {
            await DisturbAsync(step);
            return;
        }

        outbox.Add(this.OwnStream(), item.PadRight(200));
        list.State.Add(item);
        var token = new CancellationToken(step is LedgerStep.WriteAndCancel or LedgerStep.ClearCancelled);
        try
        {
            await (step >= LedgerStep.Clear ? list.ClearStateAsync(token) : list.WriteStateAsync(token));
        }
        catch (Exception) when (step is not LedgerStep.Write)
        {
            list.State.Remove(item);
            outbox.Discard();
            throw;
        }
    }

    public async Task<List<string>> ReadAsync()
    {
        await list.ReadStateAsync();
        return list.State;
    }

    private async Task DisturbAsync(LedgerStep step)
    {
        if (step is LedgerStep.Discard)
        {
            outbox.Discard();
            return;
        }

        using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(1));
        await (step is LedgerStep.Read ? list.ReadStateAsync() : list.WriteStateAsync(soon.Token));
    }
}

/// <summary>Reentrant grains whose calls write, clear, read, discard, are cancelled, and meet a full outbox.</summary>
public sealed class InterleavingTests(ITestOutputHelper output) : ILoggerProvider, ILogger
{
    private readonly ConcurrentQueue<string> _warnings = new();

    [Fact]
    public async Task An_acknowledged_call_has_its_event_stored_once_and_a_published_event_its_change()
    {
        var seed = Random.Shared.Next(1 << 30);
        output.WriteLine($"seed {seed}");
        var silo = new StreamSilo
        {
            Providers = builder =>
                builder
                    .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                    .AddRaftGrainStorage("raft", static options => (options.Groups, options.MaxOutboxBytes) = (1, 1024))
                    .AddRaftStreams(StreamSilo.Events, static options =>
                        (options.Groups, options.MaxEventSize) = (1, 64 << 10)
                    )
                    .Services.AddSingleton<ILoggerProvider>(this),
        };
        await silo.InitializeAsync();
        try
        {
            await Task.WhenAll(RunAsync(silo, seed, commits: true), RunAsync(silo, seed + 1, commits: true));
            Assert.Empty(_warnings);
            await Task.WhenAll(RunAsync(silo, seed + 2, commits: false), RunAsync(silo, seed + 3, commits: false));
            Assert.Contains("IRaftOutbox.WriteAsync", Assert.Single(_warnings), StringComparison.Ordinal);
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    ILogger ILoggerProvider.CreateLogger(string categoryName) =>
        categoryName.EndsWith("GrainOutboxMapper", StringComparison.Ordinal)
            ? this
            : Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance;

    void IDisposable.Dispose() { }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => _warnings.Enqueue(formatter(state, exception));

    private async Task RunAsync(StreamSilo silo, int seed, bool commits)
    {
        var (name, outcomes) = ($"ledger{seed}", new ConcurrentDictionary<string, Exception?>());
        var grain = silo.Grains.GetGrain<ILedgerGrain>(name);
        await Task.WhenAll(Enumerable.Range(0, 5).Select(CallAsync));
        await Until.TrueAsync(
            async () => await Record.ExceptionAsync(() => grain.CommitAsync(LedgerStep.Write, "last")) is null,
            () => "The grain takes no last item."
        );
        var events = await new Replay<string>().UntilAsync(silo.Stream(name), static one => one.TrimEnd() == "last");
        var parts = events.Select(static one => one.TrimEnd().Split('=')).ToArray();
        var items = parts.Select(static one => one[0]).ToArray();
        output.WriteLine(
            $"{name}: {string.Join(", ", outcomes.CountBy(static one => one.Value?.GetType().Name ?? "done"))}"
        );
        Assert.Distinct(items);
        Assert.Empty(outcomes.Where(static one => one.Value is null).Select(static one => one.Key).Except(items));
        Assert.All(outcomes.Values, static error =>
            Assert.True(error is null or OrleansException or OperationCanceledException, $"{error}")
        );
        if (!commits)
        {
            return;
        }

        Assert.Empty(
            outcomes.Where(static one => one.Value is RaftException).Select(static one => one.Key).Intersect(items)
        );
        // The stream tells what each clear has found, and what the state is in the end.
        var (list, history) = (new List<string>(), new List<string>());
        foreach (var part in parts.Append(["end", string.Join(',', await grain.ReadAsync())]))
        {
            history.Add($"{string.Join('=', part)} {outcomes.GetValueOrDefault(part[0])?.GetType().Name}");
            Assert.True(
                part is [_] || part[1] == string.Join(',', list),
                string.Join('\n', history.TakeLast(list.Count + 4))
            );
            list = part is [var item] ? [.. list, item] : [];
        }

        async Task CallAsync(int caller)
        {
            var random = new Random(seed ^ (caller << 20));
            for (var (number, done) = (0, 0); done < 30; number++)
            {
                Assert.InRange(number, 0, 20_000);
                var (step, item) = ((LedgerStep)Math.Max(0, random.Next(-8, 10)), $"{caller}.{number}");
                var error = await Record.ExceptionAsync(() =>
                    commits ? grain.CommitAsync(step, item) : grain.AddAsync(step, item)
                );
                if (step < LedgerStep.Read)
                {
                    outcomes[item] = error;
                    done += error is null ? 1 : 0;
                }
            }
        }
    }
}
