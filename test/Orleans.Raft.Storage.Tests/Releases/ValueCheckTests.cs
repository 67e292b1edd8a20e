using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

public sealed class ValueCheckTests
{
    private static readonly Lazy<CompiledRelease> Compiled = new(static () => new(["[G] class S { [0] int A {;} }"]));

    [Fact]
    public void The_versions_of_a_transactional_state_may_share_objects_with_each_other_only()
    {
        var (values, writer) = CheckOf(CompiledRelease.SystemText);
        var wallet = new Wallet { Cents = 500 };
        var cart = new Cart<Wallet> { Lines = [wallet] };
        var record = new TransactionalStateRecord<Cart<Wallet>>
        {
            CommittedState = cart,
            PendingStates = [new() { State = cart }],
        };
        Assert.Null(values.FindLost(record, writer, writer.Serialize(record)));

        cart.Lines.Add(wallet);

        var lost = Assert.Single(values.FindLost(record, writer, writer.Serialize(record))!);
        Assert.Equal("$.CommittedState.Lines[1], an object that it shares with another member", lost.Value);
    }

    [Fact]
    public void A_plain_binary_write_is_not_read_back_and_its_check_allocates_nothing()
    {
        var (values, writer) = CheckOf(CompiledRelease.Binary);
        var state = new Dictionary<string, List<int>> { ["ann"] = [500] };
        var unreadable = new BinaryData("no serializer reads this");
        Assert.Null(values.FindLost(state, writer, unreadable));

        var before = GC.GetAllocatedBytesForCurrentThread();
        var lost = values.FindLost(state, writer, unreadable);
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.Null(lost);
        Assert.Equal(0, allocated);
    }

    private static (ValueCheck Values, StateSerializer Writer) CheckOf(char serializer)
    {
        var release = Compiled.Value.With(serializer);
        var writer = release.Serializers.Writer!;
        return (new(release.ContractOf(writer), []), writer);
    }
}
