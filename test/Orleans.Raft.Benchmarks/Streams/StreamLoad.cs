using System.Buffers.Binary;
using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Orleans.Raft.Benchmarks.Streams;

/// <summary>What the subscribers of all silos have got. An event begins with the timestamp of its publication.</summary>
internal sealed class Arrivals
{
    private long _count;
    private long _latest;
    private long _delay;

    /// <summary>The subscribers of the streams with lower numbers throw.</summary>
    public int FailingBelow { get; set; }

    public long Count => Interlocked.Read(ref _count);

    /// <summary>The timestamp of the latest arrival.</summary>
    public long Latest => Interlocked.Read(ref _latest);

    /// <summary>How long the latest event was under way.</summary>
    public TimeSpan Delay => Stopwatch.GetElapsedTime(0, Interlocked.Read(ref _delay));

    public void Add(byte[] bytes)
    {
        var now = Stopwatch.GetTimestamp();
        Interlocked.Exchange(ref _latest, now);
        Interlocked.Exchange(ref _delay, now - BinaryPrimitives.ReadInt64LittleEndian(bytes));
        Interlocked.Increment(ref _count);
    }
}

internal interface ISubscriberGrain : IGrainWithIntegerKey;

[ImplicitStreamSubscription(StreamLoad.Namespace)]
internal sealed class SubscriberGrain(Arrivals arrivals) : Grain, ISubscriberGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<byte[]>().ResumeAsync(TakeAsync);

    private Task TakeAsync(byte[] bytes, StreamSequenceToken? token)
    {
        if (this.GetPrimaryKeyLong() < arrivals.FailingBelow)
        {
            throw new InvalidOperationException("This subscriber is out of order.");
        }

        arrivals.Add(bytes);
        return Task.CompletedTask;
    }
}

/// <summary>Producers on all silos, which publish through one provider and await each event.</summary>
internal sealed class StreamLoad(string name, IEnumerable<IHost> silos, Arrivals arrivals)
{
    public const string Namespace = "measured";
    public const int Bytes = 1024;

    // A queue of the memory streams rejects events beyond 16,384.
    private const int MaxUndelivered = 15_000;

    // Longer than any pause between two deliveries.
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(30);

    private readonly IStreamProvider[] _providers =
    [
        .. silos.Select(silo => silo.Services.GetRequiredKeyedService<IStreamProvider>(name)),
    ];

    public string Name => name;

    /// <summary>Publishes to a range of streams in turn, until a number of events or a time is reached.</summary>
    /// <returns>How many events it has published.</returns>
    public async Task<long> PublishAsync(int producers, Range streams, long most, TimeSpan time)
    {
        var (start, taken, published) = (Stopwatch.GetTimestamp(), 0L, 0L);
        var before = arrivals.Count;
        var (first, count) = streams.GetOffsetAndLength(int.MaxValue);
        await Task.WhenAll(Enumerable.Range(0, producers).Select(producer => Task.Run(() => ProduceAsync(producer))));
        return published;

        async Task ProduceAsync(int producer)
        {
            while (
                Stopwatch.GetElapsedTime(start) < time && Interlocked.Increment(ref taken) is var turn && turn <= most
            )
            {
                if (first >= arrivals.FailingBelow && before + turn - MaxUndelivered > arrivals.Count)
                {
                    await AwaitAsync(before + turn - MaxUndelivered);
                }

                await PublishAsync(producer, first + (turn % count));
                Interlocked.Increment(ref published);
            }
        }
    }

    /// <summary>Events per second, from the first publication to the last delivery.</summary>
    public async Task<double> MeasureRateAsync(int producers, Range streams, long most, TimeSpan time)
    {
        var (start, before) = (Stopwatch.GetTimestamp(), arrivals.Count);
        var published = await PublishAsync(producers, streams, most, time);
        await AwaitAsync(before + published);
        var rate = published / Stopwatch.GetElapsedTime(start, arrivals.Latest).TotalSeconds;
        Console.Error.WriteLine($"{name}: {published} events to the streams {streams}, {rate:N0} per second");
        return rate;
    }

    /// <summary>The median milliseconds from publication to delivery, of single events at random moments.</summary>
    public async Task<double> MeasureLatencyAsync(Range streams, int events)
    {
        var delays = new List<double>();
        while (delays.Count < events)
        {
            using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(Random.Shared.Next(1, 101)));
            await pause.WaitForNextTickAsync();
            var before = arrivals.Count;
            await PublishAsync(delays.Count, Random.Shared.Next(streams.Start.Value, streams.End.Value));
            await AwaitAsync(before + 1);
            delays.Add(arrivals.Delay.TotalMilliseconds);
        }

        Console.Error.WriteLine($"{name}: {Statistics.Median(delays):0.0} ms");
        return Statistics.Median(delays);
    }

    /// <summary>Waits until a number of events have arrived in all.</summary>
    public async Task AwaitAsync(long count)
    {
        var start = Stopwatch.GetTimestamp();
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        while (arrivals.Count < count)
        {
            if (Stopwatch.GetElapsedTime(Math.Max(start, arrivals.Latest)) > Silence)
            {
                throw new TimeoutException($"{count - arrivals.Count} events of '{name}' have not arrived.");
            }

            await pace.WaitForNextTickAsync();
        }
    }

    private Task PublishAsync(int producer, long stream)
    {
        var bytes = new byte[Bytes];
        Random.Shared.NextBytes(bytes);
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Stopwatch.GetTimestamp());
        return _providers[producer % _providers.Length].GetStream<byte[]>(Namespace, stream).OnNextAsync(bytes);
    }
}
