using System.Diagnostics;
using System.Globalization;
using System.Runtime;
using Orleans.Hosting;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>
/// Three silos in a process of their own. It reads lines <c>LOAD CALLS</c>, makes these calls, and answers with their
/// rate. It answers the line <c>settle</c> when it compiles no more, with the seconds that it has spent compiling.
/// </summary>
internal sealed class ActivationProcess : IAsyncDisposable
{
    public const int Callers = 64;
    private const int Grains = 1_000;
    private const string Settle = "settle";

    // Longer than the runtime waits before it optimizes what was called often.
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(150);

    private static long _newest = Grains;

    private readonly Process _process;

    private ActivationProcess(string name, Process process) => (Name, _process) = (name, process);

    public string Name { get; }

    public static async Task<ActivationProcess> StartAsync(string name, int? redis, string data)
    {
        var process = new Process
        {
            StartInfo = new ProcessStartInfo(
                "dotnet",
                $"\"{typeof(ActivationProcess).Assembly.Location}\" activation --data \"{data}\" --serve {name} --redis {redis}"
            )
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,

                // A collection in the background would run on in the next process's turn.
                Environment = { ["DOTNET_gcConcurrent"] = "0" },
            },
        };
        process.Start();
        var started = new ActivationProcess(name, process);
        await started.ReadAsync();
        return started;
    }

    /// <summary>The process's own part.</summary>
    public static async Task ServeAsync(string kind, string? redis, string data)
    {
        await using var cluster = await ActivationCluster.StartAsync(data, silo =>
        {
            switch (kind)
            {
                case "single":
                    silo.UseRaftSingleActivation();
                    break;
                case "distributed":
#pragma warning disable ORLEANSEXP003 // The directory that single activation turns on.
                    silo.AddDistributedGrainDirectory();
#pragma warning restore ORLEANSEXP003
                    break;
                case "redis":
                    silo.UseRedisGrainDirectoryAsDefault(options =>
                        options.ConfigurationOptions = ConfigurationOptions.Parse($"127.0.0.1:{redis}")
                    );
                    break;
            }
        });
        Print(0);
        while (await Console.In.ReadLineAsync() is { } line)
        {
            var words = line.Split(' ');
            Print(
                line == Settle
                    ? await CompileAsync()
                    : await LoadAsync(cluster.Silos, words[0], int.Parse(words[1], CultureInfo.InvariantCulture))
            );
        }
    }

    public Task<double> MeasureAsync(string load, int calls) =>
        AskAsync(string.Create(CultureInfo.InvariantCulture, $"{load} {calls}"));

    public Task<double> SettleAsync() => AskAsync(Settle);

    public async ValueTask DisposeAsync()
    {
        // A stop in order would deactivate all grains, which takes as long as the measurement.
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private static async Task<double> CompileAsync()
    {
        using var pace = new PeriodicTimer(Quiet);
        TimeSpan before;
        do
        {
            before = JitInfo.GetCompilationTime();
            await pace.WaitForNextTickAsync();
        } while (JitInfo.GetCompilationTime() - before > Quiet / 10);

        return JitInfo.GetCompilationTime().TotalSeconds;
    }

    private static async Task<double> LoadAsync(IGrainFactory[] silos, string load, int calls)
    {
        var (began, left) = (Stopwatch.GetTimestamp(), calls);
        await Task.WhenAll(
            Enumerable
                .Range(0, Callers)
                .Select(caller =>
                    Task.Run(async () =>
                    {
                        var random = new Random(caller);
                        while (Interlocked.Decrement(ref left) >= 0)
                        {
                            await Next(random).Call();
                        }
                    })
                )
        );
        return calls / Stopwatch.GetElapsedTime(began).TotalSeconds;

        // New grains are called from all silos: one silo has any share of the directory, by the hash of its address.
        IEmptyGrain Next(Random random) =>
            load switch
            {
                "near" => silos[0].GetGrain<INearGrain>(random.Next(Grains)),
                "any" => silos[0].GetGrain<IAnyGrain>(random.Next(Grains)),
                _ => silos[random.Next(silos.Length)].GetGrain<IAnyGrain>(Interlocked.Increment(ref _newest)),
            };
    }

    private static void Print(double rate)
    {
        Console.Out.WriteLine(string.Create(CultureInfo.InvariantCulture, $"> {rate}"));
        Console.Out.Flush();
    }

    private async Task<double> AskAsync(string line)
    {
        await _process.StandardInput.WriteLineAsync(line);
        await _process.StandardInput.FlushAsync();
        return await ReadAsync();
    }

    private async Task<double> ReadAsync()
    {
        while (await _process.StandardOutput.ReadLineAsync() is { } line)
        {
            if (line.StartsWith("> ", StringComparison.Ordinal))
            {
                return double.Parse(line.AsSpan(2), CultureInfo.InvariantCulture);
            }

            Console.Error.WriteLine($"{Name}: {line}");
        }

        throw new InvalidOperationException($"The silos of '{Name}' have ended.");
    }
}
