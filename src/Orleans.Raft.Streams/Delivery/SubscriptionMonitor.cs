using System.Diagnostics;
using Orleans.Streaming.Diagnostics;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Passes on Orleans' diagnostic events about the agents and subscriptions of one provider on one silo. Orleans tells a
/// provider of subscriptions in no other way, and raises these events synchronously.
/// </summary>
internal sealed class SubscriptionMonitor
    : IObserver<DiagnosticListener>,
        IObserver<KeyValuePair<string, object?>>,
        IDisposable
{
    private readonly string _provider;
    private readonly SiloAddress _silo;
    private readonly Action<StreamingEvents.StreamingEvent> _take;
    private readonly IDisposable _listeners;
    private IDisposable? _events;

    public SubscriptionMonitor(string provider, SiloAddress silo, Action<StreamingEvents.StreamingEvent> take)
    {
        _provider = provider;
        _silo = silo;
        _take = take;
        _listeners = DiagnosticListener.AllListeners.Subscribe(this);
    }

    /// <inheritdoc/>
    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == StreamingEvents.ListenerName)
        {
            // Without the predicate, Orleans would create an event for each delivery.
            _events = value.Subscribe(this, OrleansStreaming.Events.Contains);
        }
    }

    /// <inheritdoc/>
    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (
            value.Value is StreamingEvents.StreamingEvent one
            && one.StreamProvider == _provider
            && _silo.Equals(one.SiloAddress)
        )
        {
            _take(one);
        }
    }

    /// <inheritdoc/>
    public void OnCompleted()
    {
        // Orleans' listener lives as long as the process.
    }

    /// <inheritdoc/>
    public void OnError(Exception error)
    {
        // A listener reports no errors.
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _listeners.Dispose();
        _events?.Dispose();
    }
}
