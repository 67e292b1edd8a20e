using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>
/// What reminders cost three silos that do nothing else. An upsert is one write; a refresh reads on the silo's own
/// replicas.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class ReminderCostTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const int Reminders = 3000;

    // Orleans cuts each silo's share of the ring into so many ranges, and reads all of them at once.
    private const int Ranges = 90;

    private readonly TemporaryDirectory _data = new();
    private SiloSet _silos = null!;
    private IReminderTable[] _tables = null!;
    private int _questions;

    public async Task InitializeAsync()
    {
        _silos = new SiloSet(3, (orleans, silo) =>
            orleans
                .AddRaft(options =>
                    (options.DataDirectory, options.InitialSilos) = (
                        Path.Combine(_data.Path, $"s{silo}"),
                        SiloSet.Names(3)
                    )
                )
                .AddRaftEngine()
                .AddOutgoingGrainCallFilter(CountAsync)
                .UseRaftReminderService(static options => options.Groups = 3)
        );
        await _silos.StartAsync(0, 1, 2);
        _tables = [.. Enumerable.Range(0, 3).Select(silo => _silos[silo].GetRequiredService<IReminderTable>())];
        await UpsertAsync(callers: 64, Reminders);
    }

    public async Task DisposeAsync()
    {
        await _silos.DisposeAsync();
        _data.Dispose();
    }

    [Fact]
    public async Task An_upsert_takes_two_or_three_log_writes_and_the_messages_of_any_write()
    {
        var cost = await Counts.OfCallsAsync(output, 1000, call => _tables[0].UpsertRow(Entry(Math.Abs(call))));
        Assert.InRange(cost.LogWrites, 2, 3.5);
        Assert.InRange(cost.Messages, 1, 7.5);
        Assert.InRange(cost.WorkItems, 1, 70);
        Assert.InRange(cost.Kilobytes, 1, 36);
    }

    [Fact]
    public async Task Upserts_that_come_together_share_log_writes()
    {
        using var counts = new Counts();
        var before = counts.Now;
        await UpsertAsync(callers: 64, Reminders);
        var cost = (counts.Now - before) * (1.0 / Reminders);
        output.WriteLine($"an upsert among 64: {cost}");
        Assert.InRange(cost.LogWrites, 0.01, 1);
    }

    [Fact]
    public async Task A_refresh_by_all_silos_takes_no_log_write_and_less_than_two_messages_a_range()
    {
        const int Calls = 50;
        var before = _questions;
        var cost = await Counts.OfCallsAsync(output, Calls, async _ =>
        {
            var read = await Task.WhenAll(
                Enumerable.Range(0, Ranges).Select(range => _tables[range % 3].ReadRows(End(range), End(range + 1)))
            );
            Assert.Equal(Reminders, read.Sum(rows => rows.Reminders.Count));
        });

        // What idle groups write now and then is taken off, and can be more than there was.
        Assert.True(cost.LogWrites < 0.5, $"{cost}");

        // Direct reads pass no channel. Each question has an answer, and as many refreshes again have warmed up.
        var direct = 2.0 * (_questions - before) / (2 * Calls);
        Assert.InRange(Math.Max(0, cost.Messages) + direct, 1, 2 * Ranges);

        static uint End(int range) => (uint)((ulong)(range % Ranges) * uint.MaxValue / Ranges);
    }

    private Task CountAsync(IOutgoingGrainCallContext call)
    {
        if (call.MethodName == nameof(Raft.Hosting.IRaftEndpoint.AskAsync))
        {
            Interlocked.Increment(ref _questions);
        }

        return call.Invoke();
    }

    private Task UpsertAsync(int callers, int count) =>
        Parallel.ForEachAsync(
            Enumerable.Range(0, count),
            new ParallelOptions { MaxDegreeOfParallelism = callers },
            async (row, _) => await _tables[row % 3].UpsertRow(Entry(row))
        );

    private static ReminderEntry Entry(int row) =>
        new()
        {
            GrainId = GrainId.Create("cart", $"{row}"),
            ReminderName = "r",
            // The silos' own services must not call the grains meanwhile: there are none.
            StartAt = new DateTime(5000, 1, 1, 0, 0, 0, DateTimeKind.Utc),
            Period = TimeSpan.FromHours(1),
        };
}
