using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

// What is special about transactional and event-sourced states.
public sealed partial class StateKindTests
{
    [Fact]
    public async Task A_query_has_an_acknowledged_transaction_whose_participant_has_not_stored_the_commit()
    {
        var (first, second) = (Joint("transactional", "a"), Joint("transactional", "b"));
        await Test.ReplayAsync(
            "transactional/b write 2: Unavailable",
            async () =>
            {
                await first.AddJointlyAsync(2, second);
                await first.AddJointlyAsync(3, null);
                var all = await Catalog.Query(IndexOf("transactional")).ToPageAsync(10);
                Assert.Equal(
                    ["b: 2", "a: 2 3"],
                    all.Items.Select(static one => $"{one.GrainId.Key}: {string.Join(' ', one.State.Numbers)}")
                );
            },
            static () => Task.CompletedTask
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_query_decides_what_a_crash_has_left_prepared(bool hasCommitted)
    {
        await LeavePreparedAsync("transactional", hasCommitted, number: 2);
        var query = Catalog.Query(IndexOf("transactional"));
        Assert.Equal(hasCommitted ? 1 : 0, await query.Equal(2).CountAsync());
        Assert.Equal(hasCommitted ? 0 : 1, (await query.Equal(1).ToIdPageAsync(5)).Ids.Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_aggregate_takes_a_prepared_state_once_with_the_value_that_commits(bool hasCommitted)
    {
        await Test.SeedStateAsync(Joint("transactional", "c"), new Tally { Numbers = [10] });
        await LeavePreparedAsync("transactional", hasCommitted, number: 2);
        var query = Catalog.Query(IndexOf("transactional"));
        var sums = await query.GroupByNext<int>().SumAsync<long>("total");
        Assert.Equal(hasCommitted ? "[1, 10][2, 3]" : "[1, 11]", string.Concat(sums));
        Assert.Equal(hasCommitted ? 13 : 11, await query.Where(static _ => true).SumAsync<int>("total"));
    }

    [Theory]
    [InlineData(true, "cb")]
    [InlineData(false, "bc")]
    public async Task Skip_passes_over_a_prepared_state_once_at_the_place_that_commits(bool hasCommitted, string order)
    {
        await Test.SeedStateAsync(Joint("transactional", "c"), new Tally { Numbers = [10] });
        await Test.Services.GetRequiredKeyedService<IRaftIndexManagement>(Provider).WaitUntilReadyAsync();
        await LeavePreparedAsync("transactional", hasCommitted, number: 2);
        var rest = await Catalog.Query(IndexOf("transactional")).Skip(1).ToPageAsync(5);
        Assert.Equal(order[1..], string.Concat(rest.Items.Select(static one => one.GrainId.Key)));
    }

    [Fact]
    public async Task The_groups_add_up_and_list_transactional_states_without_reading_those_that_are_settled()
    {
        await Test.SeedStateAsync(Joint("transactional", "c"), new Tally { Numbers = [10] });
        var groups = Test.Services.GetRequiredKeyedService<IndexGroups>(Provider);
        var local = Test.Services.GetRequiredKeyedService<LocalIndexes>(Provider);
        await Test.Services.GetRequiredKeyedService<IRaftIndexManagement>(Provider).WaitUntilReadyAsync();
        var read = new IndexRead(
            IndexReadKind.Totals,
            local.Find("transactional", 1)!.Id,
            IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value),
            MaxRows: 10,
            Flags: IndexReadFlags.Complete
        )
        {
            OpenTransactions = local.Find("transactions:transactional:state", 1)!.Id,
        };
        var totals = new IndexTotals([], default);
        foreach (var (_, page) in await groups.AskAllAsync(group => IndexGroups.ReadAsync(group, read, None), None))
        {
            Assert.Empty(page.Pending);
            totals.Add(page.Totals);
        }

        Assert.Equal(1, totals.Whole.Entries);
        var unknown = read with { OpenTransactions = 1 };
        var refusals = await groups.AskAllAsync(group => IndexGroups.ReadAsync(group, unknown, None), None);
        Assert.All(refusals, static one => Assert.Equal(IndexReadResult.NeedsStates, one.Page.Result));

        Assert.False((await ReadEntryAsync(read)).HasRecord);
        Assert.True((await ReadEntryAsync(unknown)).HasRecord);

        async Task<IndexedRecord> ReadEntryAsync(IndexRead totalled)
        {
            var flags = totalled.Flags | IndexReadFlags.Payloads | IndexReadFlags.OnlyOpenStates;
            var ids = totalled with { Kind = IndexReadKind.Entries, Flags = flags };
            var pages = await groups.AskAllAsync(group => IndexGroups.ReadAsync(group, ids, None), None);
            return Assert.Single(pages.SelectMany(static one => one.Page.Records));
        }
    }

    [Fact]
    public async Task A_prepared_state_does_not_expire_and_is_settled_without_a_call()
    {
        await LeavePreparedAsync("transactional", hasCommitted: true, number: 2, committed: Overdue);
        await Until.AsyncTrue(
            () => StoredAsync(GrainId.Create("transactional", "b")),
            static record => record.CommittedState.Numbers is [1, 2]
        );
    }

    [Fact]
    public async Task A_state_is_cleared_with_an_event_only_if_its_transaction_commits()
    {
        var (first, second) = (Joint("transactional-outbox", "a"), Joint("transactional-outbox", "b"));
        await first.AddJointlyAsync(1, second);
        await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() => first.ClearJointlyAsync(-1, second));
        Assert.Equal([1], (await Test.ReadStateAsync<Tally>(second))!.Numbers);

        await first.ClearJointlyAsync(2, second);
        await Until.AsyncTrue(async () => await Catalog.ExportAsync().CountAsync(), static count => count == 0);
        await Test.DrainAsync();
        Assert.Equal([1, 1, 2, 2], Heard.OfType<int>().Order());
        await second.AddAsync(3);
        Assert.Equal(3, Assert.Single(await second.ListAsync()));
    }

    [Fact]
    public async Task The_events_of_a_transaction_are_published_once_if_it_commits_under_each_fault()
    {
        var (first, second) = (Joint("transactional-outbox", "a"), Joint("transactional-outbox", "b"));
        foreach (var write in new[] { "a write 1", "b write 1", "b write 2" })
        {
            foreach (
                var fault in new[] { RaftWriteFault.Busy, RaftWriteFault.UnknownApplied, RaftWriteFault.UnknownLost }
            )
            {
                await Test.ReplayAsync($"transactional-outbox/{write}: {fault}", StoryAsync, CheckAsync, () =>
                    Task.Run(Heard.Clear)
                );
            }
        }

        async Task StoryAsync()
        {
            Assert.True(
                await Record.ExceptionAsync(() => first.AddJointlyAsync(1, second))
                    is null
                        or OrleansTransactionException
            );
            await RaftTestCluster.RetryAsync(() => second.ListAsync());
        }

        async Task CheckAsync()
        {
            var numbers = await first.ListAsync();
            Assert.Equal(numbers, await second.ListAsync());
            Assert.Equal([.. numbers, .. numbers], Heard.OfType<int>());
        }
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public async Task A_change_that_the_storage_refuses_aborts_its_transaction_with_the_cause(string large)
    {
        var (first, second) = (Joint("transactional", "a"), Joint("transactional", "b"));
        await Test.SeedStateAsync(Joint("transactional", large), new Tally { Numbers = [.. new int[Unindexable - 1]] });
        var refusal = await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() =>
            first.AddJointlyAsync(1, second)
        );
        Assert.Contains(
            "Index 'transactional'",
            Assert.IsType<RaftException>(refusal.InnerException).Message,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(1, (await first.ListAsync()).Concat(await second.ListAsync()));

        var transactions = Test.Services.GetRequiredService<ITransactionClient>();
        await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() =>
            transactions.RunTransaction(TransactionOption.Create, () => first.AddJointlyAsync(1, second))
        );
        Assert.DoesNotContain(1, (await first.ListAsync()).Concat(await second.ListAsync()));
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public Task A_commit_that_meets_a_busy_group_aborts_as_one_to_repeat(string busy)
    {
        var (first, second) = (Joint("transactional", "a"), Joint("transactional", "b"));
        return Test.ReplayAsync(
            $"transactional/{busy} write 1: Busy",
            () =>
                Assert.ThrowsAnyAsync<OrleansTransactionTransientFailureException>(() =>
                    Test
                        .Services.GetRequiredService<ITransactionClient>()
                        .RunTransaction(TransactionOption.Create, () => first.AddJointlyAsync(1, second))
                ),
            async () => Assert.Empty((await first.ListAsync()).Concat(await second.ListAsync()))
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silo_without_the_selector_returns_no_prepared_entry(bool hasClass)
    {
        await LeavePreparedAsync("transactional", hasCommitted: false, number: 2);
        var undeclared = new IndexReader(
            Test.Services.GetRequiredKeyedService<IndexGroups>(Provider),
            new(new(Provider, []), static _ => default),
            metadataStore: null
        )
        {
            ClassOf = hasClass ? DeclaredIndexes.ClassesOf(Test.Services) : null,
        };
        var query = new IndexQuery("transactional", 1, IndexKeyRange.All, SkipsFailed: false);
        await RefuseAsync("Ask a silo that declares", () => undeclared.CountAsync(query, None).AsTask());
        await RefuseAsync("Ask a silo that declares", () => undeclared.ReadAsync(query, 5, null, None).AsTask());
        Assert.Equal(0, await undeclared.CountAsync(query with { Index = "view" }, None));
    }

    [Fact]
    public async Task A_state_of_a_generic_class_with_an_outbox_is_settled_without_a_call()
    {
        var type = DeclaredIndexes.TypeOf(typeof(GenericSender<int>), Test.Services);
        await AddToAllAsync(Test, 1);
        await LeavePreparedAsync($"{type}", hasCommitted: true, number: 2, committed: Overdue);
        await Until.AsyncTrue(
            () => StoredAsync(GrainId.Create(type, "b")),
            static record => record.CommittedState.Numbers is [1, 2]
        );
    }

    [Fact]
    public async Task A_log_is_seeded_and_read_as_the_list_of_its_events()
    {
        var grain = GrainOf(Test, "log");
        Assert.Null(await Test.ReadStateAsync<List<Counted>>(grain));
        await grain.AddAsync(9);
        await Test.SeedStateAsync<List<Counted>>(grain, [new(1), new(2)]);
        await grain.AddAsync(3);
        Assert.Equal("1 2 3", string.Join(' ', await grain.ListAsync()));
        Assert.Equal([new(1), new(2), new(3)], await Test.ReadStateAsync<List<Counted>>(grain));
    }

    [Theory]
    [InlineData("a", true)]
    [InlineData("b", true)]
    public async Task An_erasure_lets_the_other_half_of_an_open_transaction_end_as_it_was_decided(
        string erased,
        bool hasCommitted
    )
    {
        await LeavePreparedAsync(Bare, hasCommitted, number: 2);
        await Test
            .Services.GetRequiredService<IRaftErasures>()
            .EraseAsync(RaftErasure.OfGrain(GrainId.Create(Bare, erased)))
            .WaitAsync(Until.Limit);

        Assert.Null(await Catalog.ReadAsync(GrainId.Create(Bare, erased), "state", RaftReadOptions.Linearizable, None));
        Assert.Equal(erased is "a" ? "1 2" : "", string.Join(' ', await Joint(Bare, "b").ListAsync()));
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_transaction_aborts_if_one_of_its_grains_is_erased_before_it_commits()
    {
        var (kept, erased) = (Joint(Bare, "a"), Joint(Bare, "running"));
        var erasures = Test.Services.GetRequiredService<IRaftErasures>();
        await kept.AddJointlyAsync(1, erased);
        await Assert.ThrowsAnyAsync<OrleansTransactionAbortedException>(() =>
            Test
                .Services.GetRequiredService<ITransactionClient>()
                .RunTransaction(TransactionOption.Create, async () =>
                {
                    await kept.AddJointlyAsync(2, erased);
                    await erasures.EraseAsync(RaftErasure.OfGrain(erased.GetGrainId()));
                })
        );
        Assert.Equal(1, Assert.Single((await kept.ListAsync()).Concat(await erased.ListAsync())));
    }

    [Fact]
    public async Task A_unique_value_belongs_to_one_transaction_and_is_free_when_that_has_aborted()
    {
        var racers = Enumerable.Range(0, 6).Select(number => Joint("unique", $"{number}")).ToList();
        var failures = await Task.WhenAll(racers.Select(static one => Record.ExceptionAsync(() => one.AddAsync(1))));
        Assert.Single(failures, static failure => failure is null);
        Assert.All(failures.OfType<Exception>(), static failure =>
            Assert.Equal(
                "unique",
                Assert
                    .IsType<RaftDuplicateValueException>(
                        Assert.IsType<OrleansTransactionAbortedException>(failure).InnerException
                    )
                    .IndexName
            )
        );

        var aborted = await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() =>
            racers[0].AddJointlyAsync(2, racers[1])
        );
        Assert.IsType<RaftDuplicateValueException>(aborted.InnerException);
        await Joint(Bare, "m").AddJointlyAsync(2, racers[1]);
        Assert.Contains(2, await racers[1].ListAsync());
        Assert.DoesNotContain(2, await racers[0].ListAsync());
    }

    [Fact]
    public async Task A_transactional_state_that_was_cleared_from_outside_is_read_again()
    {
        var grain = GrainOf(Test, "transactional");
        await grain.AddAsync(1);
        var storage = Test.Services.GetRequiredKeyedService<IGrainStorage>(Provider);
        var stored = new GrainState<TransactionalStateRecord<Tally>>(new());
        await storage.ReadStateAsync("state", grain.GetGrainId(), stored);
        await storage.ClearStateAsync("state", grain.GetGrainId(), stored);

        await Assert.ThrowsAsync<OrleansBrokenTransactionLockException>(() => grain.AddAsync(2));
        await grain.AddAsync(3);
        Assert.Equal([3], (await grain.ListAsync()).AsEnumerable());
    }

    [Fact]
    public async Task A_transaction_spans_a_state_in_another_storage()
    {
        var (own, foreign) = (Joint("transactional", "a"), Joint("foreign", "a"));
        await own.AddJointlyAsync(1, foreign);
        await foreign.AddJointlyAsync(2, own);
        await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() => foreign.AddJointlyAsync(-1, own));
        Assert.Equal([1, 2, 1, 2], (await own.ListAsync()).Concat(await foreign.ListAsync()));
    }

    [Theory]
    [InlineData("view")]
    [InlineData("log")]
    public async Task The_caller_gets_the_error_of_events_that_can_never_be_stored(string kind)
    {
        var grain = GrainOf(Test, $"{kind}-outbox").AsReference<ISourcedTallyGrain>();
        await grain.AddAsync(1);
        Assert.Contains("MaxStateSize", await grain.AddManyAsync(30_000), StringComparison.Ordinal);
        await grain.AddAsync(2);
        await Test.DrainAsync();
        Assert.Equal([1, 2], (await grain.ListAsync()).AsEnumerable());
        Assert.Equal([1, 2], Heard.OfType<int>());
    }

    [Theory]
    [InlineData("view")]
    [InlineData("log")]
    public async Task The_outbox_follows_a_conditional_event_and_a_clear(string kind)
    {
        var grain = GrainOf(Test, $"{kind}-outbox").AsReference<ISourcedTallyGrain>();
        await grain.AddAsync(1);
        var router = Test.Services.GetRequiredKeyedService<GroupRouter>(Provider);
        var name = (kind is "view" ? typeof(ViewSender) : typeof(LogSender)).FullName!;
        var location = await router.LocateAsync(grain.GetGrainId(), name, None);
        var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, None);
        await router.ProposeAsync(
            location,
            new GrainCommand(GrainCommandKind.Clear, location, OperationIds.Next(), WritePrecondition.Of(found)),
            None
        );

        Assert.False(await grain.TryAddAsync(2));
        Assert.True(await grain.TryAddAsync(3));
        await grain.ClearAsync(4);
        await Test.DrainAsync();
        Assert.Equal([1, 3, 4], Heard.OfType<int>());
        Assert.Empty(await grain.ListAsync());
    }

    [Fact]
    public Task An_event_does_not_bring_back_a_log_whose_clear_had_an_unknown_outcome()
    {
        var grain = GrainOf(Test, "view-outbox").AsReference<ISourcedTallyGrain>();
        return Test.ReplayAsync(
            "view-outbox/a write 1: UnknownApplied",
            async () =>
            {
                await Assert.ThrowsAsync<OutcomeUnknownException>(() => grain.ClearAsync(2));
                await grain.AddAsync(3);
            },
            async () => Assert.Equal(3, Assert.Single(await grain.ListAsync())),
            () => grain.AddAsync(1)
        );
    }

    [Fact]
    public async Task A_value_on_which_the_selector_of_an_expiry_fails_is_refused_before_the_commit()
    {
        var (first, second) = (Joint(Bare, "a"), Joint("transactional", "b"));
        await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() => first.AddJointlyAsync(Undated, second));
        Assert.Empty((await first.ListAsync()).Concat(await second.ListAsync()));
    }

    [Fact]
    public async Task A_query_finds_a_state_whose_value_keeps_changing_within_its_range()
    {
        var (first, second) = (Joint(Bare, "a"), Joint("transactional", "b"));
        await Test.SeedStateAsync(second, new Tally { Numbers = [.. new int[Unindexable + 1]] });
        var changing = Task.WhenAll(Enumerable.Range(0, 60).Select(_ => first.AddJointlyAsync(1, second)));
        do
        {
            Assert.NotEmpty((await Catalog.Query(IndexOf("transactional")).AtLeast(1).ToPageAsync(20)).Items);
        } while (!changing.IsCompleted);

        await changing;
    }

    private IJointTallyGrain Joint(string type, string key) =>
        Test.Client.GetGrain<IJointTallyGrain>(GrainId.Create(type, key));

    private ParticipantId ParticipantOf(string type, string key) =>
        new("state", (GrainReference)Joint(type, key), ParticipantId.Role.Resource | ParticipantId.Role.Manager);

    // Not through the catalog, which would settle the record.
    private async Task<TransactionalStateRecord<Tally>> StoredAsync(GrainId grain)
    {
        var record = await Test
            .Services.GetRequiredKeyedService<StateRecords>(Provider)
            .ReadAsync(new(grain, "state"), None);
        return record!.GetState<TransactionalStateRecord<Tally>>()!;
    }

    private async Task StoreAsync(ParticipantId owner, TransactionalStateRecord<Tally> record)
    {
        var storage = Test.Services.GetRequiredKeyedService<IGrainStorage>(Provider);
        var state = new GrainState<TransactionalStateRecord<Tally>>(record);
        await storage.ReadStateAsync(owner.Name, owner.Reference.GrainId, state);
        state.State = record;
        await storage.WriteStateAsync(owner.Name, owner.Reference.GrainId, state);
    }

    // The grain "b" has prepared a second number. Nothing activates the manager for a few seconds.
    private async Task LeavePreparedAsync(
        string type,
        bool hasCommitted,
        int number,
        int committed = 1,
        string managerKey = "a"
    )
    {
        var (manager, other, id) = (ParticipantOf(Bare, managerKey), ParticipantOf(type, "b"), Guid.NewGuid());
        var decided = new TransactionalStateRecord<Tally> { Metadata = new() { TimeStamp = DateTime.UtcNow } };
        decided.Metadata.CommitRecords[hasCommitted ? id : Guid.NewGuid()] = new()
        {
            WriteParticipants = [manager, other],
        };
        await StoreAsync(manager, decided);
        await StoreAsync(
            other,
            new()
            {
                CommittedState = new() { Numbers = [committed] },

                // The silo settles an old one by itself, at once.
                Metadata = new() { TimeStamp = committed is Overdue ? DateTime.UnixEpoch : DateTime.UtcNow },
                PendingStates =
                [
                    new()
                    {
                        SequenceId = 1,
                        TransactionId = $"{id}",
                        TransactionManager = manager,
                        State = new() { Numbers = [1, number] },
                    },
                ],
            }
        );
    }
}
