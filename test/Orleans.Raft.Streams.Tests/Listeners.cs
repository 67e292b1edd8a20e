using System.Collections.Concurrent;
using System.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft.Streams.Tests;

/// <summary>An event as a subscriber has got it.</summary>
public sealed record Received(string Text, StreamSequenceToken Token, object? Tenant);

/// <summary>What one subscriber has got, and how it behaves.</summary>
public sealed class Inbox : IAsyncObserver<string>
{
    public ConcurrentQueue<Received> Events { get; } = new();

    public ConcurrentQueue<Exception> Errors { get; } = new();

    public string[] Texts => [.. Events.Select(static one => one.Text)];

    /// <summary>Runs before an event is taken, and may wait or throw.</summary>
    public Func<Received, Task> Before { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Runs when the subscriber's grain is activated.</summary>
    public Func<Task> OnActivate { get; set; } = static () => Task.CompletedTask;

    /// <summary>Runs in the call in which the subscriber's grain has subscribed.</summary>
    public Func<Task> OnSubscribed { get; set; } = static () => Task.CompletedTask;

    /// <summary>The token with which an implicit subscriber resumes.</summary>
    public StreamSequenceToken? Stored { get; set; }

    /// <summary>Whether an implicit subscriber deactivates itself after each event.</summary>
    public bool LeavesAfterEvent { get; set; }

    public async Task OnNextAsync(string item, StreamSequenceToken? token = null)
    {
        var received = new Received(item, token!, RequestContext.Get("tenant"));
        await Before(received);
        Events.Enqueue(received);
    }

    public Task OnErrorAsync(Exception ex)
    {
        Errors.Enqueue(ex);
        return Task.CompletedTask;
    }

    /// <summary>Waits for the last of some events, and asserts that it has got exactly these.</summary>
    public async Task ExpectAsync(params string[] texts)
    {
        await Until.TrueAsync(() => Texts.Contains(texts[^1]), () => $"{texts[^1]} is missing: {this}");
        Xunit.Assert.Equal(texts, Texts);
    }

    public override string ToString() =>
        $"{Events.Count} events, ending with {string.Join(' ', Texts.TakeLast(5).Select(static text => text.TrimEnd()))}; "
        + $"errors: {string.Join(' ', Errors.Select(static error => error.Message).Distinct())}";
}

/// <summary>The inboxes of all subscribers, by name. They outlive activations and silos.</summary>
public sealed class Inboxes(Action<string, Inbox>? onNew = null)
{
    private readonly ConcurrentDictionary<string, Inbox> _all = new();

    public Inbox this[string name] => _all.GetOrAdd(name, _ =>
        {
            var inbox = new Inbox();
            onNew?.Invoke(name, inbox);
            return inbox;
        });
}

/// <summary>An explicit subscriber. Its key is "provider/stream/name", and is also the name of its inbox.</summary>
public interface IListenerGrain : IGrainWithStringKey
{
    Task SubscribeAsync(StreamSequenceToken? token);
}

public sealed class ListenerGrain(Inboxes inboxes) : Grain, IListenerGrain
{
    private Inbox Inbox => inboxes[this.GetPrimaryKeyString()];

    private string[] Parts => this.GetPrimaryKeyString().Split('/');

    private IAsyncStream<string> Stream => this.GetStreamProvider(Parts[0]).GetStream<string>(Parts[1], Parts[1]);

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        await Inbox.OnActivate();
        foreach (var handle in await Stream.GetAllSubscriptionHandles())
        {
            await handle.ResumeAsync(Inbox);
        }
    }

    public async Task SubscribeAsync(StreamSequenceToken? token)
    {
        await Stream.SubscribeAsync(Inbox, token);
        await Inbox.OnSubscribed();
    }
}

/// <summary>The implicit subscriber of each stream whose name begins with "implicit". Its inbox has that name.</summary>
public interface IImplicitGrain : IGrainWithStringKey
{
    Task LeaveAsync();
}

[RegexImplicitStreamSubscription("^implicit")]
public sealed class ImplicitGrain(Inboxes inboxes) : Grain, IImplicitGrain, IStreamSubscriptionObserver
{
    private Inbox Inbox => inboxes[this.GetPrimaryKeyString()];

    public override Task OnActivateAsync(CancellationToken cancellationToken) => Inbox.OnActivate();

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<string>().ResumeAsync(OnNextAsync, Inbox.OnErrorAsync, Inbox.Stored);

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    private async Task OnNextAsync(string item, StreamSequenceToken? token)
    {
        await Inbox.OnNextAsync(item, token);
        await (Inbox.LeavesAfterEvent ? LeaveAsync() : Task.CompletedTask);
    }
}
