using System.Diagnostics;
using System.Globalization;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Provider;

namespace Orleans.Raft.Benchmarks.Journals;

/// <summary>What the number of journals of durable jobs costs when their silo stops.</summary>
internal sealed class JobsBenchmark : IBenchmark
{
    private const int Jobs = 365 * 24;
    private const int Callers = 32;

    public string Name => "jobs";

    public string Description =>
        "Stopping a silo that has a durable job in each hour of the next year [--workers 20, which pass one by one]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (arguments.Number("--workers", 0) is > 0 and var workers)
        {
            return await PassWorkersAsync(arguments.DataDirectory, (int)workers);
        }

        // The first run warms the process up.
        await MeasureAsync(Path.Combine(arguments.DataDirectory, "warm"), Jobs, TimeSpan.FromDays(1));
        var text = new StringBuilder();
        foreach (var (hours, span) in new[] { (24, 24), (Jobs, 30 * 24), (Jobs, 24), (Jobs, 1) })
        {
            var data = Path.Combine(arguments.DataDirectory, $"{hours}-{span}");
            var row = await MeasureAsync(data, hours, TimeSpan.FromHours(span));
            var (due, duration) = (
                hours == Jobs ? "A year" : "A day",
                span switch
                {
                    1 => "1 hour",
                    24 => "1 day",
                    _ => "30 days",
                }
            );
            text.AppendLine(CultureInfo.InvariantCulture, $"| {due} | {duration} | {row} |");
        }

        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            ## Durable jobs far ahead

            One of three silos schedules {Jobs:N0} durable jobs and stops. {Callers} callers on another silo
            then cancel them all, which includes adopting their journals. Each row is one run.

            | Due times span | `ShardDuration` | Journals | Stop (s) | All cancelled (s) | Cancellations refused |
            | --- | --- | ---: | ---: | ---: | ---: |
            {text}
            {Report.Machine()}
            """
        );
    }

    // Each worker schedules a job for each day of a year, and stops.
    private static async Task<string> PassWorkersAsync(string data, int workers)
    {
        await using var cluster = await BenchmarkCluster.StartAsync(
            (name, silo) =>
                silo.AddRaft(raft =>
                        (raft.DataDirectory, raft.InitialSilos, raft.HoldsReplicas) = (
                            Path.Combine(data, name),
                            ["b1"],
                            name == "b1"
                        )
                    )
                    .UseRaftDurableJobs(),
            count: 1
        );
        var (holder, jobs) = (cluster.Hosts[0].Services, new List<DurableJob>());
        var text = new StringBuilder(
            "| Workers | Journals | Listing (ms) | Heap (MB) | Worker's stop (s) |\n| ---: | ---: | ---: | ---: | ---: |\n"
        );
        for (var passed = 1; passed <= workers; passed++)
        {
            var stop = await PassAsync($"w{passed}");
            var (heap, listing) = (GC.GetTotalMemory(forceFullCollection: true), Stopwatch.StartNew());
            var status = await holder
                .GetRequiredService<IDurableJobsStorageInspector>()
                .InspectAsync("Default", default);
            var row = FormattableString.Invariant(
                $"| {passed} | {status.ShardCount:N0} | {listing.ElapsedMilliseconds} | {heap / 1e6:0} | {stop:0.0} |"
            );
            Console.Error.WriteLine(row);
            text.AppendLine(row);
        }

        var (manager, refused) = (holder.GetRequiredService<ILocalDurableJobManager>(), 0);
        foreach (var day in jobs.GroupBy(static job => job.DueTime))
        {
            refused += (await Task.WhenAll(day.Select(job => manager.CancelAsync(job, default)))).Count(static done =>
                !done
            );
        }

        var watch = Stopwatch.StartNew();
        await cluster.Hosts[0].StopAsync();
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{text}\n{refused} of {jobs.Count:N0} cancellations were refused. "
                + $"The holder stopped in {watch.Elapsed.TotalSeconds:0.0} s. {Report.Machine()}"
        );

        async Task<double> PassAsync(string name)
        {
            using var worker = cluster.BuildAnother(name);
            await worker.StartAsync();
            var own = worker.Services.GetRequiredService<ILocalDurableJobManager>();
            var requests = Enumerable.Range(2, 365).Select(day => RequestOf(name, DateTime.UtcNow.Date.AddDays(day)));
            jobs.AddRange(await Task.WhenAll(requests.Select(request => own.ScheduleJobAsync(request, default))));
            var stopping = Stopwatch.StartNew();
            await worker.StopAsync();
            return stopping.Elapsed.TotalSeconds;
        }
    }

    private static ScheduleJobRequest RequestOf(string key, DateTimeOffset due) =>
        new()
        {
            Target = GrainId.Create("appointment", key),
            JobName = "remind",
            DueTime = due,
        };

    private static async Task<string> MeasureAsync(string data, int hours, TimeSpan span)
    {
        await using var cluster = await BenchmarkCluster.StartAsync(data, 1, inMemory: false, silo =>
            silo.UseRaftDurableJobs(options => options.ShardDuration = span)
        );
        var managers = cluster
            .Hosts.Select(static host => host.Services.GetRequiredService<ILocalDurableJobManager>())
            .ToArray();
        var (first, jobs, refused) = (new DateTimeOffset(DateTime.UtcNow.Date.AddDays(2)), new DurableJob[Jobs], 0);
        var callers = new ParallelOptions { MaxDegreeOfParallelism = Callers };
        await Parallel.ForAsync(0, Jobs, callers, async (job, token) =>
            jobs[job] = await managers[^1].ScheduleJobAsync(RequestOf($"{job}", first.AddHours(job % hours)), token)
        );

        var watch = Stopwatch.StartNew();
        await cluster.Hosts[^1].StopAsync();
        var stop = watch.Elapsed;
        await Parallel.ForEachAsync(jobs, callers, async (job, token) =>
        {
            if (!await managers[0].CancelAsync(job, token))
            {
                Interlocked.Increment(ref refused);
            }
        });
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{jobs.DistinctBy(static job => job.ShardId).Count():N0} | {stop.TotalSeconds:0.0} | {(watch.Elapsed - stop).TotalSeconds:0.0} | {refused:N0}"
        );
    }
}
