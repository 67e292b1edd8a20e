using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

// What reaches a state beside its grain, with the records that a crash leaves. WayTests crash real silos.
public sealed partial class StateKindTests
{
    private static readonly RaftImportOptions Replacing = new() { Mode = RaftImportMode.Replace };

    [Theory]
    [InlineData("read", true)]
    [InlineData("listing", true)]
    [InlineData("listing", false)]
    [InlineData("export", true)]
    [InlineData("new feed", true)]
    [InlineData("running feed", true)]
    public async Task A_reader_has_the_outcome_of_what_a_crash_has_left_prepared(string way, bool hasCommitted)
    {
        var grain = GrainId.Create(Bare, "b");
        var (_, cursor) = await PullAsync(cursor: null);
        await LeavePreparedAsync(Bare, hasCommitted, number: 2);
        List<RaftStateRecord> records = way switch
        {
            "read" => [(await Catalog.ReadAsync(grain, "state", RaftReadOptions.Linearizable, None))!],
            "listing" => await Catalog.ReadAllAsync(RaftReadOptions.Linearizable, None).ToListAsync(),
            "export" => await Catalog.ExportAsync().ToListAsync(),
            _ => (await PullAsync(way is "new feed" ? null : cursor)).Records,
        };
        Assert.Equal(hasCommitted ? [1, 2] : [1], records.Last(one => one.GrainId == grain).GetState<Tally>()!.Numbers);
    }

    [Fact]
    public async Task A_transactional_state_from_the_factory_is_listed_imported_and_settled_like_any_other()
    {
        const string Made = "made-transactional";
        var grain = Joint(Made, "b");
        await LeavePreparedAsync(Made, hasCommitted: true, number: 2);
        var listed = await Catalog.ExportAsync().SingleAsync(one => one.GrainId == grain.GetGrainId());
        Assert.Equal([1, 2], listed.GetState<Tally>()!.Numbers);

        await ImportAsync(grain, Replacing, 5);
        Assert.Equal(5, Assert.Single(await grain.ListAsync()));

        await Test.ResetAsync();
        await LeavePreparedAsync(Made, hasCommitted: true, number: 3, committed: Overdue);
        await Until.AsyncTrue(
            () => StoredAsync(grain.GetGrainId()),
            static record => record.CommittedState.Numbers is [1, 3]
        );
    }

    [Fact]
    public async Task A_listed_record_has_nothing_of_its_transactions()
    {
        await LeavePreparedAsync(Bare, hasCommitted: true, number: 2);
        var manager = await RecordAsync(Bare);
        Assert.Empty(manager.GetState<TransactionalStateRecord<Tally>>()!.Metadata.CommitRecords);
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_transaction_whose_manager_has_no_class_fails_a_listing_and_a_clear_with_its_cause()
    {
        var owner = ParticipantOf(Bare, "stuck");
        var stuck = new TransactionalStateRecord<Tally>();
        stuck.PendingStates.Add(
            new()
            {
                SequenceId = 1,
                TransactionId = $"{Guid.NewGuid()}",
                TransactionManager = ParticipantOf("removed", "manager"),
                State = new(),
            }
        );
        await StoreAsync(owner, stuck);
        var access = Test.Services.GetRequiredKeyedService<StateAccess>(Provider);

        const string Cause = "RaftUnavailableException.*waits for the outcome.*removed/manager.*Try again when";
        await Task.WhenAll(
            RefuseAsync(Cause, () => Catalog.ExportAsync().ToListAsync().AsTask().WaitAsync(Until.Limit)),
            RefuseAsync(Cause, () =>
                access.ReadForChangeAsync(new(owner.Reference.GrainId, "state"), None).WaitAsync(Until.Limit)
            )
        );
        await StoreAsync(owner, new());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_state_without_an_outbox_or_an_index_is_settled_without_a_call(bool isGeneric)
    {
        var type = isGeneric ? $"{DeclaredIndexes.TypeOf(typeof(GenericTransactional<int>), Test.Services)}" : Bare;
        await LeavePreparedAsync(type, hasCommitted: true, number: 2, committed: Overdue);
        await Until.AsyncTrue(
            () => StoredAsync(GrainId.Create(type, "b")),
            static record => record.CommittedState.Numbers is [1, 2]
        );
    }

    [Fact]
    public async Task A_state_without_a_committed_value_is_not_listed_and_is_absent_for_an_import()
    {
        var owner = ParticipantOf(Bare, "no-value");
        await StoreAsync(owner, new() { CommittedSequenceId = -1 });

        Assert.Empty(await Catalog.ReadAllAsync(RaftReadOptions.Linearizable, None).ToListAsync());
        Assert.Empty(await Catalog.ExportAsync().ToListAsync());
        Assert.Empty((await PullAsync(cursor: null)).Records);
        Assert.Equal(1, (await ImportAsync(Joint(Bare, "no-value"), options: null, 5)).Written);
        Assert.Equal(5, Assert.Single(await Joint(Bare, "no-value").ListAsync()));
    }

    [Theory]
    [InlineData("import")]
    [InlineData("restore")]
    public async Task Replacing_the_manager_of_an_open_transaction_loses_no_change_of_another_state(string way)
    {
        // Another test erases the usual manager, and imports then leave it out.
        var manager = Joint(Bare, "replaced");
        await Test.SeedStateAsync(manager, new Tally { Numbers = [5] });
        using var backup = new MemoryStream();
        await Catalog.BackupAsync(backup);
        backup.Position = 0;
        await LeavePreparedAsync(Bare, hasCommitted: true, number: 2, managerKey: "replaced");

        await (way is "import" ? ImportAsync(manager, Replacing, 5) : Catalog.RestoreAsync(backup, Replacing.Mode));

        Assert.Equal("1 2", string.Join(' ', await Joint(Bare, "b").ListAsync()));
        Assert.Equal(5, Assert.Single(await manager.ListAsync()));
    }

    // A state with a unique index stores the change of a transaction before that aborts.
    [Theory]
    [InlineData(Bare, "read")]
    [InlineData("transactional", "read")]
    [InlineData("unique", "aborted")]
    [InlineData(Bare, "crashed")]
    public async Task Only_a_state_that_has_had_a_value_counts_as_cleared(string type, string story)
    {
        var (unused, cleared) = (Joint(type, $"unused-{story}"), Joint(type, $"cleared-{story}"));
        await cleared.AddAsync(1);
        await cleared.ClearJointlyAsync(0, null);
        foreach (var grain in new[] { unused, cleared })
        {
            await Test.DeactivateAsync(grain);
            await (
                story switch
                {
                    "read" => grain.ListAsync(),
                    "aborted" => Assert.ThrowsAnyAsync<OrleansTransactionException>(() =>
                        grain.AddJointlyAsync(-1, null)
                    ),
                    _ => AloneAsync(() => PrepareOnlyAsync($"{grain.GetGrainId().Key}")),
                }
            );
        }

        Assert.Equal(1, (await ImportAsync(unused, options: null, 5)).Written);
        Assert.Equal(1, (await ImportAsync(cleared, options: null, 6)).Cleared);
        Assert.Equal(5, Assert.Single((await unused.ListAsync()).Concat(await cleared.ListAsync())));

        async Task PrepareOnlyAsync(string key)
        {
            var (participant, info) = (await ActivateAsync(key), NewTransaction());
            await participant.UpdateAsync(info, static tally => tally.Numbers = [9]);
            var accesses = info.Participants[participant.Self];
            await participant.PrepareAsync(info.TransactionId, accesses, info.TimeStamp, ParticipantOf(Bare, "a"));
            Assert.Equal("vote", await _sent.Reader.ReadAsync());
        }
    }

    [Theory]
    [InlineData("persistent")]
    [InlineData("made")]
    [MemberData(nameof(WrappedKinds))]
    public async Task An_active_grain_answers_from_what_an_import_has_written(string kind)
    {
        var grain = Test.Client.GetGrain<ITallyGrain>(GrainId.Create(kind, "active"));
        Assert.Empty(await grain.ListAsync());
        foreach (var (number, options) in new[] { (1, null), (2, Replacing) })
        {
            object state = kind is "log" ? new List<Counted> { new(number) } : new Tally { Numbers = [number] };
            var row = AsyncEnumerable.Repeat((grain.GetGrainId(), state), 1);
            await (
                kind is "made" ? ImportAsync(grain, options, number) : Catalog.ImportAsync(NameOf(kind), row, options)
            );
            Assert.Equal(number, Assert.Single(await grain.ListAsync()));
        }
    }

    [Fact]
    public async Task The_last_row_of_a_repeated_state_replaces_the_others()
    {
        // Each state has neighboring rows, and more of them in the next chunks.
        var rows = AsyncEnumerable
            .Range(0, 2400)
            .Select(static at => (GrainId.Create("own", $"same/{at / 3 % 100}"), new Tally { Numbers = [at + 100] }));
        await Catalog.ImportAsync("state", rows, Replacing);
        var listed = await Catalog.ReadAllAsync(null, "same/", RaftReadOptions.Linearizable, None).ToListAsync();
        Assert.Equal(
            Enumerable.Range(0, 100).Select(static key => 2202 + (3 * key)),
            listed.Select(static one => one.GetState<Tally>()!.Numbers.Single()).Order()
        );
    }

    [Fact]
    public async Task The_change_feed_has_each_committed_value_of_a_transactional_state_once()
    {
        var (first, second) = (Joint(Bare, "a"), Joint(Bare, "b"));
        await second.ListAsync();
        await first.AddJointlyAsync(1, second);
        await Assert.ThrowsAsync<OrleansTransactionAbortedException>(() => first.AddJointlyAsync(-1, second));
        await second.AddJointlyAsync(2, first);
        await first.ClearJointlyAsync(0, second);
        await first.AddJointlyAsync(3, second);
        await Task.WhenAll(first.ListAsync(), second.ListAsync());
        await Test.DrainAsync();
        Assert.All(new[] { first, second }, grain =>
            Assert.Equal(
                ["1", "1 2", "cleared", "3"],
                from change in Heard.OfType<RaftStateChange>()
                where change.GrainId == grain.GetGrainId()
                select change.Kind is RaftStateChangeKind.Cleared
                    ? "cleared"
                    : string.Join(' ', change.GetState<Tally>()!.Numbers)
            )
        );
    }

    [Theory]
    [InlineData("transactional")]
    [InlineData("view")]
    public async Task A_wrapped_state_is_copied_to_another_storage_and_back_by_the_class_inside_it(string kind)
    {
        var other = Test.Services.GetRequiredKeyedService<IGrainStorage>("other");
        var grain = Test.Client.GetGrain<ITallyGrain>(GrainId.Create(kind, "copied"));
        var ids = AsyncEnumerable.Repeat(grain.GetGrainId(), 1);
        await grain.AddAsync(1);
        await Catalog.ExportToAsync<Tally>(other, GrainType.Create(kind), NameOf(kind), ids);
        await Test.ResetAsync();
        Assert.Empty(await grain.ListAsync());

        Assert.Equal(1, (await Catalog.ImportAsync<Tally>(other, NameOf(kind), ids)).Written);
        Assert.Equal(1, Assert.Single(await grain.ListAsync()));
    }

    private Task<RaftImportProgress> ImportAsync(ITallyGrain grain, RaftImportOptions? options, int number) =>
        Catalog.ImportAsync(
            "state",
            AsyncEnumerable.Repeat((grain.GetGrainId(), new Tally { Numbers = [number] }), 1),
            options
        );

    private async Task<(List<RaftStateRecord> Records, string Cursor)> PullAsync(string? cursor)
    {
        var records = new List<RaftStateRecord>();
        RaftChangePage page;
        do
        {
            page = await Catalog.ChangesAsync(cursor, None);
            records.AddRange(page.Changes.Select(static one => one.Record).OfType<RaftStateRecord>());
            cursor = page.Cursor;
        } while (page.HasMore);
        return (records, cursor);
    }
}
