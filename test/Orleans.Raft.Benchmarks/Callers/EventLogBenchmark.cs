using System.Diagnostics;
using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Callers;

internal interface IEventLogGrain : IGrainWithStringKey
{
    Task RaiseAsync(int count);
}

/// <summary>What one more event costs a grain of Orleans' <c>LogStorage</c>, which writes all its events each time.</summary>
internal sealed class EventLogBenchmark : IBenchmark
{
    private const int Events = 19_000;

    public string Name => "event-log";

    public string Description => $"one more event after {Events:N0} in LogStorage, with and without packing";

    public int MostRoundTrips => 0;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        await using var rig = CallerSilos.Prepare(arguments, ["raft-plain"], []);
        await CallerSilos.StartAsync(rig);
        return "| Packing | Time (ms) | KiB to all disks |\n| --- | ---: | ---: |\n"
            + $"| Patch | {await MeasureAsync("event-log", calls: 600)} |\n"
            + $"| None | {await MeasureAsync("plain-event-log", calls: 150)} |\n\n{Report.Machine()}";

        async Task<string> MeasureAsync(string type, int calls)
        {
            var grain = rig.Client.GetGrain<IEventLogGrain>(GrainId.Create(type, "log"));
            await grain.RaiseAsync(Events);
            var (written, clock) = (CallersBenchmark.Round.ReadWritten(), Stopwatch.StartNew());
            for (var call = 0; call < calls; call++)
            {
                await grain.RaiseAsync(1);
            }

            var bytes = (CallersBenchmark.Round.ReadWritten() - written) / calls;
            return $"{clock.Elapsed.TotalMilliseconds / calls:0.0} | {bytes >> 10:N0}";
        }
    }
}

[GenerateSerializer]
internal sealed record ArticleSold(Guid Id, string Article, int Cents, DateTime Time);

internal abstract class EventLogGrain : JournaledGrain<Document, ArticleSold>, IEventLogGrain
{
    public Task RaiseAsync(int count)
    {
        var lines = Enumerable.Range(0, count).Select(static _ => DocumentLine.Make(Random.Shared));
        RaiseEvents(lines.Select(static one => new ArticleSold(one.Id, one.Article, one.Cents, one.Changed)).ToList());
        return ConfirmEvents();
    }

    protected override void TransitionState(Document state, ArticleSold @event)
    {
        // Only the log is measured.
    }
}

[GrainType("event-log"), LogConsistencyProvider(ProviderName = "LogStorage"), StorageProvider(ProviderName = "raft")]
internal sealed class PackedEventLogGrain : EventLogGrain;

[GrainType("plain-event-log"), LogConsistencyProvider(ProviderName = "LogStorage")]
[StorageProvider(ProviderName = "raft-plain")]
internal sealed class PlainEventLogGrain : EventLogGrain;
