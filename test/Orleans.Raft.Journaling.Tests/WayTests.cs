using System.Collections.Concurrent;
using System.Diagnostics;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>
/// Every way to a state beside its grain must give the grain's answer: for each kind of state and of key, when the
/// cluster is quiet, right after all its silos were killed under load, and during a split. The ways are the rows of
/// <see cref="Ways"/>, and the kinds are in <see cref="CellClass"/>.
/// </summary>
[Trait("Verdict", "Safety")]
public sealed class WayTests(ITestOutputHelper output)
{
    private static readonly string[] Moments = Effort.IsBrief ? ["killed", "split"] : ["quiet", "killed", "split"];

    // With the kinds of keys in turn.
    private static readonly CellClass[] EachKind =
    [
        .. CellClass.Kinds.Select(static (kind, at) => new CellClass(kind, CellClass.Keys[at % CellClass.Keys.Length])),
    ];

    [Fact]
    [Trait("Suite", "Slow")]
    public Task Each_way_gives_the_answer_of_the_grain_for_each_kind_of_state() =>
        RunAsync(EachKind, costly: [], replacesCluster: false);

    [Fact]
    [Trait("Suite", "Nightly")]
    public Task Each_way_gives_the_answer_of_the_grain_for_each_kind_of_state_with_each_kind_of_key() =>
        RunAsync(CellClass.All, costly: EachKind, replacesCluster: true);

    // A move ends its provider, so it can't be a row. The states leave one cluster, and enter an empty one.
    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_move_out_and_in_keeps_the_answer_of_the_grain_for_each_kind_of_state_with_each_kind_of_key()
    {
        await using var rig = NewRig(CellClass.All);
        rig.Settings[WaySilo.MoveSetting] = "out";
        await StartAsync(rig);
        using var ways = new Ways(rig);
        var move = new Way("move", (_, grain) => ways.AskGrainAsync(grain));
        List<Cell> quiet = [.. CellClass.All.Select(type => new Cell(move, type, number: 1000))];
        List<Cell> killed = [.. CellClass.All.Select(type => new Cell(move, type, number: 1100))];
        await Task.WhenAll(quiet.Concat(killed).Select(ways.AddAsync));

        await KillUnderLoadAsync(rig, killed);
        await Task.WhenAll(ways.MoveAsync(), SplitAsync(ways));
        await RestartAsync("in", wipes: true);
        await Task.WhenAll(ways.MoveAsync(), SplitAsync(ways));
        await RestartAsync("none", wipes: false);

        await Assert.AllAsync([.. quiet, .. killed], async (Cell cell) =>
        {
            // One call may have been under way at the kill.
            var (own, _) = await ways.AnswersOfAsync(cell);
            Assert.InRange(own, cell.Acknowledged, cell.Acknowledged + (quiet.Contains(cell) ? 0 : 1));
            Assert.Equal(cell.Class.IsTransactional ? own : 0, await ways.AskGrainAsync(cell.Twin));
        });

        async Task RestartAsync(string direction, bool wipes)
        {
            await rig.DisconnectAsync();
            await rig.KillAsync(1, 2, 3);
            rig.Wipe(wipes ? [1, 2, 3] : []);
            rig.Settings[WaySilo.MoveSetting] = direction;
            await StartAsync(rig);
        }
    }

    private static SiloRig NewRig(CellClass[] classes)
    {
        var rig = new SiloRig { Program = typeof(Program).Assembly.Location };
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        rig.Settings[WaySilo.Setting] = Directory.CreateDirectory(rig.PathOf("ways")).FullName;
        rig.Settings["Orleans:Journaling:Default:ProviderType"] = "Raft";
        rig.Settings["Orleans:Journaling:Default:Groups"] = "2";
        rig.Settings[WaySilo.ClassesSetting] = string.Join(' ', classes.Select(static type => type.GrainType));
        rig.Settings["Orleans:Raft:Backup:Directory"] = rig.PathOf("backups");
        return rig;
    }

    private async Task RunAsync(CellClass[] classes, CellClass[] costly, bool replacesCluster)
    {
        await using var rig = NewRig(classes);
        await StartAsync(rig);
        using var ways = new Ways(rig);
        var wrong = new ConcurrentQueue<string>();
        foreach (var (number, moment) in Moments.Index())
        {
            List<Cell> cells =
            [
                .. from way in ways.All.Index()
                where replacesCluster || !way.Item.ReplacesCluster
                from type in classes
                where way.Item.Suits(type) && (!way.Item.IsCostly || costly.Contains(type))
                select new Cell(way.Item, type, number: 1000 + (100 * number) + way.Index),
            ];
            await Task.WhenAll(cells.Select(ways.AddAsync));

            // The feed's consumer then continues from before the load.
            await Ways.InsistAsync(ways.PullAsync);
            await (moment is "killed" ? KillUnderLoadAsync(rig, cells) : Task.CompletedTask);
            var splitting = moment is "split" ? SplitAsync(ways) : Task.CompletedTask;
            foreach (var together in cells.GroupBy(static cell => cell.Way.Round).OrderBy(static one => one.Key))
            {
                // No grain is asked before all ways have answered, since that would settle its transactions.
                ways.Begin([.. together], splitting);
                var answers = await Task.WhenAll(together.Select(AnswerAsync));
                await Task.WhenAll(together.Zip(answers, (cell, answer) => CheckAsync(moment, cell, answer)));
            }

            await splitting;
        }

        Assert.True(wrong.IsEmpty, string.Join('\n', wrong.Order()));

        async Task<(long Own, long? Twin)> AnswerAsync(Cell cell)
        {
            var began = Stopwatch.GetTimestamp();
            var answer = await ways.AnswersOfAsync(cell);
            output.WriteLine($"{DateTime.UtcNow:T} {cell.Way.Name}, {cell.Grain}: {Stopwatch.GetElapsedTime(began)}");
            return answer;
        }

        async Task CheckAsync(string moment, Cell cell, (long Own, long? Twin) answer)
        {
            var name = $"{moment}, {cell.Way.Name}, {cell.Class.Kind}, {cell.Class.Key}";
            var own = await ways.AskGrainAsync(cell.Grain);
            if (own != answer.Own || (cell.Way.OnlyReads && own < cell.Acknowledged))
            {
                wrong.Enqueue($"{name}: {answer.Own}, the grain has {own}, and {cell.Acknowledged} were acknowledged");
            }

            if (!cell.Class.IsTransactional)
            {
                return;
            }

            // The twin took part in each transaction of the cell's grain, and only a restore of all may change it.
            var twin = await ways.AskGrainAsync(cell.Twin);
            if (twin != (answer.Twin ?? twin) || (cell.Way.Round == 0 && twin < cell.Acknowledged))
            {
                wrong.Enqueue(
                    $"{name}, twin: {answer.Twin}, the grain has {twin}, of {cell.Acknowledged} acknowledged"
                );
            }
        }
    }

    private static Task StartAsync(SiloRig rig)
    {
        rig.Launch(1, 2, 3);
        return Ways.ConnectAsync(rig);
    }

    private static async Task SplitAsync(Ways ways)
    {
        for (var group = 0; group < WaySilo.Groups; group++)
        {
            await ways.Silo.SplitAsync(group);
        }
    }

    // Each transactional grain is always in a transaction, and the others take turns.
    private static async Task KillUnderLoadAsync(SiloRig rig, List<Cell> cells)
    {
        using var killed = new CancellationTokenSource();
        var load = Task.WhenAll(
            cells.GroupBy(static cell => cell.Class.IsTransactional ? (object)cell : cell.Class.Kind).Select(WorkAsync)
        );
        await Until.TrueAsync(() => load.IsCompleted || cells.TrueForAll(static cell => cell.Acknowledged >= 2));
        await rig.KillAsync(1, 2, 3);
        await killed.CancelAsync();
        await load;

        // A call that the client still holds must not reach the new silos.
        await rig.DisconnectAsync();
        await StartAsync(rig);

        async Task WorkAsync(IEnumerable<Cell> own)
        {
            while (!killed.IsCancellationRequested)
            {
                foreach (var cell in own)
                {
                    var adding = rig.Client.GetGrain<ICellGrain>(cell.Grain).AddAsync(cell.Twin);
                    if (await Record.ExceptionAsync(() => adding.WaitAsync(killed.Token)) is null)
                    {
                        cell.Acknowledged++;
                    }
                }
            }
        }
    }
}

/// <summary>One way on one grain, which no other way changes.</summary>
internal sealed class Cell(Way way, CellClass type, int number)
{
    public Way Way => way;

    public CellClass Class => type;

    public GrainId Grain { get; } = IdOf(type, number);

    /// <summary>The other grain in the transactions of a transactional one.</summary>
    public GrainId Twin { get; } = IdOf(type, number + 50);

    /// <summary>How often both are known to have added 1.</summary>
    public int Acknowledged { get; set; }

    private static GrainId IdOf(CellClass type, int number) =>
        GrainId.Create(
            type.GrainType,
            type.Key switch
            {
                "Text" => IdSpan.Create($"cell/{number}"),
                "Integer" => GrainIdKeyExtensions.CreateIntegerKey(number),
                "Guid" => GrainIdKeyExtensions.CreateGuidKey(new Guid(number, 1, 2, new byte[8])),
                _ => GrainIdKeyExtensions.CreateIntegerKey(number, "eu"),
            }
        );
}
