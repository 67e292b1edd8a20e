using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Storage;
using Orleans.Transactions.Abstractions;
using Xunit;

// Some states lack [Id] on purpose.
#pragma warning disable ORLEANS0004

namespace Orleans.Raft.Testing.Tests;

/// <summary>One silo with every mistake, which the tests read the warnings of.</summary>
public sealed class MistakenSilo : IAsyncLifetime, ILoggerProvider, ILogger
{
    public ConcurrentQueue<string> Warnings { get; } = new();

    public async Task InitializeAsync()
    {
        await using var test = await RaftTestCluster.StartAsync(1, silo =>
        {
            silo.AddRaftStreams("events", options => options.Groups = 1);
            silo.AddMemoryGrainStorage("PubSubStore");
            foreach (var name in (string[])["binary", "json", "wrapped"])
            {
                silo.AddRaftGrainStorage(name, static options => options.Groups = 1);
            }

            var inner = silo.Services.Last(one =>
                one.ServiceType == typeof(IGrainStorage) && "wrapped".Equals(one.ServiceKey)
            );
            silo.Services.AddKeyedSingleton("wrapped", (services, key) =>
                (IGrainStorage)inner.KeyedImplementationFactory!(services, key)
            );
            silo.Services.AddKeyedSingleton<IGrainStorageSerializer, JsonGrainStorageSerializer>("json");
            silo.Services.Configure<TypeManifestOptions>(types => types.AddAllowedAssembly(typeof(Bare).Assembly));
            silo.Services.AddSingleton<ILoggerProvider>(this);
        });
    }

    public Task DisposeAsync() => Task.CompletedTask;

    public void Dispose() { }

    ILogger ILoggerProvider.CreateLogger(string categoryName) => this;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => Warnings.Enqueue(formatter(state, exception));
}

public sealed class StartWarningTests(MistakenSilo silo) : IClassFixture<MistakenSilo>
{
    [Fact]
    public void A_replaced_provider_is_named_and_a_wrapped_one_is_not() =>
        Assert.Matches("'PubSubStore' is not used.*MemoryGrainStorage", Assert.Single(With("has replaced it")));

    [Fact]
    public void A_class_without_a_serializer_is_named_also_inside_a_list()
    {
        Assert.Equal(2, With("cannot write and read back").Length);
        Assert.Single(With($"'binary' cannot write and read back a {typeof(Bare)},"));
        Assert.Single(With($"'binary' cannot write and read back a {typeof(Shelved)},"));
    }

    [Fact]
    public async Task Lost_members_of_each_kind_of_state_stop_the_start_unless_they_are_meant_to_be_lost()
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            RaftTestCluster.StartAsync(1, static silo =>
            {
                silo.AddStateStorageBasedLogConsistencyProviderAsDefault()
                    .AddLogStorageBasedLogConsistencyProvider("log");
                silo.AddRaftGrainStorage("losing", static options =>
                    options.TransientMembers.Add($"{typeof(Forgetful)}.Cache")
                );
            })
        );

        Assert.Equal(
            ["Balance.Cents", "Counted.Count", "Forgetful.IsOn", "Line.Note", "Paid.Cents"],
            Regex
                .Matches(refusal.Message, @"(\w+\.\w+) is not stored")
                .Select(static one => one.Groups[1].Value)
                .Order()
        );
    }

    private string[] With(string text) =>
        [.. silo.Warnings.Where(line => line.Contains(text, StringComparison.Ordinal))];
}

public sealed class Bare
{
    public string? Name { get; set; }

    public Dictionary<string, int> Counts { get; } = new(StringComparer.OrdinalIgnoreCase);

    public List<string> Tags { get; } = [];

    [Newtonsoft.Json.JsonIgnore]
    public int Hits { get; set; }
}

[GenerateSerializer]
public sealed record Shelved(List<Bare> Things);

[GenerateSerializer]
public sealed record Line(int Cents)
{
    public string? Note { get; set; }
}

[GenerateSerializer]
public sealed class Forgetful
{
    [Id(0)]
    public Dictionary<Guid, Line[]> Lines { get; set; } = [];

    public bool IsOn { get; set; } = true;

    public int Cache { get; set; }

    [field: NonSerialized]
    public Guid Session { get; } = Guid.NewGuid();
}

[GenerateSerializer]
public sealed record Sound(
    Sound? Next,
    DayOfWeek? Day,
    decimal Price,
    DateTime Time,
    DateTimeOffset Moment,
    IReadOnlyList<string> Names,
    ImmutableArray<int> Numbers,
    (int, string) Pair,
    HashSet<long> Ids,
    byte[] Bytes,
    IPlainGrain Grain,
    GrainId Id,
    object Anything
);

public interface IMistakenGrain : IGrainWithStringKey;

public sealed class MistakenGrain(
    [PersistentState("a", "binary")] IPersistentState<Bare> a,
    [PersistentState("b", "binary")] IPersistentState<Shelved> b,
    [PersistentState("c", "losing")] IPersistentState<Forgetful> c,
    [PersistentState("d", "binary")] IPersistentState<Sound> d,
    [PersistentState("e", "json")] IPersistentState<Bare> e,
    [TransactionalState("g", "losing")] ITransactionalState<Counted> g
) : Grain, IMistakenGrain
{
    public object[] States => [a, b, c, d, e, g];
}

[GenerateSerializer]
public sealed class Counted
{
    [Id(0)]
    public string? Name { get; set; }

    public int Count { get; set; }
}

[GenerateSerializer]
public sealed class Balance
{
    [Id(0)]
    public string? Owner { get; set; }

    public int Cents { get; set; }
}

[GenerateSerializer]
public abstract class Booking;

[GenerateSerializer]
public sealed class Paid : Booking
{
    [Id(0)]
    public string? Owner { get; set; }

    public int Cents { get; set; }
}

public interface IBalanceGrain : IGrainWithStringKey;

public interface IBookingsGrain : IGrainWithStringKey;

[StorageProvider(ProviderName = "losing")]
public sealed class BalanceGrain : JournaledGrain<Balance, Booking>, IBalanceGrain;

[StorageProvider(ProviderName = "losing")]
[LogConsistencyProvider(ProviderName = "log")]
public sealed class BookingsGrain : JournaledGrain<List<Bare>, Booking>, IBookingsGrain;
