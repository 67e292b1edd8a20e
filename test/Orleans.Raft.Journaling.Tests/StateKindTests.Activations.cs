using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Transactions;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

// Transactions beside a second activation. The test creates the activations, and carries their messages.
public sealed partial class StateKindTests
{
    private const string Bare = "plain-transactional";

    private readonly Channel<string> _sent = Channel.CreateUnbounded<string>();

    [Fact]
    public Task A_manager_cannot_commit_what_its_second_activation_has_canceled() =>
        AloneAsync(async () =>
        {
            var (manager, second, other) = (
                await ActivateAsync("a"),
                await ActivateAsync("a"),
                await ActivateAsync("b")
            );
            var (info, answer) = await PrepareAsync(manager, other);

            await second.AnswerAsync(info.TransactionId, info.TimeStamp, other.Self);
            Assert.Equal("cancel", await _sent.Reader.ReadAsync());
            manager.CountVote(info.TransactionId, other.Self, refusal: null);
            Assert.Equal(TransactionalStatus.BrokenLock, await answer);
        });

    [Fact]
    public Task A_second_activation_neither_cancels_a_commit_nor_acknowledges_it_unstored() =>
        AloneAsync(async () =>
        {
            var (manager, other) = (await ActivateAsync("a"), await ActivateAsync("b"));
            var (secondManager, secondOther) = (await ActivateAsync("a"), await ActivateAsync("b"));
            var (info, answer) = await PrepareAsync(manager, other);
            manager.CountVote(info.TransactionId, other.Self, refusal: null);
            Assert.Equal((TransactionalStatus.Ok, "confirm"), (await answer, await _sent.Reader.ReadAsync()));

            await secondManager.AnswerAsync(info.TransactionId, info.TimeStamp, other.Self);
            Assert.Equal("confirm", await _sent.Reader.ReadAsync());
            await Assert.ThrowsAsync<RaftUnavailableException>(() => secondOther.ConfirmAsync(info.TransactionId));
            await secondOther.ConfirmAsync(info.TransactionId);
            Assert.Equal([1], (await StoredAsync(other.Self.Reference.GrainId)).CommittedState.Numbers);
        });

    [Fact]
    public Task A_transaction_that_has_read_keeps_a_second_activation_from_writing_before_it() =>
        AloneAsync(async () =>
        {
            var (reader, writer) = (await ActivateAsync("a"), await ActivateAsync("a"));
            var (reading, writing) = (NewTransaction(), NewTransaction());
            await reader.ReadAsync(reading, static _ => 0);
            await writer.UpdateAsync(writing, static _ => 0);

            await reader.PrepareAsync(
                reading.TransactionId,
                new() { Reads = 1 },
                reading.TimeStamp,
                ParticipantOf(Bare, "b")
            );
            Assert.Equal("vote", await _sent.Reader.ReadAsync());
            Assert.Equal(TransactionalStatus.BrokenLock, await ManageAsync(writer, writing, writer.Self));
        });

    [Fact]
    public Task A_transaction_that_only_reads_writes_nothing_and_fails_if_a_second_activation_has_written() =>
        AloneAsync(async () =>
        {
            var (reader, writer) = (await ActivateAsync("a"), await ActivateAsync("a"));
            var writing = NewTransaction();
            await writer.UpdateAsync(writing, static _ => 0);

            Assert.Equal(TransactionalStatus.Ok, await ReadOnlyAsync(reader));
            Assert.Equal(TransactionalStatus.Ok, await ManageAsync(writer, writing, writer.Self));
            Assert.Equal(TransactionalStatus.BrokenLock, await ReadOnlyAsync(reader));
        });

    [Fact]
    public Task A_manager_has_a_read_checked_only_when_all_changes_show_to_other_activations() =>
        AloneAsync(async () =>
        {
            var (manager, other, reader) = (
                await ActivateAsync("a"),
                await ActivateAsync("b"),
                ParticipantOf(Bare, "c")
            );
            var info = NewTransaction();
            var (id, at, accesses) = (info.TransactionId, info.TimeStamp, new AccessCounter { Writes = 1 });
            await manager.UpdateAsync(info, static tally => tally.Numbers = [1]);
            await other.UpdateAsync(info, static tally => tally.Numbers = [1]);
            var answer = manager.ManageAsync(id, accesses, at, [manager.Self, other.Self], participants: 3);
            manager.Enlist(id, at, reader);
            await manager.SettleAsync();

            await other.PrepareAsync(id, accesses, at, manager.Self);
            Assert.Equal("vote", await _sent.Reader.ReadAsync());
            manager.CountVote(id, other.Self, refusal: null);
            Assert.Equal("check", await _sent.Reader.ReadAsync());

            Assert.Equal(TransactionalStatus.Ok, await ReadOnlyAsync(await ActivateAsync("a")));
            manager.CountVote(id, reader, refusal: null);
            Assert.Equal(TransactionalStatus.BrokenLock, await answer);
        });

    [Theory]
    [InlineData(Bare, Bare)]
    [InlineData("transactional", "unique")]
    [InlineData(Bare, "foreign")]
    [InlineData("foreign", Bare)]
    public async Task A_transaction_reads_one_state_and_changes_another(string readType, string changedType)
    {
        var key = $"{Guid.NewGuid()}";
        var (read, changed) = (Joint(readType, $"read-{key}"), Joint(changedType, $"changed-{key}"));
        await read.AddAsync(4);
        await Test
            .Services.GetRequiredService<ITransactionClient>()
            .RunTransaction(TransactionOption.Create, async () =>
                await changed.AddJointlyAsync(await read.SumJointlyAsync(), null)
            );
        await read.AddAsync(5);
        Assert.Equal([4, 5, 4], (await read.ListAsync()).Concat(await changed.ListAsync()));
    }

    [Fact]
    public async Task A_manager_that_deactivates_aborts_instead_of_waiting_for_a_vote_that_cannot_reach_it()
    {
        var manager = Joint(Bare, "a");
        var transactions = Test.Services.GetRequiredService<ITransactionClient>();
        await transactions.RunTransaction(TransactionOption.Create, async () =>
        {
            await manager.AddJointlyAsync(1, null);
            var info = TransactionContext.GetRequiredTransactionInfo();
            info.ReconcilePending();
            var (self, accesses) = info.Participants.Single();
            var commit = manager
                .AsReference<ITransactionManagerExtension>()
                .PrepareAndCommit(
                    self.Name,
                    info.TransactionId,
                    accesses,
                    info.TimeStamp,
                    [self],
                    totalParticipants: 2
                );
            await Test
                .Services.GetRequiredService<ITransactionSettler>()
                .SettleAsync(new(manager.GetGrainId(), self.Name), None);
            await Test.DeactivateAsync(manager);
            _sent.Writer.TryWrite($"{await commit}");
            return false;
        });
        Assert.Equal(nameof(TransactionalStatus.BrokenLock), await _sent.Reader.ReadAsync());
    }

    [Fact]
    public async Task A_deadlock_aborts_its_younger_transaction_and_says_so()
    {
        const TaskCreationOptions Later = TaskCreationOptions.RunContinuationsAsynchronously;
        var (first, second) = (Joint(Bare, "a"), Joint(Bare, "b"));
        var (olderHolds, youngerHolds) = (new TaskCompletionSource(Later), new TaskCompletionSource(Later));
        var older = CrossAsync(1, first, olderHolds, youngerHolds.Task, second);
        await olderHolds.Task;
        var younger = CrossAsync(2, second, youngerHolds, Task.CompletedTask, first);

        var abort = await Assert.ThrowsAsync<OrleansTransactionTransientFailureException>(() => younger);
        Assert.Contains("deadlock", abort.Message, StringComparison.Ordinal);
        await older;
        Assert.Equal([1, 1], (await first.ListAsync()).Concat(await second.ListAsync()));

        Task CrossAsync(
            int number,
            IJointTallyGrain held,
            TaskCompletionSource holds,
            Task go,
            IJointTallyGrain wanted
        ) =>
            Test
                .Services.GetRequiredService<ITransactionClient>()
                .RunTransaction(TransactionOption.Create, async () =>
                {
                    await held.AddJointlyAsync(number, null);
                    holds.SetResult();
                    await go;
                    await wanted.AddJointlyAsync(number, null);
                });
    }

    [Theory]
    [InlineData(2, 10)]
    [InlineData(60, 10)]
    [InlineData(8, 1800)]
    public async Task A_lock_lasts_for_the_longer_of_the_lock_timeout_and_the_transactions_time(int option, int own)
    {
        var agent = Test.Services.GetRequiredService<ITransactionAgent>();
        var info = await agent.StartTransaction(readOnly: false, TimeSpan.FromSeconds(own));
        var held = new TransactionLock<Tally>(
            new() { LockTimeout = TimeSpan.FromSeconds(option) },
            new FakeTimeProvider(),
            new Messages(_sent).Report
        );
        Assert.Equal(Math.Max(option, own), held.TryEnter(info, isExclusive: true)!.Limit.Left.TotalSeconds);
    }

    // Orleans' own participant leaves such a record: the aborted change has the higher number, and the earlier time.
    [Fact]
    public async Task An_aborted_change_does_not_take_a_later_committed_one_along()
    {
        var (manager, other, committed) = (ParticipantOf(Bare, "a"), ParticipantOf(Bare, "b"), Guid.NewGuid());
        await StoreAsync(
            other,
            new()
            {
                PendingStates = [Change(1, committed, second: 2), Change(2, Guid.NewGuid(), second: 1)],
                Metadata = new() { TimeStamp = DateTime.UtcNow },
            }
        );
        await AloneAsync(async () =>
        {
            var restored = await ActivateAsync("b");
            var stored = await StoredAsync(other.Reference.GrainId);
            await restored.CancelAsync(Guid.Parse(stored.PendingStates[1].TransactionId));
            await restored.ConfirmAsync(committed);
            Assert.Equal(1, await restored.ReadAsync(NewTransaction(), static tally => tally.Numbers.Single()));
        });

        PendingTransactionState<Tally> Change(int sequence, Guid id, int second) =>
            new()
            {
                SequenceId = sequence,
                TransactionId = $"{id}",
                TimeStamp = DateTime.UnixEpoch.AddSeconds(second),
                TransactionManager = manager,
                State = new() { Numbers = [sequence] },
            };
    }

    // As a grain's scheduler, it runs one piece of work at a time.
    private static Task AloneAsync(Func<Task> test) =>
        Task
            .Factory.StartNew(test, None, default, new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler)
            .Unwrap()
            .WaitAsync(TimeSpan.FromMinutes(1));

    private static TransactionInfo NewTransaction() => new(Guid.NewGuid(), DateTime.UtcNow, DateTime.UtcNow);

    private static async Task<TransactionalStatus> ReadOnlyAsync(Participant<Tally> reader)
    {
        var info = NewTransaction();
        await reader.ReadAsync(info, static _ => 0);
        return await reader.CommitReadOnlyAsync(info.TransactionId, new() { Reads = 1 }, info.TimeStamp);
    }

    private static Task<TransactionalStatus> ManageAsync(
        Participant<Tally> manager,
        TransactionInfo info,
        params List<ParticipantId> writers
    ) =>
        manager.ManageAsync(
            info.TransactionId,
            info.Participants[manager.Self],
            info.TimeStamp,
            writers,
            writers.Count
        );

    private async Task<(TransactionInfo, Task<TransactionalStatus>)> PrepareAsync(
        Participant<Tally> manager,
        Participant<Tally> other
    )
    {
        var info = NewTransaction();
        await manager.UpdateAsync(info, static tally => tally.Numbers = [1]);
        await other.UpdateAsync(info, static tally => tally.Numbers = [1]);
        await other.PrepareAsync(info.TransactionId, info.Participants[other.Self], info.TimeStamp, manager.Self);
        Assert.Equal("vote", await _sent.Reader.ReadAsync());
        return (info, ManageAsync(manager, info, manager.Self, other.Self));
    }

    private async Task<Participant<Tally>> ActivateAsync(string key)
    {
        var self = ParticipantOf(Bare, key);
        var record = new ParticipantRecord<Tally>(
            new(self.Reference.GrainId, self.Name),
            Test.Services.GetRequiredKeyedService<IGrainStorage>(Provider),
            Test.Services.GetRequiredKeyedService<GroupRouter>(Provider)
        );
        var participant = new Participant<Tally>(
            self,
            record,
            new Messages(_sent),
            new(),
            new FakeTimeProvider(),
            new(new Clock()),
            static tally => new() { Numbers = [.. tally.Numbers] }
        );
        await participant.LoadAsync();
        return participant;
    }

    private sealed class Messages(ChannelWriter<string> sent) : ITransactionPeers
    {
        public void Vote(ParticipantId manager, Guid id, DateTime at, Refusal? refusal) =>
            sent.TryWrite(refusal is null ? "vote" : "refusal");

        public void Enlist(ParticipantId manager, Guid id, DateTime at) => sent.TryWrite("enlist");

        public void CheckRead(ParticipantId reader, Guid id, DateTime at) => sent.TryWrite("check");

        public void Ask(ParticipantId manager, Guid id, DateTime at) => sent.TryWrite("ask");

        public void Prepare(ParticipantId participant, Guid id, DateTime at, AccessCounter accesses) =>
            sent.TryWrite("reminder");

        public void Cancel(ParticipantId participant, Guid id, DateTime at, TransactionalStatus status) =>
            sent.TryWrite("cancel");

        public void Report(StalledLock stalled) => sent.TryWrite("report");

        public Task<bool> TryConfirmAsync(ParticipantId participant, Guid id, DateTime at) =>
            Task.FromResult(!sent.TryWrite("confirm"));
    }
}
