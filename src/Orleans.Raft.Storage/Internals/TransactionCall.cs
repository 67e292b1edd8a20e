using System.Reflection;
using System.Runtime.CompilerServices;

namespace Orleans.Raft;

/// <summary>
/// A call of one of Orleans' grain extensions for transactions. Orleans 10.4 has added overloads with a cancellation
/// token, and sends only those in the form that silos of 10.3 understand.
/// </summary>
/// <param name="name">The method.</param>
internal sealed class TransactionCall<TExtension>(string name)
    where TExtension : IAddressable
{
    private readonly MethodInfo _method = typeof(TExtension)
        .GetMethods()
        .Where(method => method.Name == name)
        .MaxBy(static method => method.GetParameters().Length)!;

    private bool? _takesToken;

    // A cast would look for the interface's attributes in each call.
    private StrongBox<GrainInterfaceType>? _type;

    /// <summary>Makes the call. The arguments are those without the token.</summary>
    public Task SendAsync(IGrainFactory grains, GrainReference grain, object?[] arguments) =>
        (Task)
            _method.Invoke(
                grains.GetGrain(
                    grain.GrainId,
                    (_type ??= new(((GrainReference)(object)grain.AsReference<TExtension>()).InterfaceType)).Value
                ),
                BindingFlags.DoNotWrapExceptions,
                binder: null,
                (_takesToken ??= _method.GetParameters().Length > arguments.Length)
                    ? [.. arguments, CancellationToken.None]
                    : arguments,
                culture: null
            )!;
}
