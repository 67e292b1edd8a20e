using System.Reflection;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>A table whose next operations fail as they do without a majority.</summary>
public class FailingTable : DispatchProxy
{
    public IMembershipTable? Table { get; set; }

    public int Failures { get; set; }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        Failures-- > 0 ? throw new TableUnavailableException("no majority") : targetMethod!.Invoke(Table, args);
}
