using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Yielding;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Moves;

/// <summary>The rate of writes in each phase of a move from Redis. Callers keep their ETags, as active grains do.</summary>
internal sealed class MoveBenchmark : IBenchmark
{
    private const string Moved = "moved";
    private const string Old = "redis";

    // The share of the states that callers use by default. The others are copied in the background.
    private const int ActiveEvery = 20;

    private const int ListedPage = 250;

    private readonly TaskCompletionSource _mayList = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _writes;
    private long _longestTicks;

    public string Name => "move";

    public string Description =>
        "Writes before, during and after a move from Redis [--states 200000] [--active 10000] [--callers 64] "
        + "[--warm-up 30] "
        + Yielded.Options;

    public Task<string> RunAsync(BenchmarkArguments arguments) =>
        Yielded.IsAskedFor(arguments)
            ? Yielded.ReportAsync(this, arguments, () => RunAsync(arguments, scene => OfferAsync(arguments, scene)))
            : RunAsync(arguments, async scene =>
            {
                _mayList.SetResult();
                return $"{Report.Machine()} {scene.States:N0} states, {scene.Load.Callers} callers.\n\n"
                    + await MoveAsync(scene.Move, scene.Span, phases =>
                        CallAsync(scene.Silos, Moved, scene.Load, phases)
                    );
            });

    private async Task<T> RunAsync<T>(BenchmarkArguments arguments, Func<Scene, Task<T>> measure)
    {
        var (states, callers) = ((int)arguments.Number("--states", 200_000), (int)arguments.Number("--callers", 64));
        var load = (callers, (int)arguments.Number("--active", states / ActiveEvery));
        var (span, warmUp) = (
            TimeSpan.FromSeconds(arguments.Seconds ?? 15),
            TimeSpan.FromSeconds(arguments.Number("--warm-up", 30))
        );
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, static name => name == Old);
        if (databases.IsMissing(Old))
        {
            throw new InvalidOperationException($"The benchmark needs {databases.Missing[0]}.");
        }

        await using var cluster = await BenchmarkCluster.StartAsync(arguments.DataDirectory, (_, silo) =>
        {
            databases.AddTo(silo);
            silo.AddRaftGrainStorage("warm")
                .AddRaftGrainStorage(Moved, (RaftGrainStorageOptions options) =>
                    options.MoveFrom(Old, (_, _) => ListAsync(states)).WithState<MovedState>(Moved, Moved)
                );
        });
        var silos = cluster.Hosts.Select(static host => host.Services).ToArray();
        var (old, move) = (
            silos[0].GetRequiredKeyedService<IGrainStorage>(Old),
            silos[0].GetRequiredKeyedService<IRaftMoveManagement>(Moved)
        );
        await Parallel.ForAsync(0, states, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (number, token) =>
            await old.WriteStateAsync(Moved, IdOf(number), new GrainState<MovedState>(new()), token)
        );

        // The runtime optimizes Raft's code on another provider, so that the copy does not pay for that.
        await CallAsync(silos, "warm", load, Pause.ForAsync(warmUp));
        return await measure(new(silos, move, states, load, span));
    }

    private async IAsyncEnumerable<RaftStateId> ListAsync(int states)
    {
        await _mayList.Task;
        for (var number = 0; number < states; number++)
        {
            yield return new(IdOf(number), Moved);
            if (number % ListedPage == 0)
            {
                await Task.Yield();
            }
        }

        _listed.TrySetResult();
    }

    // The peak is that of Raft alone. The usual latency is that of the move before its listing returns any state.
    private async Task<Yielded> OfferAsync(BenchmarkArguments arguments, Scene scene)
    {
        var (before, watch) = (_writes, Stopwatch.StartNew());
        await CallAsync(scene.Silos, "warm", scene.Load, Pause.ForAsync(scene.Span));
        var rate = Yielded.RateOf(arguments, (_writes - before) / watch.Elapsed.TotalSeconds);
        var (alone, moving) = (CallersOf("warm"), CallersOf(Moved));
        await alone.RunAsync(
            Task.WhenAll(scene.Move.StartAsync(), Pause.ForAsync(TimeSpan.FromSeconds(scene.Load.Active / rate)))
        );
        Console.Error.WriteLine(
            $"With Raft alone, the p99 is {await alone.RunAsync(Pause.ForAsync(scene.Span)):0.0} ms."
        );
        await moving.RunAsync(Pause.ForAsync(TimeSpan.FromSeconds(2 + (scene.Load.Active / rate))));
        var usual = await moving.RunAsync(Pause.ForAsync(scene.Span));
        watch.Restart();
        var meanwhile = await moving.RunAsync(CopyAsync());
        return new(rate, watch.Elapsed.TotalSeconds, usual, meanwhile, Failed: 0);

        OfferedWrites CallersOf(string provider) => new(scene.Load.Active, rate, async (number, state) =>
            {
                var storage = scene.Silos[number % scene.Silos.Length].GetRequiredKeyedService<IGrainStorage>(provider);
                await (state.ETag is null ? storage.ReadStateAsync(Moved, IdOf(number), state) : Task.CompletedTask);
                state.State!.Count++;
                await storage.WriteStateAsync(Moved, IdOf(number), state);
            });

        async Task CopyAsync()
        {
            _mayList.SetResult();
            await _listed.Task;
            do
            {
                await Pause.ForAsync(TimeSpan.FromMilliseconds(500));
            } while (!(await scene.Move.GetStatusAsync()).IsSettled);
        }
    }

    private static GrainId IdOf(int number) => GrainId.Create(Moved, $"state-{number}");

    private async Task<string> MoveAsync(IRaftMoveManagement move, TimeSpan span, Func<Task, Task> callDuring)
    {
        var (rates, rows, expected) = (new Dictionary<string, double>(), new List<string>(), TimeSpan.Zero);
        await UnderLoadAsync(
            ("Redis serves", () => Pause.ForAsync(span)),
            ("The rehearsal", async () => expected = (await move.RehearseAsync()).ExpectedTime),
            ("The switch", () => move.StartAsync()),
            ("The copy", CopyAsync),
            ("Redis follows", () => Pause.ForAsync(span)),
            ("Going back", () => move.BackAsync())
        );

        // By name, because this file is also built in releases that discard the copies by themselves.
        await (
            (Task?)typeof(IRaftMoveManagement).GetMethod("DiscardAsync")?.Invoke(move, [CancellationToken.None])
            ?? Task.CompletedTask
        );
        await move.StartAsync();
        await MeasureAsync([("A second copy, without callers", CopyAsync)]);
        await UnderLoadAsync(
            ("Finishing", () => move.FinishAsync(allowUnlisted: true)),
            ("Raft alone", () => Pause.ForAsync(span))
        );
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| Phase | Seconds | Writes per second | Longest call, ms |\n| --- | ---: | ---: | ---: |\n"
                + $"{string.Join('\n', rows)}\n\nThe rehearsal expected {expected.TotalSeconds:N0} s. During the copy, "
                + $"callers have {rates["The copy"] / rates["Raft alone"]:N2} of their later rate."
        );

        async Task UnderLoadAsync(params (string Name, Func<Task> Run)[] phases)
        {
            var running = MeasureAsync(phases);
            await callDuring(running);
            await running;
        }

        async Task MeasureAsync((string Name, Func<Task> Run)[] phases)
        {
            foreach (var (phase, run) in phases)
            {
                var (before, watch) = (Interlocked.Read(ref _writes), Stopwatch.StartNew());
                Interlocked.Exchange(ref _longestTicks, 0);
                await run();
                rates[phase] = (Interlocked.Read(ref _writes) - before) / watch.Elapsed.TotalSeconds;
                var longest = TimeSpan.FromTicks(Interlocked.Read(ref _longestTicks)).TotalMilliseconds;
                rows.Add(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"| {phase} | {watch.Elapsed.TotalSeconds:N1} | {rates[phase]:N0} | {longest:N0} |"
                    )
                );
                Console.Error.WriteLine(rows[^1]);
            }
        }

        async Task CopyAsync()
        {
            while (await move.GetStatusAsync() is { IsSettled: false } status)
            {
                Console.Error.WriteLine(
                    $"{status.Copied} copied, {status.Pending} pending, {Interlocked.Read(ref _writes)} writes. "
                        + string.Join(' ', status.Problems)
                );

                // The status counts rows. Every two seconds, that takes a twentieth of the processors.
                await Pause.ForAsync(TimeSpan.FromSeconds(10));
            }
        }
    }

    // Any failed call ends the benchmark.
    private Task CallAsync(IServiceProvider[] silos, string provider, (int Callers, int Active) size, Task end) =>
        Task.WhenAll(
            Enumerable
                .Range(0, size.Callers)
                .Select(async caller =>
                {
                    var storage = silos[caller % silos.Length].GetRequiredKeyedService<IGrainStorage>(provider);
                    var own = new GrainState<MovedState>?[Math.Max(1, size.Active / size.Callers)];
                    for (var turn = 0; !end.IsCompleted; turn = (turn + 1) % own.Length)
                    {
                        var (id, began) = (IdOf((turn * size.Callers) + caller), Stopwatch.GetTimestamp());
                        if (own[turn] is not { } state)
                        {
                            await storage.ReadStateAsync(Moved, id, own[turn] = state = new(new()));
                        }

                        state.State!.Count++;
                        await storage.WriteStateAsync(Moved, id, state);
                        Interlocked.Increment(ref _writes);
                        var took = Stopwatch.GetElapsedTime(began).Ticks;
                        for (long seen; took > (seen = Interlocked.Read(ref _longestTicks)); )
                        {
                            Interlocked.CompareExchange(ref _longestTicks, took, seen);
                        }
                    }
                })
        );

    private sealed record Scene(
        IServiceProvider[] Silos,
        IRaftMoveManagement Move,
        int States,
        (int Callers, int Active) Load,
        TimeSpan Span
    );
}

[GenerateSerializer]
internal sealed class MovedState
{
    [Id(0)]
    public long Count { get; set; }

    [Id(1)]
    public string Text { get; set; } = new('x', 200);
}
