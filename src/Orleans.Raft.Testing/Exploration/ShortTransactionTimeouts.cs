using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Orleans.Raft.Testing;

/// <summary>Shortens the waits of Orleans' transactions after a failed write, until it is disposed.</summary>
/// <remarks>
/// Only runs with faults use it, because short timeouts could abort the transactions of other tests on a busy machine.
/// A value that the application has changed remains.
/// </remarks>
internal sealed class ShortTransactionTimeouts : IDisposable
{
    private static readonly TimeSpan Prepare = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Confirmation = TimeSpan.FromMilliseconds(100);

    private readonly List<Action> _undo = [];

    public ShortTransactionTimeouts(TestSilos silos)
    {
        var usual = new TransactionalStateOptions();
        foreach (var silo in silos.Running)
        {
            var options = silo.ServiceProvider.GetRequiredService<IOptions<TransactionalStateOptions>>().Value;
            Shorten(static one => one.PrepareTimeout, value => options.PrepareTimeout = value, Prepare);
            Shorten(
                static one => one.ConfirmationRetryDelay,
                value => options.ConfirmationRetryDelay = value,
                Confirmation
            );

            // A ping aborts a transaction that its manager does not know yet, so it must come after that timeout.
            Shorten(
                static one => one.RemoteTransactionPingFrequency,
                value => options.RemoteTransactionPingFrequency = value,
                options.PrepareTimeout * 1.5
            );

            void Shorten(Func<TransactionalStateOptions, TimeSpan> get, Action<TimeSpan> set, TimeSpan shorter)
            {
                if (get(options) == get(usual) && shorter < get(usual))
                {
                    set(shorter);
                    _undo.Add(() => set(get(usual)));
                }
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _undo.ForEach(static undo => undo());
}
