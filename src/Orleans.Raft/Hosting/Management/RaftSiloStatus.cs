using System.Globalization;

namespace Orleans.Raft;

/// <summary>A silo as of a moment.</summary>
/// <param name="Silo">Its stable name.</param>
/// <param name="Address">Its address, or null if none is known.</param>
/// <param name="Status">Its status in membership (<c>Active</c>, <c>Joining</c>, <c>Dead</c> …), or
/// <c>Unknown</c>.</param>
/// <param name="IsAnswering">True when it has answered now.</param>
/// <param name="Leads">Groups that it leads, by its own report; 0 for a silo that does not answer.</param>
/// <param name="Replicas">Replicas placed on the silo, whether or not the silo answers and the replicas run; null while
/// the called silo does not know the cluster's groups. Only a silo with 0 can be stopped for good. Groups that none of
/// their silos registers any more are left out.</param>
/// <param name="Waits">What it waits for before it has all its replicas; empty when it waits for nothing.</param>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftSiloStatus")]
public sealed record RaftSiloStatus(
    string Silo,
    string? Address,
    string Status,
    bool IsAnswering,
    int Leads,
    int? Replicas,
    string Waits
)
{
    /// <summary>
    /// True when the silo is a holder: it may be given replicas. See <c>RaftOptions.HoldsReplicas</c>.
    /// </summary>
    [Id(0)]
    public bool IsHolder { get; init; }

    /// <summary>Its <c>RaftOptions.Zone</c>; null if it has none.</summary>
    [Id(1)]
    public string? Zone { get; init; }

    /// <summary>
    /// True when it still has replicas and is to have none: its <c>HoldsReplicas</c> is false, or it was removed.
    /// </summary>
    [Id(2)]
    public bool IsDraining { get; init; }

    /// <summary>True when it has been down for <c>RaftOptions.DeadAfter</c> and has not returned.</summary>
    [Id(3)]
    public bool IsDead { get; init; }

    /// <summary>Used and free bytes of its data volume together; null if it does not answer or has no volume.</summary>
    [Id(4)]
    public long? DiskBytes { get; init; }

    /// <summary>Free bytes of its data volume; null if it does not answer or has no volume.</summary>
    [Id(5)]
    public long? FreeBytes { get; init; }

    /// <summary>
    /// When its TLS certificate, or one that it depends on, expires; null if it does not answer or has none.
    /// </summary>
    [Id(50)]
    public DateTimeOffset? CertificateExpires { get; init; }

    /// <summary>One line: <c>s1 Active 127.0.0.1:11111@3 leads=6 replicas=17</c>.</summary>
    public string Describe() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Silo} {Status}{(IsAnswering ? "" : " silent")} {Address ?? "-"} leads={Leads} "
                + $"replicas={Replicas?.ToString(CultureInfo.InvariantCulture) ?? "?"}{(Waits.Length > 0 ? $" waits: {Waits}" : "")}"
        );

    /// <inheritdoc/>
    public override string ToString() => Describe();
}
