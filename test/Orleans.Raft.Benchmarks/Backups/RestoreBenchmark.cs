using System.Diagnostics;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Queries;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>The seconds that <see cref="RestoreBenchmark"/> has measured, and the states that the index has.</summary>
internal sealed record RestoreTimes(long States, double Restore, double Backup, double Verification);

/// <summary>
/// One side of <c>backup --against</c>: restores purchases into new silos, and backs them up again. It is also built
/// with earlier releases, so it uses only public members.
/// </summary>
internal sealed class RestoreBenchmark : IBenchmark
{
    public const string Provider = "raft";
    public const string State = "order";
    public const int Groups = 16;

    private static readonly RaftIndex<Purchase> ByCustomer = RaftIndex
        .For<Purchase>(GrainType.Create(State), State)
        .On("by-customer", static order => order.Customer)
        .ThenByDescending(static order => order.Placed);

    public string Name => "restore";

    public string Description => "A step of 'backup --against': --from DIR [--groups N] [--delay MS] [--to DIR]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var from = new RaftBackupDirectory(
            arguments.Option("--from") ?? throw new ArgumentException("--from is missing.")
        );
        var source = new DistantSink(from, TimeSpan.FromMilliseconds(arguments.Number("--delay", 0)));
        await using var silos = await BenchmarkCluster.StartAsync(arguments.DataDirectory, (_, silo) =>
            silo.AddRaftGrainStorage(Provider, options =>
            {
                options.Groups = (int)arguments.Number("--groups", options.Groups);
                options.Indexes.Add(ByCustomer);
            })
        );
        var services = silos.Hosts[0].Services;
        var backups = services.GetRequiredService<IRaftBackups>();
        var query = services.GetRequiredKeyedService<IRaftStorageCatalog>(Provider).Query(ByCustomer);
        await UntilAnsweredAsync(query);
        var restore = await TimeAsync("restore", async () =>
        {
            await backups.RestoreAsync((await source.FindBackupAsync(new()))!.Name, source);
            await UntilAnsweredAsync(query);
        });
        var (states, backup, verification) = (await query.CountAsync(), 0.0, 0.0);
        if (arguments.Option("--to") is { } to)
        {
            await TimeAsync("compactions", UntilIdleAsync);
            backup = await TimeAsync("backup", () => backups.CreateAsync("full", new RaftBackupDirectory(to)));
            verification = await TimeAsync("verification", () => new RaftBackupDirectory(to).VerifyAsync("full"));
        }

        return JsonSerializer.Serialize(new RestoreTimes(states, restore, backup, verification));
    }

    public static async Task UntilAnsweredAsync(RaftQuery<Purchase> query)
    {
        for (var clock = Stopwatch.StartNew(); ; )
        {
            try
            {
                await query.ToPageAsync(1);
                return;
            }
            catch (RaftException) when (clock.Elapsed < TimeSpan.FromHours(1))
            {
                await Pause.ForAsync(TimeSpan.FromMilliseconds(250));
            }
        }
    }

    private static async Task UntilIdleAsync()
    {
        var (second, used) = (TimeSpan.FromSeconds(1), TimeSpan.Zero);
        for (var left = 120; left > 0 && Environment.CpuUsage.TotalTime - used > second / 4; left--)
        {
            used = Environment.CpuUsage.TotalTime;
            await Pause.ForAsync(second);
        }
    }

    private static async Task<double> TimeAsync(string name, Func<Task> step)
    {
        var (clock, used, paused) = (Stopwatch.StartNew(), Environment.CpuUsage.TotalTime, GC.GetTotalPauseDuration());
        await step();
        Console.Error.WriteLine(
            $"    {name}: {clock.Elapsed.TotalSeconds:N1} s, processor "
                + $"{(Environment.CpuUsage.TotalTime - used).TotalSeconds:N1} s, "
                + $"collections {(GC.GetTotalPauseDuration() - paused).TotalSeconds:N1} s, resident "
                + $"{Environment.WorkingSet / 1e6:N0} MB"
        );
        return clock.Elapsed.TotalSeconds;
    }

    /// <summary>A store that answers each request after a delay.</summary>
    private sealed class DistantSink(RaftBackupDirectory files, TimeSpan delay) : IRaftBackupSink
    {
        public Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken) =>
            LaterAsync(files.OpenReadAsync(backup, file, cancellationToken));

        public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
            LaterAsync(files.ListAsync(cancellationToken));

        public Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(
            string prefix,
            CancellationToken cancellationToken
        ) => LaterAsync(files.ListFilesAsync(prefix, cancellationToken));

        public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        private async Task<T> LaterAsync<T>(Task<T> answer)
        {
            await (delay > TimeSpan.Zero ? Pause.ForAsync(delay) : Task.CompletedTask);
            return await answer;
        }
    }
}
