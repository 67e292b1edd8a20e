namespace Orleans.Raft;

/// <summary>Whether it is safe to stop or to remove a silo.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftSiloCheck")]
public sealed class RaftSiloCheck
{
    /// <summary>True when it is safe now.</summary>
    [Id(0)]
    public bool IsSafe { get; init; }

    /// <summary>The result as a sentence, with the reasons if it is not safe.</summary>
    [Id(1)]
    public string Description { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => Description;
}
