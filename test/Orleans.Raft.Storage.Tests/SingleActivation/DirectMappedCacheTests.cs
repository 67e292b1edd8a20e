using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Orleans.Runtime.GrainDirectory;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>A cache with one slot, which all grains share.</summary>
public sealed class DirectMappedCacheTests
{
    private readonly GrainDirectoryOptions _options = new() { CacheSize = 1 };
    private readonly GrainAddress _first = Address("a");
    private readonly FakeTimeProvider _clock = new();
    private readonly InnerCache _inner = new();
    private readonly DirectMappedCache _cache;

    public DirectMappedCacheTests()
    {
        _cache = new DirectMappedCache(_inner, _options, _clock);
        _cache.AddOrUpdate(_first, 0);
    }

    [Fact]
    public async Task Disposal_ends_with_that_of_the_inner_cache_and_reports_its_failure()
    {
        var disposing = _cache.DisposeAsync().AsTask();
        Assert.False(disposing.IsCompleted);

        _inner.Disposal.SetException(new InvalidOperationException());
        await Assert.ThrowsAsync<InvalidOperationException>(() => disposing);
    }

    [Fact]
    public void The_inner_cache_sees_a_grain_in_use_once_in_a_quarter_of_its_time_to_live()
    {
        Assert.All([LookUp("a"), LookUp("a")], found => Assert.Same(_first, found));
        Assert.Equal(1, _inner.LookUpCount);

        _clock.Advance(_options.MaximumCacheTTL / 4);
        Assert.All([LookUp("a"), LookUp("a")], found => Assert.Same(_first, found));
        Assert.Equal(2, _inner.LookUpCount);
    }

    [Fact]
    public void Grains_that_share_a_slot_get_their_own_addresses()
    {
        var second = Address("b");
        _cache.AddOrUpdate(second, 0);
        Assert.Same(_first, LookUp("a"));
        Assert.Same(second, LookUp("b"));
        Assert.Null(LookUp("c"));
        Assert.Same(_first, LookUp("a"));
    }

    [Theory]
    [InlineData("update", false)]
    [InlineData("update", true)]
    [InlineData("remove grain", false)]
    [InlineData("remove grain", true)]
    [InlineData("remove address", false)]
    [InlineData("remove address", true)]
    [InlineData("clear", false)]
    [InlineData("clear", true)]
    public void An_address_that_was_changed_is_not_found_again(string change, bool isDuringLookUp)
    {
        var next = change == "update" ? Address("a") : null;
        Action apply = change switch
        {
            "update" => () => _cache.AddOrUpdate(next!, 0),
            "remove grain" => () => _cache.Remove(_first.GrainId),
            "remove address" => () => _cache.Remove(_first),
            _ => _cache.Clear,
        };

        _inner.AfterLookUp = isDuringLookUp ? apply : null;
        Assert.Same(_first, LookUp("a"));
        if (!isDuringLookUp)
        {
            apply();
        }

        Assert.Same(next, LookUp("a"));
    }

    private static GrainAddress Address(string key) =>
        new() { GrainId = GrainId.Create("grain", key), ActivationId = ActivationId.NewId() };

    private GrainAddress? LookUp(string key) =>
        _cache.LookUp(GrainId.Create("grain", key), out var found, out _) ? found : null;

    private sealed class InnerCache : IGrainDirectoryCache, IAsyncDisposable
    {
        private readonly Dictionary<GrainId, GrainAddress> _entries = [];

        public int LookUpCount { get; private set; }

        public Action? AfterLookUp { get; set; }

        public TaskCompletionSource Disposal { get; } = new();

        public IEnumerable<(GrainAddress ActivationAddress, int Version)> KeyValues =>
            _entries.Values.Select(static address => (address, 0));

        public void AddOrUpdate(GrainAddress value, int version) => _entries[value.GrainId] = value;

        public bool Remove(GrainId key) => _entries.Remove(key);

        public bool Remove(GrainAddress key) => _entries.Remove(key.GrainId);

        public void Clear() => _entries.Clear();

        public ValueTask DisposeAsync() => new(Disposal.Task);

        public bool LookUp(GrainId key, [NotNullWhen(true)] out GrainAddress? result, out int version)
        {
            (version, LookUpCount) = (0, LookUpCount + 1);
            var isFound = _entries.TryGetValue(key, out result);
            AfterLookUp?.Invoke();
            return isFound;
        }
    }
}
