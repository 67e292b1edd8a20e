namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>What one call of a load does.</summary>
internal enum Operation
{
    /// <summary>Writes the next state that does not exist yet.</summary>
    Insert,

    /// <summary>Reads a random state, and checks its size.</summary>
    Read,

    /// <summary>Reads a random state, checks its size, and writes it.</summary>
    Update,

    /// <summary>Reads a random state, and writes it whether or not it exists.</summary>
    Upsert,

    /// <summary>
    /// Writes a state as an active grain does: only its first write reads it. With a number of calls, each state is
    /// taken once.
    /// </summary>
    Rewrite,

    /// <summary>Calls a grain that writes its state.</summary>
    GrainWrite,

    /// <summary>Calls a grain that reads its state.</summary>
    GrainRead,
}

/// <summary>A load for a cluster. Each silo that takes part runs an equal share of it.</summary>
/// <param name="Operation">What each call does.</param>
/// <param name="Target">The name of a grain storage, or a grain type for grain calls.</param>
/// <param name="Callers">The callers of the closed loop, on all silos together.</param>
/// <param name="Keys">The number of keys from which random ones are chosen.</param>
/// <param name="Bytes">The size of a state.</param>
internal sealed record Order(Operation Operation, string Target, int Callers, long Keys, int Bytes)
{
    public long FirstKey { get; init; }

    public int Seed { get; init; }

    /// <summary>
    /// Keys are chosen by Zipf's law with the exponent 0.99, instead of uniformly. As with grains, each key is used on
    /// one silo, and by one call at a time.
    /// </summary>
    public bool IsSkewed { get; init; }

    /// <summary>States are text that compresses like JSON, instead of random bytes.</summary>
    public bool IsJson { get; init; }

    /// <summary>If set, the load ends after so many calls, and a call that fails is repeated.</summary>
    public long? Calls { get; init; }

    /// <summary>If set, the load is an open loop with so many arrivals per second.</summary>
    public double? Arrivals { get; init; }

    /// <summary>Which of the <see cref="Shares"/> is meant, from 0.</summary>
    public int Share { get; init; }

    public int Shares { get; init; } = 1;
}
