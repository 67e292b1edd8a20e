namespace Orleans.Raft;

/// <summary>A state store that postpones work, and stops accepting writes when too much of it has piled up.</summary>
internal interface IStateStoreBacklog
{
    /// <summary>0 while the store keeps up, 1 just before it stops accepting writes. Never blocks.</summary>
    double Debt { get; }

    /// <summary>Where a value lies between the limit of no debt and that of the most, from 0 to 1.</summary>
    static double Between(double value, double free, double most) => Math.Clamp((value - free) / (most - free), 0, 1);
}
