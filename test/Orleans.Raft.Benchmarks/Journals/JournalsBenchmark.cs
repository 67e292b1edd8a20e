using System.Buffers;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Journals;

/// <summary>Appends to journals beside writes of states, both without grains.</summary>
internal sealed class JournalsBenchmark : IBenchmark
{
    private const int Keys = 256;
    private const int Bytes = 256;

    public string Name => "journals";

    public string Description => "Appends of 256 bytes to journals, beside writes of states in one run";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, time) = (arguments.Rounds ?? 5, TimeSpan.FromSeconds(arguments.Seconds ?? 1));
        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.DataDirectory,
            16,
            inMemory: false,
            silo => silo.AddRaftJournalStorage(static journals => journals.Groups = 16)
        );
        var services = cluster.Hosts[0].Services;
        await using var states = new States(services.GetRequiredKeyedService<IGrainStorage>("raft"));
        await using var journals = new Appends(services.GetRequiredService<IJournalStorageProvider>());
        for (var round = 0; round < 3; round++)
        {
            await MeasureAsync(Keys, TimeSpan.FromSeconds(5));
        }

        var text = new StringBuilder();
        foreach (var callers in (int[])[1, 64, Keys])
        {
            var rates = new List<(double Write, double Append)>();
            while (rates.Count < rounds)
            {
                rates.Add(await MeasureAsync(callers, time));
            }

            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {callers} | {Statistics.Median(rates.Select(static rate => rate.Write)):N0} "
                    + $"| {Statistics.Median(rates.Select(static rate => rate.Append)):N0} "
                    + $"| {Statistics.Median(rates.Select(static rate => rate.Append / rate.Write)):0.00} |"
            );
        }

        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            ## Journals

            Callers write {Bytes} bytes to {Keys} states, or append them to {Keys} journals, without grains.
            Both have 16 groups. The journals are never compacted, and
            end with {journals.Count / Keys:N0} appends each on average.

            | Callers | Writes per second | Appends per second | Ratio |
            | ---: | ---: | ---: | ---: |
            {text}
            {Report.Machine()}
            """
        );

        async Task<(double Write, double Append)> MeasureAsync(int callers, TimeSpan length)
        {
            var write = await new Load(states, IsRead: false, callers).MeasureAsync(length);
            var append = await new Load(journals, IsRead: false, callers).MeasureAsync(length);
            Console.Error.WriteLine($"{callers} callers: states {write}; journals {append}");
            return (write.PerSecond, append.PerSecond);
        }
    }

    private static byte[] Payload()
    {
        var bytes = new byte[Bytes];
        Random.Shared.NextBytes(bytes);
        return bytes;
    }

    private sealed class States(IGrainStorage storage) : IStore
    {
        private readonly GrainState<byte[]>[] _states =
        [
            .. Enumerable.Range(0, Keys).Select(_ => new GrainState<byte[]>()),
        ];

        public string Name => "states";

        public string Durability => "Synced by a majority";

        int IStore.Keys => Keys;

        public Task WriteAsync(int key)
        {
            _states[key].State = Payload();
            return storage.WriteStateAsync("state", GrainId.Create("bench", $"{key}"), _states[key]);
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }

    private sealed class Appends(IJournalStorageProvider storage) : IStore
    {
        private readonly IJournalStorage[] _journals =
        [
            .. Enumerable.Range(0, Keys).Select(key => storage.CreateStorage(new JournalId($"bench/{key}"))),
        ];
        private long _count;

        public string Name => "journals";

        public string Durability => "Synced by a majority";

        public long Count => Interlocked.Read(ref _count);

        int IStore.Keys => Keys;

        public Task WriteAsync(int key)
        {
            Interlocked.Increment(ref _count);
            return _journals[key].AppendAsync(new ReadOnlySequence<byte>(Payload()), CancellationToken.None).AsTask();
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
