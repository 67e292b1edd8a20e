using System.Reflection;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Lets a scenario call an asynchronous interface of a silo. Each call runs in the silo's process.</summary>
internal static class Remote
{
    public static T To<T>(SimSilo silo, Func<SimSilo, T> find)
        where T : class =>
        StandIn.For<T>(
            (method, arguments) =>
            {
                var call = () => method.Invoke(find(silo), BindingFlags.DoNotWrapExceptions, null, arguments, null)!;
                if (method.ReturnType == typeof(Task))
                {
                    return silo.Process.CallAsync(() => (Task)call());
                }

                return typeof(Remote)
                    .GetMethod(method.ReturnType.IsValueType ? nameof(AsValueTask) : nameof(AsTask))!
                    .MakeGenericMethod(method.ReturnType.GenericTypeArguments)
                    .Invoke(null, [silo.Process, call]);
            }
        );

    public static Task<T> AsTask<T>(SimProcess process, Func<object> call) => process.CallAsync(() => (Task<T>)call());

    public static ValueTask<T> AsValueTask<T>(SimProcess process, Func<object> call) =>
        new(process.CallAsync(() => ((ValueTask<T>)call()).AsTask()));
}
