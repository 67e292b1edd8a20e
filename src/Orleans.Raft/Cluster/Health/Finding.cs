using System.Text.Json.Serialization;

namespace Orleans.Raft.Cluster;

/// <summary>The condition of a cluster, from good to bad.</summary>
internal enum HealthLevel
{
    Healthy,

    /// <summary>All data is available, and something needs attention.</summary>
    Degraded,

    /// <summary>Some data cannot be read or written, or no silo can join.</summary>
    Unavailable,
}

/// <summary>Something that is wrong, and what to do about it. The HTTP API shows it as it is.</summary>
internal sealed record Finding(HealthLevel Severity, string Message, string Remedy)
{
    /// <summary>Which of the <see cref="Remedies"/> it is.</summary>
    public string? Kind { get; init; }

    /// <summary>The commands in the remedy, in order.</summary>
    public string[] Commands { get; init; } = [];

    /// <summary>The first of them; null if the remedy has none.</summary>
    public string? Command => Commands.FirstOrDefault();

    /// <summary>The silo that the remedy concerns, if that is one.</summary>
    public string? Silo { get; init; }

    /// <summary>The group that the remedy concerns, if that is one.</summary>
    public string? Group { get; init; }

    /// <summary>The message without the application's keys and errors, if it has any.</summary>
    [JsonIgnore]
    public string? WithoutKeys { get; init; }

    /// <summary>The silo in whose report it came; null if it follows from the reports, or from the catalog.</summary>
    [JsonIgnore]
    public string? Source { get; init; }

    public static Finding Degraded(string message, Remedy remedy) => Of(HealthLevel.Degraded, message, remedy);

    public static Finding Unavailable(string message, Remedy remedy) => Of(HealthLevel.Unavailable, message, remedy);

    private static Finding Of(HealthLevel severity, string message, Remedy remedy) =>
        new(severity, message, remedy.Text)
        {
            Kind = remedy.Kind,
            Commands = remedy.FindCommands(),
            Silo = remedy.Silo,
            Group = remedy.Group,
        };
}
