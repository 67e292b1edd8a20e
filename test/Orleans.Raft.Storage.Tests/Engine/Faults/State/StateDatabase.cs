using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The database inside a state store, for tests that make it flush or stall.</summary>
internal static class StateDatabase
{
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_database")]
    public static extern ref RocksDb Database(this RocksStateStore store);

    /// <summary>Completes when the database has all changes, which it need not have flushed.</summary>
    public static Task DrainAsync(this RocksStateStore store) => OverlayOf(store).DrainAsync();

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_overlay")]
    private static extern ref StateOverlay OverlayOf(RocksStateStore store);
}
