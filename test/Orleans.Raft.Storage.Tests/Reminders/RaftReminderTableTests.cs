using CsCheck;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Reminders;

/// <summary>The table by the contract of Orleans' own, over groups without Raft.</summary>
public sealed class RaftReminderTableTests
{
    private static readonly DateTime Start = new(2026, 12, 23, 4, 5, 6, DateTimeKind.Utc);
    private static readonly GrainId Grain = GrainId.Create("cart", "42");
    private readonly FakeRaftGroups _groups = new();
    private readonly IReminderTable _table;

    public RaftReminderTableTests() => _table = Create(_groups);

    [Fact]
    public Task A_start_that_was_cancelled_says_so() =>
        Assert.ThrowsAnyAsync<OperationCanceledException>(() => _table.StartAsync(new CancellationToken(true)));

    [Fact]
    public async Task Of_five_upserts_at_once_on_one_row_one_survives_and_five_ETags_differ()
    {
        var tags = await Task.WhenAll(
            Enumerable.Range(1, 5).Select(minutes => _table.UpsertRow(Entry(Grain, "r", TimeSpan.FromMinutes(minutes))))
        );
        Assert.Equal(5, tags.Distinct().Count());
        var survivor = Assert.Single((await _table.ReadRows(0, 0)).Reminders);
        Assert.Equal(survivor.Period, TimeSpan.FromMinutes(1 + Array.IndexOf(tags, survivor.ETag)));
    }

    [Fact]
    public async Task A_removal_takes_the_present_ETag_and_is_false_with_any_other_or_another_name()
    {
        var first = (await _table.UpsertRow(Entry(Grain, "r")))!;
        var present = (await _table.UpsertRow(Entry(Grain, "r")))!;
        string[] others = [first, "", "7", "\"0x8DC\"", Guid.NewGuid().ToString(), present.ToUpperInvariant(), null!];
        foreach (var other in others)
        {
            Assert.False(await _table.RemoveRow(Grain, "r", other));
        }

        Assert.False(await _table.RemoveRow(Grain, "s", present));
        Assert.False(await _table.RemoveRow(GrainId.Create("cart", "43"), "r", present));
        Assert.Equal(present, (await _table.ReadRow(Grain, "r"))!.ETag);
        Assert.True(await _table.RemoveRow(Grain, "r", present));
        Assert.False(await _table.RemoveRow(Grain, "r", present));
        Assert.Null(await _table.ReadRow(Grain, "r"));
    }

    [Fact]
    public void Start_and_period_come_back_as_they_were_written_to_the_tick() =>
        Gen.Select(Gen.Long[0, DateTime.MaxValue.Ticks], Gen.Enum<DateTimeKind>(), Gen.Long, (ticks, kind, period) =>
                (Start: new DateTime(ticks, kind), Period: new TimeSpan(period))
            )
            .Sample(
                written =>
                {
                    var entry = Entry(Grain, "r", written.Period);
                    entry.StartAt = written.Start;
                    Assert.NotNull(_table.UpsertRow(entry).Result);
                    var read = _table.ReadRow(Grain, "r").Result!;
                    Assert.Equal(written, (read.StartAt, read.Period));
                    Assert.Equal(written.Start.Kind, read.StartAt.Kind);
                },
                threads: 1
            );

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(16)]
    public async Task Ranges_of_hashes_are_half_open_and_wrap_and_are_everything_where_their_ends_are_equal(int groups)
    {
        _groups.Count = groups;
        var grains = Enumerable.Range(0, 60).Select(number => GrainId.Create("cart", $"{number}")).ToArray();
        await Task.WhenAll(grains.Select(grain => _table.UpsertRow(Entry(grain, "r"))));
        var hashes = grains.Select(grain => grain.GetUniformHashCode()).Order().ToArray();
        uint[] ends = [0, 1, uint.MaxValue - 1, uint.MaxValue, int.MaxValue, 1u << 31, .. hashes[..4], .. hashes[^4..]];
        foreach (var begin in ends)
        {
            foreach (var end in ends)
            {
                var read = (await _table.ReadRows(begin, end)).Reminders.Select(row =>
                    row.GrainId.GetUniformHashCode()
                );
                Assert.Equal(
                    hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end),
                    read.Order()
                );
            }
        }
    }

    [Fact]
    public async Task A_grain_has_its_own_reminders_in_the_order_of_their_names_and_no_others()
    {
        string[] names = ["2", "4", "42", "422", "\u00ff", "42\0"];
        foreach (var name in names)
        {
            await _table.UpsertRow(Entry(GrainId.Create("cart", name), "b"));
            await _table.UpsertRow(Entry(GrainId.Create("cart", name), "a/\\#?\u00e4"));
        }

        foreach (var name in names)
        {
            var grain = GrainId.Create("cart", name);
            var rows = (await _table.ReadRows(grain)).Reminders;
            Assert.Equal([(grain, "a/\\#?\u00e4"), (grain, "b")], rows.Select(row => (row.GrainId, row.ReminderName)));
        }

        Assert.Empty((await _table.ReadRows(GrainId.Create("car", "42"))).Reminders);
        await _table.TestOnlyClearTable();
        Assert.Empty((await _table.ReadRows(0, 0)).Reminders);
    }

    [Fact]
    public async Task A_name_that_is_empty_or_no_text_or_too_long_is_refused_before_anything_is_sent()
    {
        // Not even the number of groups is asked for.
        _groups.CountFails = true;
        string?[] names = [null, "", "half \ud83d", new string('n', 65_536), new string('\u00e4', 32_768)];
        foreach (var name in names)
        {
            await Assert.ThrowsAsync<ArgumentException>(() => _table.UpsertRow(Entry(Grain, name!)));
            await Assert.ThrowsAsync<ArgumentException>(() => _table.ReadRow(Grain, name!));
            await Assert.ThrowsAsync<ArgumentException>(() => _table.RemoveRow(Grain, name!, "7"));
        }

        await Assert.ThrowsAsync<ArgumentException>(() => _table.UpsertRow(Entry(default, "r")));
        await Assert.ThrowsAsync<ArgumentException>(() => _table.ReadRows(default(GrainId)));
        await Assert.ThrowsAsync<ArgumentNullException>(() => _table.UpsertRow(null!));
        _groups.CountFails = false;
        var longest = new string('n', 65_535);
        await _table.UpsertRow(Entry(Grain, longest));
        Assert.Equal(longest, (await _table.ReadRow(Grain, longest))!.ReminderName);
    }

    [Fact]
    public async Task A_change_whose_outcome_is_unknown_is_told_as_unknown_and_one_that_was_refused_as_not_done()
    {
        var tag = await _table.UpsertRow(Entry(Grain, "r"));
        FakeRaftGroups.Fate[] unknown =
        [
            FakeRaftGroups.Fate.IsAppliedButUnanswered,
            FakeRaftGroups.Fate.IsAppliedAndGarbled,
            FakeRaftGroups.Fate.IsLostForNow,
        ];
        foreach (var fate in unknown)
        {
            _groups.NextProposal = fate;
            await Assert.ThrowsAsync<OutcomeUnknownException>(() => _table.UpsertRow(Entry(Grain, "s")));
            _groups.NextProposal = fate;
            await Assert.ThrowsAsync<OutcomeUnknownException>(() => _table.RemoveRow(Grain, "r", tag!));
        }

        _groups.NextProposal = FakeRaftGroups.Fate.IsRefused;
        await Assert.ThrowsAsync<RaftException>(() => _table.UpsertRow(Entry(Grain, "t")));
        Assert.Null(await _table.ReadRow(Grain, "t"));
    }

    [Fact]
    public async Task A_range_waits_for_its_groups_as_long_as_the_options_say_and_then_fails()
    {
        await _table.UpsertRow(Entry(Grain, "r"));
        var late = new LateGroups(_groups) { Failures = 2 };
        Assert.Single((await Create(late).ReadRows(0, 0)).Reminders);
        Assert.Equal(0, late.Failures);

        late.Failures = int.MaxValue;
        var table = Create(late, options => options.RefreshTimeout = TimeSpan.Zero);
        await Assert.ThrowsAsync<RaftUnavailableException>(() => table.ReadRows(0, 0));
        Assert.Equal(int.MaxValue - 1, late.Failures);
    }

    [Fact]
    public async Task A_start_waits_for_nothing()
    {
        _groups.CountFails = true;
        await _table.StartAsync(CancellationToken.None);
        await _table.StopAsync(CancellationToken.None);
    }

    private static ReminderEntry Entry(GrainId grain, string name, TimeSpan? period = null) =>
        new()
        {
            GrainId = grain,
            ReminderName = name,
            StartAt = Start,
            Period = period ?? TimeSpan.FromMinutes(1),
        };

    private static IReminderTable Create(IRaftGroupFactory groups, Action<RaftReminderOptions>? configure = null)
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.UseRaftReminderService(configure);
        services.AddSingleton(groups);
        return services.BuildServiceProvider().GetRequiredService<IReminderTable>();
    }

    private sealed class LateGroups(IFamilyCatalog groups) : IFamilyCatalog
    {
        public int Failures { get; set; }

        public int FeatureLevel => groups.FeatureLevel;

        public IRaftGroup GetGroup(string name, int index) => groups.GetGroup(name, index);

        public ValueTask<int> CountGroupsAsync(string name, CancellationToken cancellationToken) =>
            groups.CountGroupsAsync(name, cancellationToken);

        public ValueTask<Wire.CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken)
        {
            if (Failures == 0)
            {
                return groups.FindFamilyAsync(name, cancellationToken);
            }

            Failures--;
            throw new RaftUnavailableException($"{name} is not created yet.");
        }
    }
}
