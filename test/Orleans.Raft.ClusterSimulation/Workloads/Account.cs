namespace Orleans.Raft.ClusterSimulation;

/// <summary>The state of an account.</summary>
[GenerateSerializer]
internal sealed class Account
{
    [Id(0)]
    public List<int> Coins { get; set; } = [];

    /// <summary>The token of the last payment that it has received. By this it ignores repeated deliveries.</summary>
    [Id(1)]
    public long LastToken { get; set; }
}

/// <summary>The event that takes coins to another account.</summary>
/// <param name="Serial">Rises with each payment that any account makes.</param>
/// <param name="From">The paying account.</param>
/// <param name="Coins">The coins.</param>
/// <param name="Hops">How often receivers pass the coins on.</param>
/// <param name="Padding">Lets a few payments fill a queue.</param>
[GenerateSerializer]
public sealed record Payment(int Serial, string From, int[] Coins, int Hops, byte[] Padding);
