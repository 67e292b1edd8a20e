using System.Diagnostics;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Callers;

/// <summary>
/// What a setting does to the small edits of <see cref="CallersBenchmark"/>, in the first minute of new silos and once
/// they are warm. The silos with the defaults stay, so that each other cluster can alternate with them.
/// </summary>
internal sealed class StartBenchmark : IBenchmark
{
    private static readonly Setting Defaults = new("defaults", "The defaults", "");

    private static readonly Setting[] All =
    [
        new("optimized", "Without `TieredPGO` and `TieredCompilationQuickJit`", "TieredPGO=0,TC_QuickJit=0"),
        new("pool", "With `DOTNET_HillClimbing_Disable=1`", "HillClimbing_Disable=1"),
        new("placed", "With `UseRaftPlacement`", "", Documents.Placed),
    ];

    public string Name => "start";

    public string Description =>
        $"settings in the first minute and when warm [--only {string.Join(',', All.Select(static one => one.Name))}]";

    public int MostRoundTrips => 0;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var time = TimeSpan.FromSeconds(arguments.Seconds ?? 10);
        await using var usual = CallerSilos.Prepare(arguments, [], []);
        var (usualLoad, usualCells) = await StartAsync(usual, Defaults);
        List<string> lines = [];
        List<double> usualRates = [];
        foreach (var setting in All.Where(one => arguments.Option("--only")?.Split(',').Contains(one.Name) ?? true))
        {
            await using var rig = CallerSilos.Prepare(arguments, [setting.Store], []);
            var (load, cells) = await StartAsync(rig, setting);
            List<(double Rate, double Ratio)> rounds = [];
            for (var round = 0; round < (arguments.Rounds ?? 3); round++)
            {
                var rate = (await load.MeasureAsync(time)).PerSecond;
                usualRates.Add((await usualLoad.MeasureAsync(time)).PerSecond);
                rounds.Add((rate, rate / usualRates[^1]));
            }

            lines.Add(
                $"{cells} {Statistics.Median(rounds.Select(static one => one.Rate)):N0} "
                    + $"| {Statistics.Median(rounds.Select(static one => one.Ratio)):0.00} |"
            );
            Console.Error.WriteLine(
                $"{lines[^1]} {string.Join(' ', rounds.Select(static one => $"{one.Ratio:0.00}"))}"
            );
        }

        return "| Settings | Start (s) | Writes per second in the first 15 s | In the first minute | Warm | Ratio |\n"
            + "| --- | ---: | ---: | ---: | ---: | ---: |\n"
            + $"{usualCells} {Statistics.Median(usualRates):N0} | 1.00 |\n"
            + $"{string.Join('\n', lines)}\n\n{Report.Machine()}";
    }

    private static async Task<(Load Load, string Cells)> StartAsync(SiloRig rig, Setting setting)
    {
        CallerSilos.SetVariables(rig, setting.Runtime);
        var clock = Stopwatch.StartNew();
        await CallerSilos.StartAsync(rig);
        var load = new Load(new Documents(rig.Client, setting.Store, DocumentCall.Edit, 200), IsRead: false, 32);
        await load.Store.WriteAsync(0);
        var (start, rates) = (clock.Elapsed.TotalSeconds, new List<double>());
        while (rates.Count < 4)
        {
            rates.Add((await load.MeasureAsync(TimeSpan.FromSeconds(15))).PerSecond);
        }

        var cells = $"| {setting.Text} | {start:0} | {rates[0]:N0} | {rates.Average():N0} |";
        Console.Error.WriteLine($"{cells} {string.Join(' ', rates.Select(static rate => $"{rate:0}"))}");
        await CallersBenchmark.WarmUpAsync(load, seconds: setting.Name is "optimized" ? 10 : 40);
        return (load, cells);
    }

    private sealed record Setting(string Name, string Text, string Runtime, string Store = "raft");
}
