using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Runtime.GrainDirectory;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// An array in front of Orleans' cache of grain addresses, which on every look-up reads a clock, updates a counter and
/// writes to the entry. The array saves about as much time as the lease check costs. Single activation does not depend
/// on it: a silo that gets a call through an outdated address asks the directory before it activates the grain.
/// </summary>
internal sealed class DirectMappedCache : IGrainDirectoryCache, IAsyncDisposable
{
    // 2 MiB.
    private const int MaxSlots = 1 << 18;

    private readonly IGrainDirectoryCache _inner;
    private readonly GrainAddress?[] _slots;
    private readonly ITimer _expiry;
    private int _changeCount;

    public DirectMappedCache(IGrainDirectoryCache inner, GrainDirectoryOptions options, TimeProvider clock)
    {
        _inner = inner;
        _slots = new GrainAddress?[Math.Clamp(options.CacheSize, 1, MaxSlots)];

        // The inner cache expires entries by their last use. Clearing the array periodically lets it see which grains
        // are still in use.
        var period = options.MaximumCacheTTL / 4;
        _expiry = clock.CreateTimer(_ => Array.Clear(_slots), null, period, period);
    }

    /// <inheritdoc/>
    public IEnumerable<(GrainAddress ActivationAddress, int Version)> KeyValues => _inner.KeyValues;

    /// <summary>
    /// Creates the cache in front of Orleans' LRU cache, regardless of the configured caching strategy.
    /// </summary>
    public static DirectMappedCache Create(IServiceProvider services)
    {
        var options = services.GetRequiredService<IOptions<GrainDirectoryOptions>>().Value;
        var lru = new GrainDirectoryOptions
        {
            CacheSize = options.CacheSize,
            MaximumCacheTTL = options.MaximumCacheTTL,
        };
        return new DirectMappedCache(
            GrainDirectoryCacheFactory.CreateGrainDirectoryCache(services, lru),
            options,
            services.GetRequiredKeyedService<TimeProvider>(TimeProviderNames.GrainDirectory)
        );
    }

    /// <summary>Looks an address up. The version is always 0: Orleans does not use it.</summary>
    public bool LookUp(GrainId key, [NotNullWhen(true)] out GrainAddress? result, out int version)
    {
        version = 0;
        ref var slot = ref Slot(key);
        result = Volatile.Read(ref slot);
        if (result?.GrainId == key)
        {
            return true;
        }

        var changeCount = Volatile.Read(ref _changeCount);
        if (!_inner.LookUp(key, out result, out _))
        {
            return false;
        }

        // A concurrent change may have cleared the slot between the look-up and this write. The result may then be
        // stale, so the slot is cleared again.
        Interlocked.Exchange(ref slot, result);
        if (Volatile.Read(ref _changeCount) != changeCount)
        {
            Volatile.Write(ref slot, null);
        }

        return true;
    }

    /// <inheritdoc/>
    public void AddOrUpdate(GrainAddress value, int version)
    {
        _inner.AddOrUpdate(value, version);
        Invalidate(value.GrainId);
    }

    /// <inheritdoc/>
    public bool Remove(GrainId key)
    {
        var wasRemoved = _inner.Remove(key);
        Invalidate(key);
        return wasRemoved;
    }

    /// <inheritdoc/>
    public bool Remove(GrainAddress key)
    {
        var wasRemoved = _inner.Remove(key);
        Invalidate(key.GrainId);
        return wasRemoved;
    }

    /// <inheritdoc/>
    public void Clear()
    {
        _inner.Clear();
        Interlocked.Increment(ref _changeCount);
        Array.Clear(_slots);
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        _expiry.Dispose();
        return (_inner as IAsyncDisposable)?.DisposeAsync() ?? ValueTask.CompletedTask;
    }

    private ref GrainAddress? Slot(GrainId key) => ref _slots[key.GetUniformHashCode() % (uint)_slots.Length];

    private void Invalidate(GrainId key)
    {
        Interlocked.Increment(ref _changeCount);
        Volatile.Write(ref Slot(key), null);
    }
}
