using System.Diagnostics;
using System.Globalization;
using RigApplication;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>
/// Imports objects of 200 bytes with one index into three silo processes, while a client calls grains that write. The
/// sizes follow each other in one cluster, so only the first meets silos that have just started.
/// </summary>
internal sealed class ImportBenchmark : IBenchmark
{
    private const int CallsPerSecond = 50;

    public string Name => "import";

    public string Description => "Imports with one index: [--states N,...] [--lines N, which also times the tool]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        await using var rig = new SiloRig(parent: arguments.DataDirectory)
        {
            Settings = { [TicketGrain.Setting] = "true" },
        };
        await rig.StartAsync(rig.Voters);
        await rig[1].ExpectAsync("weak-groups", "0");
        await rig.ConnectAsync();
        await rig.Client.GetGrain<ITicketGrain>(-1).FindOldestAsync();
        var served = new WorkBatch(rig);
        await Task.WhenAll(Enumerable.Range(0, CallsPerSecond).Select(number => served[number].WorkAsync(200)));

        List<string> lines = [];
        var stored = 0;
        foreach (var count in (arguments.Option("--states") ?? "100000,1000000").Split(',').Select(int.Parse))
        {
            await TimeAsync("`ImportAsync`", count, () => AskAsync($"import {stored} {count}", $"{count}"));
            stored += count;
            if (lines.Count == 1 && (int)arguments.Number("--lines", 0) is > 0 and var more)
            {
                var file = rig.PathOf("lines.jsonl");
                await File.WriteAllLinesAsync(file, Enumerable.Range(stored, more).Select(LineOf));
                await TimeAsync("`state import`", more, () => RunToolAsync($"state import {file}"));
                stored += more;
                await TimeAsync("`state export`", stored, () => RunToolAsync("state export"));
                await TimeAsync("`state changes`", stored, () => RunToolAsync("state changes"));
            }
        }

        await TimeAsync("`erase` of one grain", stored, () => RunToolAsync("erase ticket --program-key 7 --yes"));
        return "| Step | States | Seconds | States per second | Largest silo (MB) | "
            + "Calls: median (ms) | Longest (ms) | Failed |\n"
            + $"| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n{string.Join('\n', lines)}";

        async Task TimeAsync(string step, int states, Func<Task> run)
        {
            var seconds = 0.0;
            var resident = 0L;
            var calls = await Arrivals.AtRateAsync(
                CallsPerSecond,
                number =>
                {
                    resident =
                        number % 10 == 0
                            ? Math.Max(resident, rig.Running.Max(static silo => silo.Process.WorkingSet))
                            : resident;
                    return served[number % CallsPerSecond].WorkAsync(200);
                },
                async arrivals =>
                {
                    await run();
                    seconds = arrivals.Now.TotalSeconds;
                }
            );
            var times = calls.Ended.Select(static call => call.Duration.TotalMilliseconds).Order().ToArray();
            lines.Add(
                $"| {step} | {states:N0} | {seconds:N1} | {states / seconds:N0} | {resident / 1e6:N0} "
                    + $"| {times[times.Length / 2]:N0} | {times[^1]:N0} | {calls.Arrived - calls.Succeeded} |"
            );
            await Console.Error.WriteLineAsync(lines[^1]);
        }

        async Task AskAsync(string question, string expected)
        {
            if (await rig[1].AskAsync(question) is var answer && answer != expected)
            {
                throw new InvalidOperationException($"'{question}' was answered with '{answer}'.");
            }
        }

        async Task RunToolAsync(string line)
        {
            var start = Programs.Command(Programs.Tool, $"{line} --url {rig[1].AdminUrl} --token {SiloRig.AdminToken}");
            start.RedirectStandardOutput = true;
            using var tool = Process.Start(start)!;
            await tool.StandardOutput.BaseStream.CopyToAsync(Stream.Null);
            await tool.WaitForExitAsync();
            if (tool.ExitCode != 0)
            {
                throw new InvalidOperationException($"'{line}' has ended with the exit code {tool.ExitCode}.");
            }
        }
    }

    private static string LineOf(int number)
    {
        var bytes = new byte[190];
        Random.Shared.NextBytes(bytes);
        var value = $$"""{"Times":{{Random.Shared.Next()}},"Bytes":"{{Convert.ToBase64String(bytes)}}"}""";
        return string.Create(
            CultureInfo.InvariantCulture,
            $$"""{"type":"ticket","programKey":{{number}},"value":{{value}}}"""
        );
    }
}
