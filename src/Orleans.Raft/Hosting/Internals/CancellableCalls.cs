namespace Orleans.Raft;

/// <summary>
/// Stands in for calls with cancellation that Orleans 10.3 lacks. Where the callee takes no token, only the wait ends.
/// </summary>
/// <remarks>
/// Orleans 10.4 has added methods with cancellation to its interfaces, and the packages are compiled against 10.3. The
/// runtime takes a public method for an interface's method of the same name and signature, but only if it is virtual.
/// The compiler makes it so if it implements any interface. So interfaces such as <c>ICancellableMembershipTable</c>
/// repeat those methods, and a newer Orleans calls our implementations instead of its default ones.
/// OrleansAssumptionTests check that.
/// </remarks>
internal static class CancellableCalls
{
    public static Task CallAsync(Func<Task> call, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested
            ? Task.FromCanceled(cancellationToken)
            : call().WaitAsync(cancellationToken);

    public static Task<T> CallAsync<T>(Func<Task<T>> call, CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested
            ? Task.FromCanceled<T>(cancellationToken)
            : call().WaitAsync(cancellationToken);
}
