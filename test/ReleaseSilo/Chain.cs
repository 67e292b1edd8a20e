using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using Orleans.Streams;
using Orleans.Streams.Core;
#if !NO_JOURNALS
using Orleans.Journaling;
#endif

namespace ReleaseSilo;

/// <summary>
/// A chain counts from 1 upwards. Each number is stored by a sender, published through the outbox, counted by a
/// receiver that stores its token, and appended to a journal.
/// </summary>
internal static class Chain
{
    public const string Provider = "events";
    public const string Namespace = "numbers";

    /// <summary>While this is set, the receivers whose key begins with "held" reject their events.</summary>
    public static bool IsHolding { get; set; }

    /// <summary>Sends a number. After a failure it must be sent again.</summary>
    public static async Task SendAsync(IGrainFactory grains, string key, int number)
    {
        await grains.GetGrain<ISender>(key).SendAsync(number);
        await grains.GetGrain<INumberJournal>(key).AppendAsync(number);
    }

    /// <summary>The numbers that were sent, received and appended, and how many were received out of turn.</summary>
    public static async Task<string> DescribeAsync(IGrainFactory grains, string key)
    {
        var (received, faults) = await grains.GetGrain<IReceiver>(key).CountAsync();
        var (sent, appended) = (
            grains.GetGrain<ISender>(key).CountAsync(),
            grains.GetGrain<INumberJournal>(key).CountAsync()
        );
        return $"{await sent}/{received}/{await appended}/{faults}";
    }
}

internal interface ISender : IGrainWithStringKey
{
    Task SendAsync(int number);

    Task<int> CountAsync();
}

internal interface IReceiver : IGrainWithStringKey
{
    Task<(int Received, int Faults)> CountAsync();
}

internal interface INumberJournal : IGrainWithStringKey
{
    Task AppendAsync(int number);

    Task<int> CountAsync();
}

[GenerateSerializer, Alias("tally")]
internal sealed class Tally
{
    [Id(0)]
    public int Count { get; set; }

    [Id(1)]
    public int Faults { get; set; }

    [Id(2)]
    public StreamSequenceToken? Last { get; set; }
}

[GenerateSerializer, Alias("number")]
internal sealed record Number(int Value, byte[] Padding);

[GrainType("sender")]
internal sealed class Sender(
    [PersistentState("sent", "raft")] IPersistentState<Tally> sent,
    [RaftOutbox("sent", "raft")] IRaftOutbox outbox
) : Grain, ISender
{
    public Task SendAsync(int number)
    {
        if (sent.State.Count < number)
        {
            var stream = this.GetStreamProvider(Chain.Provider)
                .GetStream<Number>(Chain.Namespace, this.GetPrimaryKeyString());
            outbox.Add(stream, new Number(number, new byte[2000]));
            sent.State.Count = number;
        }

        return sent.WriteStateAsync();
    }

    public Task<int> CountAsync() => Task.FromResult(sent.State.Count);
}

[GrainType("receiver"), ImplicitStreamSubscription(Chain.Namespace)]
internal sealed class Receiver([PersistentState("received", "raft")] IPersistentState<Tally> received)
    : Grain,
        IReceiver,
        IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<Number>().ResumeAsync(OnNumberAsync, received.State.Last);

    public Task<(int Received, int Faults)> CountAsync() =>
        Task.FromResult((received.State.Count, received.State.Faults));

    private Task OnNumberAsync(Number number, StreamSequenceToken? token)
    {
        if (Chain.IsHolding && this.GetPrimaryKeyString().StartsWith("held", StringComparison.Ordinal))
        {
            throw new InvalidOperationException("This receiver is held.");
        }

        var tally = received.State;
        if (tally.Last is null || token!.Newer(tally.Last))
        {
            tally.Faults += number.Value == tally.Count + 1 ? 0 : 1;
            (tally.Count, tally.Last) = (number.Value, token);
        }

        return received.WriteStateAsync();
    }
}

#if NO_JOURNALS
// Journaling needs the newest Orleans.
[GrainType("journal")]
internal sealed class NumberJournal([PersistentState("numbers", "raft")] IPersistentState<Tally> numbers)
    : Grain,
        INumberJournal
{
    public Task AppendAsync(int number)
    {
        numbers.State.Count += numbers.State.Count + 1 == number ? 1 : 0;
        return numbers.WriteStateAsync();
    }

    public Task<int> CountAsync() => Task.FromResult(numbers.State.Count);
}
#else
[GrainType("journal")]
internal sealed class NumberJournal([FromKeyedServices("numbers")] IDurableList<int> numbers)
    : DurableGrain,
        INumberJournal
{
    public async Task AppendAsync(int number)
    {
        if (numbers.Count < number)
        {
            numbers.Add(number);
        }

        await WriteStateAsync();
    }

    public Task<int> CountAsync() =>
        Task.FromResult(numbers.Where(static (number, index) => number == index + 1).Count());
}
#endif
