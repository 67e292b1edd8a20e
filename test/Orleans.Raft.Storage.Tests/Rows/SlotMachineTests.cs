using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Tests.Provider;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Rows;

public sealed class SlotMachineTests
{
    private const byte Put = 1;
    private const byte Delete = 2;
    private const byte Scan = 3;
    private const byte Stray = 4;

    private readonly LocalGroup _group = new(
        new SlotMachine(LocalGroup.Single with { SlotRule = SlotRule.Grain }, new Machine())
    );

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(1000)]
    public void A_scan_sees_all_earlier_commands_however_they_were_batched(int batchSize)
    {
        var (random, model) = (new Random(20261227), new SortedSet<byte>());
        for (var index = 1; index <= 2000; index++)
        {
            var (kind, name) = ((byte)random.Next(Put, Scan + 1), (byte)random.Next(30));
            var answer = Apply(index, kind, name);
            _ = kind == Put ? model.Add(name) : kind == Delete && model.Remove(name);
            Assert.Equal(kind == Scan ? model.Where(other => other >= name).Take(5) : [], answer.Value.ToArray());
            if (index % batchSize == 0)
            {
                _group.Commit(index);
            }
        }
    }

    [Fact]
    public void A_command_cannot_use_a_row_of_another_slot() =>
        Assert.Throws<InvalidOperationException>(() => Apply(1, Stray, 0));

    private RowAnswer Apply(int index, byte kind, byte name)
    {
        var command = new RowCommand(kind, RowKey.Create(1, 5, [name]), default);
        Assert.True(
            RowAnswer.TryDecode(_group.Apply(new CommandPosition(1, index, 0), command.Encode()), out var answer)
        );
        return answer;
    }

    private sealed class Machine : IRowMachine
    {
        public RowAnswer Apply(in SlotRows rows, in RowCommand command)
        {
            switch (command.Kind)
            {
                case Put:
                    rows.Put(command.Key.Span, [command.Key.Span[^1]]);
                    break;
                case Delete:
                    rows.Delete(command.Key.Span);
                    break;
                case Scan:
                    var found = rows.Scan(new KeyRange(command.Key, RowKey.AfterHash(5)), maxRows: 5, maxBytes: 100);
                    return RowAnswer.Of(RowResult.Done, [.. found.Select(static row => row.Value[0])]);
                default:
                    rows.Put(RowKey.Create(1, uint.MaxValue, [0]), [0]);
                    break;
            }

            return RowAnswer.Of(RowResult.Done);
        }
    }
}
