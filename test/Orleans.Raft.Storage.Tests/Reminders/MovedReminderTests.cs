using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Reminders;

/// <summary>Reminders whose slots other groups own than those that had them when the family was created.</summary>
public sealed class MovedReminderTests
{
    private static readonly GrainId Grain = GrainId.Create("cart", "42");

    [Fact]
    public async Task An_upsert_is_refused_once_and_then_goes_to_the_group_that_owns_the_slot()
    {
        var groups = Groups(index => LocalGroup.BirthOf((index + 3) % 16, 16));
        var table = Create(groups);
        await table.UpsertRow(Entry(Grain));
        var applied = groups.Applied;
        var tag = await table.UpsertRow(Entry(Grain));
        Assert.Equal(applied + 1, groups.Applied);

        // A silo that has not asked yet finds the owner for reads and removals, too.
        Assert.Equal(tag, (await Create(groups).ReadRow(Grain, "r"))!.ETag);
        Assert.Equal(tag, Assert.Single((await Create(groups).ReadRows(Grain)).Reminders).ETag);
        Assert.True(await Create(groups).RemoveRow(Grain, "r", tag!));
        Assert.Null(await table.ReadRow(Grain, "r"));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(16)]
    public async Task Ranges_are_complete_wherever_their_slots_are(int count)
    {
        var groups = Groups(index => LocalGroup.BirthOf((index + 1) % count, count));
        groups.Count = count;
        var writer = Create(groups);
        var grains = Enumerable.Range(0, 200).Select(number => GrainId.Create("cart", $"{number}")).ToArray();
        await Task.WhenAll(grains.Select(grain => writer.UpsertRow(Entry(grain))));
        var hashes = grains.Select(grain => grain.GetUniformHashCode()).Order().ToArray();
        uint[] ends = [0, 1u << 20, (1u << 20) - 1, uint.MaxValue, 1u << 31, hashes[7], hashes[^9]];
        foreach (var begin in ends)
        {
            foreach (var end in ends)
            {
                var read = (await Create(groups).ReadRows(begin, end)).Reminders;
                Assert.Equal(
                    hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end),
                    read.Select(row => row.GrainId.GetUniformHashCode()).Order()
                );
            }
        }
    }

    [Fact]
    public async Task A_slot_that_no_group_owns_is_a_definite_failure_that_names_a_group()
    {
        var table = Create(Groups(static _ => LocalGroup.BirthOf(0, 4096)));
        var error = await Assert.ThrowsAnyAsync<RaftException>(() => table.UpsertRow(Entry(Grain)));
        Assert.Contains($"{RaftReminderTable.Family}/", error.Message, StringComparison.Ordinal);
        Assert.Contains("Nothing was done", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<RaftException>(() => table.ReadRows(0, 0));
    }

    // Logs are applied again: what was done must be done.
    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void A_group_refuses_slots_of_others_only_where_the_family_places_reminders_by_slots(int rule, bool isDone)
    {
        var slot = Grain.GetUniformHashCode() >> ReminderRing.SlotShift;
        var other = LocalGroup.BirthOf(slot < 2048 ? 1 : 0, 2) with { SlotRule = (SlotRule)rule };
        var machine = new LocalGroup(new ReminderStateMachine(other));
        var row = new ReminderRow(Guid.NewGuid(), DateTime.UnixEpoch, TimeSpan.FromHours(1));
        var command = new ReminderCommand(ReminderCommandKind.Upsert, ReminderKey.Create(Grain, "r"), row.Encode());
        var position = new CommandPosition(1, 1, 0);
        Assert.True(ReminderAnswer.TryDecode(machine.ApplyAlone(position, command.Encode()), out var answer));
        Assert.Equal(isDone ? ReminderVerdict.Done : ReminderVerdict.NotOwned, answer.Verdict);

        // An export takes what is there.
        var export = new ReminderQuery(KeyRange.Of(0, 0), RangeReading.PageBytes, IsExport: true);
        Assert.True(ReminderAnswer.TryDecode(machine.Query(export.Encode()), out var rows));
        Assert.Equal(isDone ? 1 : 0, rows.Rows.Count);
    }

    private static FakeRaftGroups Groups(Func<int, GroupOrigin> origin) =>
        new()
        {
            FeatureLevel = FeatureLevels.SlotsOfGrains,
            SlotRule = SlotRule.Grain,
            Birth = origin,
        };

    private static ReminderEntry Entry(GrainId grain) =>
        new()
        {
            GrainId = grain,
            ReminderName = "r",
            StartAt = DateTime.UnixEpoch,
            Period = TimeSpan.FromMinutes(1),
        };

    private static IReminderTable Create(FakeRaftGroups groups)
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.UseRaftReminderService();
        services.AddSingleton<IRaftGroupFactory>(groups);
        return services.BuildServiceProvider().GetRequiredService<IReminderTable>();
    }
}
