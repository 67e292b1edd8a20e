using Orleans.Raft.Core;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Reminders;

/// <summary>Reminders that are sent to a group that does not own their slot.</summary>
public sealed class MovedReminderTests
{
    private static readonly GrainId Grain = GrainId.Create("cart", "42");

    // Logs are applied again: what was done must be done.
    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void A_group_refuses_slots_of_others_only_where_the_family_places_reminders_by_slots(int rule, bool isDone)
    {
        var slot = Grain.GetUniformHashCode() >> RowKey.SlotShift;
        var other = LocalGroup.BirthOf(slot < 2048 ? 1 : 0, 2) with { SlotRule = (SlotRule)rule };
        var machine = new LocalGroup(new SlotMachine(other, new ReminderMachine()));
        var row = new ReminderRow(Guid.NewGuid(), DateTime.UnixEpoch, TimeSpan.FromHours(1));
        var command = new RowCommand(ReminderMachine.Upsert, ReminderKey.Create(Grain, "r"), row.Encode());
        var position = new CommandPosition(1, 1, 0);
        Assert.True(RowAnswer.TryDecode(machine.ApplyAlone(position, command.Encode()), out var answer));
        Assert.Equal(isDone ? RowResult.Done : RowResult.NotOwned, answer.Result);

        // An export takes what is there.
        var export = new RowQuery(KeyRange.Of(0, 0), RowRangeReader.PageBytes, IsExport: true);
        Assert.True(RowAnswer.TryDecode(machine.Query(export.Encode()), out var rows));
        Assert.Equal(isDone ? 1 : 0, rows.Rows.Count);
    }
}
