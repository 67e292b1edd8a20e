using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Storage.Streams;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>An event is erased while its agent repeats the delivery.</summary>
[Trait("Verdict", "Safety")]
public sealed class ErasedEventTests : IAsyncLifetime
{
    private readonly JournalSilo _silo = new()
    {
        Groups = 1,
        More = static silo =>
            silo.AddRaftGrainStorage("Default", static options => options.Groups = 1)
                .AddRaftStreams("events", static options => options.Groups = 1)
                .Services.AddSingleton<Mailbox>(),
    };

    public Task InitializeAsync() => _silo.InitializeAsync();

    public Task DisposeAsync() => _silo.DisposeAsync();

    [Fact]
    public async Task A_failing_subscriber_does_not_get_an_erased_event_when_it_returns()
    {
        var mailbox = _silo.Services.GetRequiredService<Mailbox>();
        var eraser = _silo.Services.GetRequiredService<EventEraser>();
        var stream = _silo
            .Services.GetRequiredKeyedService<IStreamProvider>("events")
            .GetStream<string>("letters", "alice");
        await _silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IMailboxGrain>("office").SubscribeAsync();
        await stream.OnNextAsync("secret");
        await Until.TrueAsync(() => mailbox.HasFailed);
        Assert.Equal((1, 1), await eraser.CountAsync(stream.StreamId, CancellationToken.None));

        await _silo
            .Services.GetRequiredService<IRaftErasures>()
            .EraseAsync(RaftErasure.OfKeyPrefix("alice").WithStream("events", stream.StreamId))
            .WaitAsync(Until.Limit);

        mailbox.IsOpen = true;
        await stream.OnNextAsync("next");
        await Until.TrueAsync(() => mailbox.Letters.Contains("next"));
        Assert.Equal(["next"], mailbox.Letters);
    }
}

public sealed class Mailbox
{
    public bool IsOpen { get; set; }

    public bool HasFailed { get; set; }

    public ConcurrentQueue<string> Letters { get; } = new();
}

public interface IMailboxGrain : IGrainWithStringKey
{
    Task SubscribeAsync();
}

public sealed class MailboxGrain(Mailbox mailbox) : Grain, IMailboxGrain
{
    public Task SubscribeAsync() =>
        this.GetStreamProvider("events").GetStream<string>("letters", "alice").SubscribeAsync(TakeAsync);

    private Task TakeAsync(string letter, StreamSequenceToken? token)
    {
        if (!mailbox.IsOpen)
        {
            mailbox.HasFailed = true;
            throw new FormatException(letter);
        }

        mailbox.Letters.Enqueue(letter);
        return Task.CompletedTask;
    }
}
