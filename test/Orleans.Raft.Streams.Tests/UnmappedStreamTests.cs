using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Streams.Filtering;
using Xunit;
using static Orleans.Raft.Streams.Tests.StreamSilo;

namespace Orleans.Raft.Streams.Tests;

/// <summary>Streams for which the subscriber of a class can't be found, and what the log says of failures.</summary>
public sealed class UnmappedStreamTests : IAsyncLifetime
{
    private readonly Warnings _warnings = new();
    private readonly MoodyMapper _mapper = new();
    private readonly StreamSilo _silo;
    private MoodyFilter? _filter;

    public UnmappedStreamTests() =>
        _silo = new()
        {
            Providers = silo =>
            {
                silo.Services.AddSingleton<ILoggerProvider>(_warnings);
                silo.AddRaftGrainStorage("PubSubStore", static storage => storage.Groups = 1);
                silo.AddRaftStreams(Events, static options => options.Groups = 1);
                silo.Services.AddKeyedSingleton<IStreamFilter>(Events, (_, _) => _filter!);
                silo.Services.AddKeyedSingleton<IStreamIdMapper>(DefaultStreamIdMapper.Name, (_, _) =>
                    _mapper.IsUsed ? _mapper : new DefaultStreamIdMapper()
                );
            },
        };

    private IRaftStreamManagement Streams => _silo.Services.GetRequiredKeyedService<IRaftStreamManagement>(Events);

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _silo.DisposeAsync();

    [Fact]
    public async Task A_key_that_does_not_fit_is_refused_and_one_that_is_stored_already_stops_only_its_own_delivery()
    {
        await _silo.InitializeAsync();
        var error = await Assert.ThrowsAsync<RaftException>(() => _silo.Stream("by-guid").OnNextAsync("refused"));
        Assert.Contains("does not fit the grain type guidkeyed", error.Message, StringComparison.Ordinal);

        // As a silo of the previous release stores it.
        var explicitOne = await _silo.SubscribeAsync("events/by-guid/0");
        var queues = _silo.Queues(Events);
        var payload = EventPayload.Encode(_silo.Services.GetRequiredService<Serializer>(), ["stored"], null);
        var entry = queues.EntryOf(_silo.Stream("by-guid").StreamId, payload);
        var queue = (await queues.FindAsync(default))[0];
        Assert.True(await queue.AddAsync(QueueCommandKind.Append, entry, usesReserve: false, default));
        await _silo.PublishAsync("implicit-behind", ["0"]);
        await _silo.Inboxes["implicit-behind"].ExpectAsync("0");
        await explicitOne.ExpectAsync("stored");

        var failing = await UntilFailingAsync("does not fit the grain type guidkeyed");
        Assert.Equal(2, (await Streams.ListSubscriptionsAsync(failing.Stream)).Count);
        await Streams.ParkAsync(failing.Id);
        await _silo.UntilQueueAsync(Events, static report => report is { Lag: 0, Failing: 0, DeadLetters: 1 });
        Assert.Empty(_silo.Inboxes["by-guid"].Events);
    }

    [Fact]
    public async Task The_events_for_which_a_mapper_throws_are_listed_and_arrive_when_it_recovers()
    {
        _mapper.IsUsed = true;
        await _silo.InitializeAsync();
        await _silo.PublishAsync("implicit-moody", ["0", "1"]);
        await _silo.PublishAsync("implicit-behind", ["0"]);
        await _silo.Inboxes["implicit-behind"].ExpectAsync("0");
        await UntilFailingAsync("FormatException: Not now");

        _mapper.HasRecovered = true;
        await _silo.PublishAsync("implicit-moody", ["2"]);
        await _silo.Inboxes["implicit-moody"].ExpectAsync("0", "1", "2");
        await _silo.UntilQueueAsync(Events, static queue => queue is { Lag: 0, Failing: 0 });
    }

    [Fact]
    public async Task A_predicate_that_throws_stops_only_the_delivery_to_its_class()
    {
        await _silo.InitializeAsync();
        await _silo.PublishAsync(MoodyPredicate.Namespace, ["0"]);
        await _silo.Inboxes[MoodyPredicate.Namespace].ExpectAsync("0");
        await Streams.SkipAsync((await UntilFailingAsync(nameof(MoodyPredicate))).Id);
        await _silo.UntilQueueAsync(Events, static queue => queue is { Lag: 0, Failing: 0 });
    }

    [Fact]
    public async Task An_event_for_which_a_filter_throws_is_listed_until_the_filter_decides_or_it_is_skipped()
    {
        _filter = new();
        await _silo.InitializeAsync();
        await _silo.PublishAsync("implicit-filtered", ["0", "wanted", "unwanted", "1"]);
        await _silo.PublishAsync("implicit-behind", ["0"]);
        await _silo.Inboxes["implicit-behind"].ExpectAsync("0");
        await UntilFailingAsync("MoodyFilter has thrown. (FormatException: wanted)");
        Assert.Single(_silo.Inboxes["implicit-filtered"].Events);

        _filter.Answers["wanted"] = true;
        await UntilFailingAsync("FormatException: unwanted");
        _filter.Answers["unwanted"] = false;
        await _silo.PublishAsync("implicit-filtered", ["skipped", "2"]);
        await Streams.SkipAsync((await UntilFailingAsync("FormatException: skipped")).Id);

        await _silo.Inboxes["implicit-filtered"].ExpectAsync("0", "wanted", "1", "2");
        await _silo.UntilQueueAsync(Events, static queue => queue is { Lag: 0, Failing: 0 });
    }

    [Fact]
    public async Task Many_retries_of_many_streams_log_one_warning_for_each_cause()
    {
        await _silo.InitializeAsync();
        foreach (var number in Enumerable.Range(0, 50))
        {
            _silo.Inboxes[$"implicit-{number}"].Before = _ =>
                throw (number == 49 ? new FormatException() : (Exception)new InvalidOperationException());
            await _silo.PublishAsync($"implicit-{number}", ["0"]);
        }

        await Until.AsyncTrue(() => Streams.ListFailingAsync(), static all => all.Count(one => one.Attempts > 1) == 50);
        Assert.Equal(["FormatException", "InvalidOperationException"], _warnings.Errors.Order(StringComparer.Ordinal));
    }

    private async Task<RaftFailedDelivery> UntilFailingAsync(string error) =>
        (
            await Until.AsyncTrue(
                () => Streams.ListFailingAsync(),
                all => all is [{ Token: not null } one] && one.Error.Contains(error, StringComparison.Ordinal)
            )
        )[0];

    private sealed class MoodyMapper : IStreamIdMapper
    {
        public bool IsUsed { get; set; }

        public bool HasRecovered { get; set; }

        public IdSpan GetGrainKeyId(GrainBindings grainBindings, StreamId streamId) =>
            streamId.GetKeyAsString() == "implicit-moody" && !HasRecovered
                ? throw new FormatException("Not now")
                : IdSpan.Create(streamId.GetKeyAsString());
    }

    private sealed class MoodyFilter : IStreamFilter
    {
        public ConcurrentDictionary<string, bool> Answers { get; } = new();

        public bool ShouldDeliver(StreamId streamId, object item, string? filterData) =>
            Answers.TryGetValue((string)item, out var answer) ? answer
            : item is string { Length: 1 } ? true
            : throw new FormatException((string)item);
    }

    // The types of the exceptions in the warnings of Orleans' agents.
    private sealed class Warnings : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Errors { get; } = new();

        public ILogger CreateLogger(string categoryName) =>
            categoryName.StartsWith("Orleans.Streams", StringComparison.Ordinal)
                ? this
                : Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsEnabled(logLevel) && exception is not null)
            {
                Errors.Enqueue(exception.GetType().Name);
            }
        }

        public void Dispose() => Errors.Clear();
    }
}

/// <summary>Matches no namespace, and throws for one.</summary>
public sealed class MoodyPredicate : IStreamNamespacePredicate
{
    public const string Namespace = "implicit-throwing-predicate";

    public string PredicatePattern => ConstructorStreamNamespacePredicateProvider.FormatPattern(GetType(), null);

    public bool IsMatch(string streamNamespace) => streamNamespace == Namespace ? throw new FormatException() : false;
}

public interface IGuidKeyedGrain : IGrainWithGuidKey;

[ImplicitStreamSubscription("by-guid"), ImplicitStreamSubscription(typeof(MoodyPredicate))]
public sealed class GuidKeyedGrain(Inboxes inboxes) : Grain, IGuidKeyedGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<string>().ResumeAsync(inboxes["by-guid"]);
}
