using System.Reflection;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Implements a large interface of Orleans, of which the product calls only a member or two.</summary>
public class StandIn : DispatchProxy
{
    private Func<MethodInfo, object?[], object?> _invoke = null!;

    public static T For<T>(Func<MethodInfo, object?[], object?> invoke)
        where T : class
    {
        var proxy = Create<T, StandIn>();
        ((StandIn)(object)proxy)._invoke = invoke;
        return proxy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => _invoke(targetMethod!, args ?? []);
}
