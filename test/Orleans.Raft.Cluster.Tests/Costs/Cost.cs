using System.Globalization;

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>What something took of all silos of this process together.</summary>
internal sealed record Cost(double Seconds, double LogWrites, double Messages, double WorkItems, double Kilobytes)
{
    public static Cost operator *(Cost cost, double factor) =>
        new(
            cost.Seconds * factor,
            cost.LogWrites * factor,
            cost.Messages * factor,
            cost.WorkItems * factor,
            cost.Kilobytes * factor
        );

    public static Cost operator -(Cost cost, Cost other) =>
        new(
            cost.Seconds - other.Seconds,
            cost.LogWrites - other.LogWrites,
            cost.Messages - other.Messages,
            cost.WorkItems - other.WorkItems,
            cost.Kilobytes - other.Kilobytes
        );

    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{LogWrites:0.00} log writes, {Messages:0.00} messages, {WorkItems:0.0} work items, {Kilobytes:0.0} KB"
        );
}
