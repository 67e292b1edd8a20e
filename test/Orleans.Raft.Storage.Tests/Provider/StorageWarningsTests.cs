using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Event sourcing hides the provider's exceptions and retries, so the log has to tell.</summary>
public sealed class StorageWarningsTests : IDisposable
{
    private readonly FakeRaftGroups _groups = new();
    private readonly FakeTimeProvider _time = new();
    private readonly LogLines _lines = new();
    private readonly ServiceProvider _services;
    private readonly IGrainStorage _storage;
    private int _key;

    public StorageWarningsTests()
    {
        _services = _groups.Services(
            options => options.MaxStateSize = 1_000,
            configureServices: services =>
                services
                    .AddSingleton<ILoggerFactory>(_lines)
                    .AddKeyedSingleton<TimeProvider>(TimeProviderNames.SystemTimers, _time)
        );
        _storage = _services.GetRequiredKeyedService<IGrainStorage>("raft");
    }

    public void Dispose() => _services.Dispose();

    [Fact]
    public async Task From_80_percent_of_the_limit_on_each_grain_type_is_warned_of_once_in_an_interval()
    {
        await WriteAsync("cart", new byte[780]);
        Assert.Empty(_lines.Warnings);
        for (var round = 0; round < 10; round++)
        {
            await WriteAsync("cart", new byte[800]);
            await WriteAsync("order", new byte[900]);
        }

        Assert.Collection(
            _lines.Warnings,
            line => Assert.Matches("grain type cart: .* 80 % of MaxStateSize = 1000", line),
            line => Assert.Matches("grain type order: .* 90 % of MaxStateSize = 1000", line)
        );
        _time.Advance(SummarizingLogger.Interval);
        await _lines.WarnsAsync("9 more of this message");
    }

    [Fact]
    public async Task A_write_beyond_the_limit_is_logged_once_although_the_type_was_warned_of()
    {
        await WriteAsync("cart", new byte[900]);
        for (var retry = 0; retry < 10; retry++)
        {
            await Assert.ThrowsAsync<RaftException>(() => WriteAsync("cart", new byte[1_001]));
        }

        Assert.Contains("exceed MaxStateSize = 1000", Assert.Single(_lines.Warnings.Skip(1)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task States_that_cannot_be_serialized_or_deserialized_are_logged()
    {
        await Assert.ThrowsAsync<CodecNotFoundException>(() => WriteAsync("cart", new Unserializable()));
        await WriteAsync("cart", "a text");
        await Assert.ThrowsAnyAsync<Exception>(() =>
            _storage.ReadStateAsync("s", GrainId.Create("cart", $"{_key}"), new GrainState<List<Guid>>())
        );
        Assert.Collection(
            _lines.Warnings,
            line => Assert.Contains("cannot be serialized", line, StringComparison.Ordinal),
            line => Assert.Contains("cannot be deserialized", line, StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_thousand_writes_with_an_unknown_outcome_make_one_warning_and_one_summary()
    {
        await WriteAsync("cart", "first");
        for (var write = 0; write < 1_000; write++)
        {
            _groups.NextProposal = FakeRaftGroups.Fate.IsLostForNow;
            await Assert.ThrowsAsync<OutcomeUnknownException>(() => WriteAsync($"type{write % 7}", "lost"));
        }

        _time.Advance(SummarizingLogger.Interval);
        await _lines.WarnsAsync("999 more of this message");
        Assert.Equal(2, _lines.Warnings.Count());
    }

    private Task WriteAsync<T>(string type, T state) =>
        _storage.WriteStateAsync("s", GrainId.Create(type, $"{++_key}"), new GrainState<T>(state));

    private sealed class Unserializable;
}
