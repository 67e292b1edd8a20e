using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Splits;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.EditedText;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A group whose one state has a base and a patch (docs/safety/states.md#patches).</summary>
public sealed class BaseRowTests : IAsyncLifetime
{
    private static readonly RaftGroupId Id = LocalGroup.Single.Id;
    private static readonly byte[] Key = BackedReplica.Key(1);

    private readonly InterruptedStore _store = new(new MemoryStateStore());
    private readonly GrainStateMachine _machine = StateMachineFactory.Create(LocalGroup.Single);
    private readonly EditedText _text = new(20_000);
    private readonly LocalGroup _group;
    private readonly PatchHistory? _history;
    private GrainRecord? _stored;
    private long _index;

    public BaseRowTests()
    {
        _group = new(_machine, _store);
        (var first, _history) = PatchPolicy.Pack(NextWrite(), null);
        Send(first);
        Send(NextPatch());
    }

    private byte[] Row => _group.Rows.Single(static row => RecordRow.IsRecord(row.Key)).Value;

    private int Bases => _group.Rows.Count(static row => BaseRow.IsBase(row.Key));

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _store.DisposeAsync().AsTask();

    [Fact]
    public void A_patch_is_accepted_only_on_its_own_base()
    {
        Assert.True(_machine.Accepts(NextPatch().Encode(), Row[.._machine.HeadBytesOf(RecordRow.KeyOf(Key), Row)]));
        Send(PatchPolicy.Pack(NextWrite(), null).Command);
        var kept = _text.Bytes;
        Assert.False(_machine.Accepts(NextPatch().Encode(), Row));
        Assert.Equal(GrainResult.NoBase, Send(NextPatch()));
        Assert.Equal(kept, Open(Read()));
    }

    [Theory]
    [InlineData((byte)GrainCommandKind.Write)]
    [InlineData((byte)GrainCommandKind.Clear)]
    [InlineData((byte)GrainCommandKind.Delete)]
    public void A_command_without_a_base_gets_no_hint_and_deletes_the_stored_base(byte kind)
    {
        var command = NextWrite() with { Kind = (GrainCommandKind)kind };
        Assert.Equal((false, 1), (_machine.Accepts(command.Encode(), Row), Bases));
        Send(command);
        Assert.Equal(0, Bases);
    }

    [Fact]
    public void A_base_that_is_longer_than_its_command_is_malformed() =>
        Assert.Equal(GrainResult.Malformed, Send(NextWrite() with { Base = new(true, 1, int.MaxValue, 0) }));

    [Fact]
    public void A_read_gets_a_whole_state_if_the_base_is_replaced_between_its_two_rows()
    {
        Open(Read());
        _store.BeforeNextRead = () => _store.BeforeNextRead = () => Send(PatchPolicy.Pack(NextWrite(), null).Command);
        var found = Open(Read());
        Assert.Null(_store.BeforeNextRead);
        Assert.Equal(_text.Bytes, found);
    }

    [Fact]
    public void A_record_without_its_base_is_damaged() => Assert.NotNull(RecordRow.Decode(Row).Open(out _));

    [Fact]
    public void A_move_reads_the_whole_state_and_discards_both_rows()
    {
        var answer = MoveAnswer.Decode(
            Id,
            _group.Query(new MoveMessage(MoveMessageKind.Read, 0, default, Key).Encode())
        );
        Assert.Equal(_text.Bytes, Open(RecordRow.Decode(answer.Parts[0].ToArray())));
        var gate = new MoveGate(MoveStage.Discarding, 1, 1);
        Apply(new MoveMessage(MoveMessageKind.Set, 0, gate, default).Encode());
        Apply(new MoveMessage(MoveMessageKind.Sweep, 0, gate, new[] { MoveRows.Records }).Encode());
        Assert.Equal(0, Bases);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replica_that_gets_a_backing_storage_keeps_both_rows_until_a_plain_write(bool keepsPayloads)
    {
        var backing = new FakeBacking();
        var replica = new BackedReplica(backing, _store, keepsPayloads);
        await AssertHasAsync(backed: 0);
        _stored = (await replica.SendAsync(NextPatch())).Record;
        await AssertHasAsync(backed: 0);
        await replica.SendAsync(NextWrite());
        await AssertHasAsync(backed: 1);
        replica.Stop();

        async Task AssertHasAsync(int backed)
        {
            Assert.Equal(_text.Text, await replica.ReadAsync(1));
            Assert.Equal(_text.Bytes, Open((await replica.ListAsync(1)).Records.Single().Record));
            Assert.Equal(_text.Bytes, Open((await replica.ExportAsync(null, 1)).Page.Records.Single().Record));
            Assert.Equal((backed, 1 - backed), (backing.Rows.Count, Bases));
        }
    }

    private static byte[] Open(GrainRecord record)
    {
        Assert.Null(record.Open(out var state));
        return state.Bytes.ToArray();
    }

    private GrainCommand NextWrite() => WriteOf(_text.Edit().Bytes, _stored);

    private GrainCommand NextPatch() => PatchPolicy.Pack(NextWrite(), _history).Command;

    private GrainRecord Read() =>
        GrainAnswer.Decode(Id, _group.Query(GrainQuery.Get(0, 0, Key).Encode())).Record!.Value;

    private ReadOnlyMemory<byte> Apply(byte[] command) => _group.ApplyAlone(new(1, ++_index, 0), command);

    private GrainResult Send(GrainCommand command)
    {
        var answer = GrainAnswer.Decode(Id, Apply(command.Encode()));
        _stored = answer.Record ?? _stored;
        return answer.Result;
    }
}
