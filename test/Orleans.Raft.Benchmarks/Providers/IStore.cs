namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>Something that 256 bytes can be written to.</summary>
internal interface IStore : IAsyncDisposable
{
    /// <summary>How it is called in the table.</summary>
    string Name { get; }

    /// <summary>What is certain when a write has returned, and how it was asked.</summary>
    string Durability { get; }

    /// <summary>True if <see cref="ReadAsync"/> can be measured.</summary>
    bool HasReads => false;

    /// <summary>How many keys it has.</summary>
    int Keys => ProvidersBenchmark.Keys;

    /// <summary>Writes to one of the keys.</summary>
    Task WriteAsync(int key);

    /// <summary>Reads one of the keys from the store, not from memory of the grain.</summary>
    Task ReadAsync(int key) => throw new NotSupportedException($"{Name} has no reads to measure.");
}
