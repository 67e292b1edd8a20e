using System.Text.Json;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>What the benchmark asks of a <see cref="SiloWorker"/>.</summary>
internal enum Verb
{
    StartSilo,
    StopSilo,

    /// <summary>Starts a load, and is answered when its last call has ended.</summary>
    RunLoad,
    EndLoad,
    TakeTally,
    GetUsage,
    GetGroups,
    AddSilo,

    /// <summary>Splits the first group of a family, and is answered when that is complete.</summary>
    Split,

    /// <summary>Runs a <see cref="StepOrder"/>, and is answered when that is complete.</summary>
    RunStep,
}

/// <summary>
/// Code of one benchmark that runs in a worker, and keeps its state there. The worker finds it by its name, because
/// <c>compare</c> builds this folder without that benchmark. Its constructor takes a silo's services.
/// </summary>
internal interface IWorkerSteps
{
    Task<object?> TakeAsync(int number);
}

/// <summary>A step of the <see cref="IWorkerSteps"/> that has a full name.</summary>
internal sealed record StepOrder(string Type, int Number);

/// <summary>One line of a worker's standard input.</summary>
internal sealed record Request(int Id, Verb Verb, string Silo, JsonElement Argument);

/// <summary>One line of a worker's standard output.</summary>
internal sealed record Reply(int Id, JsonElement Result, string? Error);

/// <summary>How a silo is set up.</summary>
internal sealed record SiloSettings(
    string Directory,
    int Port,
    Dictionary<string, string> Voters,
    IReadOnlyList<StorageSettings> Storages,
    bool IsOnlyAdvised
)
{
    /// <summary>The address of its listeners. Others reach them at 127.0.0.1, where a proxy may stand.</summary>
    public required string ListensOn { get; init; }

    /// <summary>The size of its state store's cache; null for the default.</summary>
    public long? CacheBytes { get; init; }

    /// <summary>If set, it has no Raft at all, and the silo with this port keeps the membership table.</summary>
    public int? PrimaryPort { get; init; }

    /// <summary>Further keys of its configuration.</summary>
    public Dictionary<string, string?> Configuration { get; init; } = [];
}

/// <summary>A Raft group, and the silos of its replicas.</summary>
internal sealed record GroupView(string Name, bool IsWhole, string[] Silos);

/// <summary>What processes have used since their start. <c>Resident</c> and <c>Heap</c> are current sizes.</summary>
internal sealed record Usage(
    double ProcessorMilliseconds,
    long Resident,
    long Heap,
    long Allocated,
    long WorkItems,
    long Snapshots
)
{
    /// <summary>The bytes that were sent to the disk. Known on Linux only, like the next.</summary>
    public long Written { get; init; }

    /// <summary>The calls that read from a file.</summary>
    public long FileReads { get; init; }
}
