using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>
/// One group becomes four under writers, readers, listings and exports, with three drivers for each split that fail,
/// pause and overlap. Each key has one writer, which counts up. The even keys always exist, and the odd ones are also
/// deleted. <c>ORLEANS_RAFT_SPLIT_SEEDS</c> runs more seeds.
/// </summary>
public sealed class SplitSeedTests
{
    private const int Keys = 40;
    private const int Writers = 4;

    private readonly int[] _acknowledged = new int[Keys];
    private readonly HashSet<(int Key, string ETag)> _etags = [];
    private bool _isOver;

    public static TheoryData<int> Seeds =>
        [
            .. Enumerable.Range(
                1,
                int.Parse(
                    Environment.GetEnvironmentVariable("ORLEANS_RAFT_SPLIT_SEEDS") ?? $"{Effort.Of(20)}",
                    CultureInfo.InvariantCulture
                )
            ),
        ];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void States_stay_current_and_are_listed_once_while_groups_split(int seed)
    {
        var model = new SplitModel(SplitModel.States, 1, seed, seed % 4 == 0 ? SlotRule.State : SlotRule.Grain);
        using var writing = model.NewSilo(options => options.DeleteStateOnClear = true);
        using var reading = model.NewSilo();
        using var local = model.NewSilo(options => options.ReadMode = RaftReadOptions.Local);
        var storage = writing.GetRequiredKeyedService<IGrainStorage>(SplitModel.States);
        var catalog = reading.GetRequiredKeyedService<IRaftStorageCatalog>(SplitModel.States);
        var router = new GroupRouter(
            SplitModel.Service,
            SplitModel.States,
            local.GetRequiredService<IRaftGroupFactory>()
        );
        var states = Enumerable.Range(0, Keys).Select(_ => new GrainState<Cart>()).ToArray();
        Run(
            model,
            key => WriteAsync(model, storage, key, states[key]),
            () => ReadAsync(model, reading, isCurrent: true),
            () => ReadAsync(model, local, isCurrent: false),
            () => CheckAsync(() => catalog.ExportAsync(null, default).Select(ValueOf)),
            () => CheckAsync(() => catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).Select(ValueOf)),
            () => CheckAsync(() => ListAsync(router, RaftReadOptions.Linearizable), isCurrent: false),
            () => CheckAsync(() => ListAsync(router, RaftReadOptions.Local), isCurrent: false)
        );

        var stored = Enumerable.Range(0, 4).SelectMany(index => model[index].Rows).Select(static row => row.Key);
        Assert.Equal(
            Enumerable.Range(0, Keys).Where(key => states[key].RecordExists),
            stored.Where(static key => key[0] != 0).Select(static key => KeyOf(key.AsMemory(1))).OfType<int>().Order()
        );
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Reminders_stay_current_and_are_read_once_while_groups_split(int seed)
    {
        var model = new SplitModel(RaftReminderTable.Family, 1, seed);
        using var writing = model.NewSilo();
        using var reading = model.NewSilo();
        var (writer, reader) = (
            writing.GetRequiredService<IReminderTable>(),
            reading.GetRequiredService<IReminderTable>()
        );
        var catalog = reading.GetRequiredService<IRaftReminderCatalog>();
        Run(
            model,
            key => UpsertAsync(model, writer, key),
            async () =>
            {
                var key = 2 * model.Order.Random.Next(Keys / 2);
                var least = _acknowledged[key];
                Assert.InRange(ValueOf((await reader.ReadRow(GrainOf(key), "r"))!).Value, least, int.MaxValue);
            },
            () => CheckAsync(ReadRingAsync),
            () => CheckAsync(() => catalog.ExportAsync(null, default).Select(ValueOf))
        );

        async IAsyncEnumerable<(int, int)> ReadRingAsync()
        {
            var begin = (uint)model.Order.Random.Next();
            foreach (var entry in (await reader.ReadRows(begin, begin)).Reminders)
            {
                yield return ValueOf(entry);
            }
        }
    }

    private static GrainId GrainOf(int key) => GrainId.Create("cart", $"{key}");

    private static int Number(string? text) => int.Parse(text!, CultureInfo.InvariantCulture);

    private static (int Key, int Value) ValueOf(RaftStateRecord record) =>
        (Number(record.GrainId.Key.ToString()), Number(record.GetState<Cart>()!.Text));

    private static (int Key, int Value) ValueOf(ReminderEntry entry) =>
        (Number(entry.GrainId.Key.ToString()), (int)entry.Period.TotalHours);

    // Null for a change record of the provider. A change record of a split is no key at all.
    private static int? KeyOf(ReadOnlyMemory<byte> key)
    {
        Assert.True(Records.RecordKey.TryParse(key.Span, out var grain, out _));
        return FamilyMetadata.IsMetadata(grain) ? null : Number(grain.Key.ToString());
    }

    // In pages of a few states, so that groups split between two of them.
    private static async IAsyncEnumerable<(int, int)> ListAsync(GroupRouter router, RaftReadOptions options)
    {
        var (listing, last) = (
            GrainPage.ListingOf(await router.OwnersAsync(default), 60, options),
            Array.Empty<byte>()
        );
        await foreach (var (_, item) in listing.ReadAsync(SlotMap.All, default, default))
        {
            Assert.True(item.Key.Span.SequenceCompareTo(last) > 0);
            last = item.Key.ToArray();
            if (KeyOf(item.Key) is { } key)
            {
                yield return (key, 0);
            }
        }
    }

    private void Run(SplitModel model, Func<int, Task> write, params Func<Task>[] checks) =>
        model.Order.Run(async () =>
        {
            for (var key = 0; key < Keys; key++)
            {
                await write(key);
            }

            model[0].CatchUp();
            model.LosesOneIn = 12;
            var writers = Enumerable
                .Range(0, Writers)
                .Select(first => RepeatAsync(() => write(first + (Writers * model.Order.Random.Next(Keys / Writers)))));
            Task[] work = [SplitAsync(model), .. writers, .. checks.Select(RepeatAsync)];
            await await Task.WhenAny(work);
            await Task.WhenAll(work);
            await Task.WhenAll(checks.Select(static check => check()));
            Assert.All(Enumerable.Range(0, 4), index =>
                Assert.Equal(
                    (1024, SplitStage.Resting),
                    (model[index].Status.Count, model[index].Status.Progress.Stage)
                )
            );
        });

    private async Task SplitAsync(SplitModel model)
    {
        await model.DriveAsync(model.Plan(0), drivers: 3);
        await Task.WhenAll(model.DriveAsync(model.Plan(0), drivers: 3), model.DriveAsync(model.Plan(1), drivers: 3));

        // The drivers that are left, and their late commands, must do no harm.
        await model.Order.YieldAsync(200);
        _isOver = true;
    }

    private async Task RepeatAsync(Func<Task> step)
    {
        while (!_isOver)
        {
            await step();
        }
    }

    // A conflict would mean a lost write or an ETag that is no longer valid.
    private async Task WriteAsync(SplitModel model, IGrainStorage storage, int key, GrainState<Cart> state)
    {
        var isClear = key % 2 == 1 && state.RecordExists && model.Order.Random.Next(2) == 0;
        state.State = new Cart($"{_acknowledged[key] + 1}");
        await UntilKnownAsync(() =>
            isClear
                ? storage.ClearStateAsync("s", GrainOf(key), state)
                : storage.WriteStateAsync("s", GrainOf(key), state)
        );
        _acknowledged[key]++;
        Assert.True(isClear || _etags.Add((key, state.ETag!)), $"{key} had the ETag {state.ETag} before");
    }

    private async Task UpsertAsync(SplitModel model, IReminderTable table, int key)
    {
        var found = await table.ReadRow(GrainOf(key), "r");
        Assert.Equal(_acknowledged[key], found is null ? 0 : ValueOf(found).Value);
        var isRemoval = key % 2 == 1 && found is not null && model.Order.Random.Next(2) == 0;
        var entry = new ReminderEntry
        {
            GrainId = GrainOf(key),
            ReminderName = "r",
            StartAt = DateTime.UnixEpoch,
            Period = TimeSpan.FromHours(_acknowledged[key] + 1),
        };
        await UntilKnownAsync(() =>
            isRemoval ? table.RemoveRow(GrainOf(key), "r", found!.ETag!) : table.UpsertRow(entry)
        );
        _acknowledged[key] = isRemoval ? 0 : _acknowledged[key] + 1;
    }

    private static async Task UntilKnownAsync(Func<Task> change)
    {
        while (await Record.ExceptionAsync(change) is { } failure)
        {
            Assert.True(failure is OutcomeUnknownException, $"{failure}");
        }
    }

    private async Task ReadAsync(SplitModel model, IServiceProvider silo, bool isCurrent)
    {
        var (key, state) = (2 * model.Order.Random.Next(Keys / 2), new GrainState<Cart>());
        var least = isCurrent ? _acknowledged[key] : 1;
        await silo.GetRequiredKeyedService<IGrainStorage>(SplitModel.States).ReadStateAsync("s", GrainOf(key), state);
        Assert.True(state.RecordExists, $"{key} has no state");
        Assert.InRange(Number(state.State!.Text), least, _acknowledged[key] + 1);
    }

    private async Task CheckAsync(Func<IAsyncEnumerable<(int Key, int Value)>> list, bool isCurrent = true)
    {
        int[] least = [.. _acknowledged];
        var found = await list().ToListAsync();
        Assert.Distinct(found.Select(static one => one.Key));
        found.RemoveAll(static one => one.Key % 2 == 1);
        Assert.Equal(Keys / 2, found.Count);
        Assert.DoesNotContain(found, one => isCurrent && one.Value < least[one.Key]);
    }
}
