using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>Splits of grain states in which one thing happens at a chosen point.</summary>
public sealed class SplitScheduleTests
{
    private const int Keys = 16;

    private static readonly GrainRowLayout Layout = StateMachineFactory.LayoutOf(
        LocalGroup.Single with
        {
            SlotRule = SlotRule.Grain,
        },
        SplitModel.Service
    );

    [Fact]
    public void After_a_recovery_from_any_pair_of_positions_the_slots_have_one_owner_with_the_rows_of_one_moment()
    {
        var run = RecordSplit();
        for (var source = 0; source <= run[0].Log.Count; source++)
        {
            for (var target = 0; target <= run[1].Log.Count; target++)
            {
                var model = Replay(run, source, target);
                var (hasTaken, hasReclaimed) = (!model[1].Status.IsPending, HasReclaimed(model[0].Status));
                var (kept, moved) = (RowsOf(model[0], isUpper: false), RowsOf(model[hasTaken ? 1 : 0], isUpper: true));
                Recover(model);

                // Before any driver runs: a silo that still sends the slots to the source must be refused.
                Assert.Equal(2048, model[0].Status.Count);
                model.Order.Run(() => model.DriveAsync(1));
                Assert.Equal((2048, 2048), (model[1].Status.First, model[1].Status.Count));
                Assert.Equal(kept, RowsOf(model[0], isUpper: false));
                Assert.Empty(RowsOf(model[0], isUpper: true));
                Assert.True(
                    (hasReclaimed && !hasTaken) || moved.SequenceEqual(RowsOf(model[1], isUpper: true)),
                    $"source at {source}, target at {target}"
                );
            }
        }
    }

    [Fact]
    public void The_cursor_never_passes_the_round_in_which_changes_are_still_recorded()
    {
        var run = RecordSplit();
        var sending = Enumerable
            .Range(0, run[0].Log.Count)
            .Select(source => Replay(run, source, target: 0)[0])
            .Where(static source => source.Status.Progress.Stage is SplitStage.Sending)
            .ToList();

        Assert.NotEmpty(sending);
        Assert.All(sending, static source =>
        {
            var open = Google.Protobuf.ByteString.CopyFrom(SplitPages.ChangeRecordOf(source.Status.Progress.Round, []));
            var query = new SplitQuery
            {
                Kind = SplitQuery.Types.Kind.Rows,
                From = open,
                PageBytes = 1 << 20,
            };
            Assert.Equal(open, SplitCodec.ReadAnswer(source.Query(SplitCodec.Encode(query))).Page.Next);
        });
    }

    [Fact]
    public void A_late_page_from_before_a_recovery_does_not_mix_two_histories()
    {
        var run = RecordSplit();
        for (var target = 0; IsPending(target + 1); target++)
        {
            for (var turns = 0; turns < 8; turns++)
            {
                var model = Replay(run, source: Keys / 2, target);
                var moved = RowsOf(model[0], isUpper: true);
                Recover(model);
                model.Order.Run(async () =>
                {
                    var driving = model.DriveAsync(1);
                    await model.Order.YieldAsync(turns);
                    model[1].Apply(run[1].Log[target]);
                    await driving;
                });
                Assert.Equal(moved, RowsOf(model[1], isUpper: true));
            }
        }

        bool IsPending(int target) => Replay(run, source: 0, target)[1].Status.IsPending;
    }

    [Fact]
    public void A_late_driver_does_not_delete_the_incomplete_copy_that_another_has_decided_to_serve()
    {
        var (run, refused) = (RecordSplit(), 0);
        for (var turns = 0; turns < 8; turns++)
        {
            var model = Replay(run, source: Keys, target: 1);
            var copied = RowsOf(model[1], isUpper: true);
            Assert.NotEmpty(copied);
            Recover(model);
            var reset = new SplitCommand
            {
                Kind = SplitCommand.Types.Kind.Reset,
                Token = model[1].Status.Token,
                History = SplitDriver.CutShort,
            };
            model.Order.Run(async () =>
            {
                var driving = model.TryDriveAsync(1);
                await model.Order.YieldAsync(turns);
                model[1].Apply(SplitCodec.Encode(reset));
                await driving;
            });

            // The command came between the driver's read and its own Reset.
            if (model[1].Status.Progress.History is SplitDriver.CutShort)
            {
                refused++;
                Assert.Equal(copied, RowsOf(model[1], isUpper: true));
            }
        }

        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void A_Seal_that_only_the_survivor_has_does_not_make_the_copy_of_lost_writes_count()
    {
        // In some of these splits, the target copies a write from after the first NextRound.
        foreach (var run in Enumerable.Range(1, 12).Select(RecordSplit))
        {
            var source = run[0].Log.FindIndex(static one => CommandOf(one)?.Kind is SplitCommand.Types.Kind.NextRound);
            var seal = new SplitCommand(CommandOf(run[0].Log[source])) { Kind = SplitCommand.Types.Kind.Seal };
            var model = Replay(run, source, run[1].Log.FindIndex(static one => CommandOf(one)?.Page?.IsLast is true));
            Assert.True(SplitCodec.ReadAnswer(model[0].Apply(SplitCodec.Encode(seal))).IsDone);
            var moved = RowsOf(model[0], isUpper: true);
            Recover(model);
            model.Order.Run(() => model.DriveAsync(1));
            Assert.Equal(moved, RowsOf(model[1], isUpper: true));
        }

        static SplitCommand? CommandOf(ReadOnlyMemory<byte> command) =>
            SplitCodec.IsMessage(command) ? SplitCodec.TryRead(SplitCommand.Parser, command) : null;
    }

    [Fact]
    public void Groups_that_are_recovered_from_before_a_finished_split_get_the_slots_that_the_catalog_says()
    {
        var run = RecordSplit();
        foreach (var source in (int[])[0, Keys, run[0].Log.Count / 2])
        {
            var model = Replay(run, source, target: 0);
            model.Family = run.Family;
            Recover(model);
            Assert.Equal((2048, 2048), (model[0].Status.Count, model[1].Status.Count));
            model.Order.Run(() => model.DriveAsync(model.Plan(0)));
            Assert.Empty(RowsOf(model[0], isUpper: true));
            Assert.Empty(RowsOf(model[2], isUpper: true));
        }
    }

    [Fact]
    public void A_source_whose_recovery_has_overtaken_the_end_of_its_split_can_be_split_again()
    {
        var run = RecordSplit();
        var model = Replay(run, source: run[0].Log.Count / 2, run[1].Log.Count);
        Recover(model);
        model.Family = run.Family;
        var kept = RowsOf(model[0], isUpper: false);
        model.Order.Run(async () => Assert.True(await model.TryDriveAsync(model.Plan(0))));
        Assert.Empty(RowsOf(model[0], isUpper: true));
        Assert.Equal(
            kept,
            RowsOf(model[0], isUpper: false).Concat(RowsOf(model[2], isUpper: false)).Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void A_split_begins_when_all_replicas_of_the_target_run_and_ends_when_all_of_the_source_have_deleted()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1) { Incomplete = 1 };
        model.Order.Run(async () =>
        {
            Assert.False(await model.TryDriveAsync(model.Plan(0)));
            Assert.Empty(model[0].Log);
            model.Incomplete = 0;
            Assert.False(await model.TryDriveAsync(1));
            Assert.Equal((2048, 2048), (model[0].Status.Count, model[1].Status.Count));
            model.Incomplete = null;
            Assert.True(await model.TryDriveAsync(1));
        });
    }

    [Fact]
    public void Rows_that_the_source_has_given_up_and_not_yet_deleted_are_listed_once()
    {
        var run = RecordSplit();
        var doubled = Enumerable
            .Range(0, run[0].Log.Count)
            .Select(source => Replay(run, source, target: run[1].Log.Count))
            .Where(static model => model[0].Status.Count == 2048 && RowsOf(model[0], isUpper: true).Length > 0)
            .ToList();

        Assert.NotEmpty(doubled);
        Assert.All(doubled, static model =>
        {
            using var silo = model.NewSilo();
            var catalog = silo.GetRequiredKeyedService<IRaftStorageCatalog>(SplitModel.States);
            model.Order.Run(async () =>
            {
                var listed = await catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).ToListAsync();
                var exported = await catalog.ExportAsync(null, default).ToListAsync();
                Assert.Contains(listed, static one => SlotOf(one.GrainId) >= 2048);
                Assert.Distinct(listed.Select(static one => one.GrainId));
                Assert.Equal(
                    listed.Select(static one => one.GrainId).Order(),
                    exported.Select(static one => one.GrainId).Order()
                );
            });
        });
    }

    [Fact]
    public void A_family_that_has_grown_from_one_group_to_forty_is_exported_and_backed_up()
    {
        var model = RecordSplit();
        using var silo = model.NewSilo();
        var catalog = silo.GetRequiredKeyedService<IRaftStorageCatalog>(SplitModel.States);
        model.Order.Run(async () =>
        {
            var count = await catalog.ExportAsync(null, default).CountAsync();
            while (model.Family.Count < 40)
            {
                await model.DriveAsync(model.Plan(model.Family.Slots().Index().MaxBy(one => one.Item.Count).Index));
            }

            Assert.Equal(count, await catalog.ExportAsync(null, default).CountAsync());
            using var backup = new MemoryStream();
            Assert.Equal(count, (await catalog.BackupAsync(backup, null, default)).States);
        });
    }

    [Fact]
    public void The_new_group_gives_no_ETag_that_a_row_has_had_in_the_source_at_the_same_index()
    {
        var run = RecordSplit();
        var incarnations = ((int[])[0, 1]).Select(index => GroupConstants.Decode(run[index].Rows[0].Value).Incarnation);
        Assert.Distinct(incarnations);
    }

    [Fact]
    public void A_query_between_applying_the_last_page_and_storing_it_is_refused_instead_of_finding_no_state()
    {
        var run = RecordSplit();
        var key = run[1].Rows.First(static row => Layout.SlotOf(row.Key) >= 0).Key;
        var query = GrainQuery.Get((ushort)Layout.SlotOf(key), 0, key.AsMemory(1)).Encode();
        var origin = LocalGroup.BirthOf(1, 1) with { SlotRule = SlotRule.Grain, Taken = SlotRange.Of(2048, 4095) };
        var replica = new LocalGroup(new SplitMachine(origin, StateMachineFactory.Create(origin, SplitModel.Service)));
        foreach (var (index, command) in run[1].Log.Index())
        {
            replica.Apply(new CommandPosition(1, index + 1, 0), command);
            Assert.Equal(GrainResult.NotOwned, GrainAnswer.Decode(origin.Id, replica.Query(query)).Result);
        }

        replica.Commit(run[1].Log.Count);
        Assert.NotNull(GrainAnswer.Decode(origin.Id, replica.Query(query)).Record);
    }

    [Fact]
    public void A_query_during_which_the_source_gives_its_row_away_is_refused_instead_of_finding_no_state()
    {
        var (run, store) = (RecordSplit(), new InterruptedStore(new MemoryStateStore()));
        var origin = LocalGroup.Single with { SlotRule = SlotRule.Grain };
        var replica = new LocalGroup(
            new SplitMachine(origin, StateMachineFactory.Create(origin, SplitModel.Service)),
            store
        );
        Apply(0, Keys);
        var key = replica.Rows.First(static row => Layout.SlotOf(row.Key) >= 2048).Key;
        var query = GrainQuery.Get((ushort)Layout.SlotOf(key), 0, key.AsMemory(1)).Encode();
        Assert.NotNull(GrainAnswer.Decode(origin.Id, replica.Query(query)).Record);

        store.BeforeNextRead = () => Apply(Keys, run[0].Log.Count);
        Assert.Equal(GrainResult.NotOwned, GrainAnswer.Decode(origin.Id, replica.Query(query)).Result);

        void Apply(int from, int to)
        {
            for (var index = from; index < to; index++)
            {
                replica.ApplyAlone(new CommandPosition(1, index + 1, 0), run[0].Log[index]);
            }
        }
    }

    [Fact]
    public void A_backup_that_was_cut_off_anywhere_is_resumed_after_further_splits_with_each_state_once()
    {
        var model = RecordSplit();
        using var silo = model.NewSilo();
        var catalog = silo.GetRequiredKeyedService<IRaftStorageCatalog>(SplitModel.States);
        model.Order.Run(async () =>
        {
            using var whole = new MemoryStream();
            var count = (await catalog.BackupAsync(whole, null, default)).States;
            await Task.WhenAll(model.DriveAsync(model.Plan(0)), model.DriveAsync(model.Plan(1)));
            for (var length = 0; length < whole.Length; length += 37)
            {
                using var cut = new MemoryStream();
                cut.Write(whole.GetBuffer(), 0, length);
                var done = await catalog.BackupAsync(cut, null, default);
                cut.Position = 0;
                var records = await new BackupReader(cut).ReadAsync(SplitModel.States, default).ToListAsync();
                Assert.Distinct(records.Select(static record => record.GrainId));
                Assert.Equal((count, count, done.Groups), (records.Count, done.States, done.GroupsDone));
            }
        });
    }

    [Fact]
    public void Both_groups_have_the_record_of_the_serializer_of_unmarked_states()
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        var place = new StateLocation(0, FamilyMetadata.UnmarkedKey, model[0]);
        model[0].Apply(GrainCommand.Write(place, OperationIds.Next(), WritePrecondition.Absent, new byte[4]).Encode());
        model.Order.Run(() => model.DriveAsync(model.Plan(0)));
        Assert.All([0, 1], index => Assert.Single(model[index].Rows, static row => RecordRow.IsRecord(row.Key)));
    }

    [Fact]
    public void A_slot_that_no_group_takes_over_is_a_definite_failure_that_names_it()
    {
        var model = Replay(RecordSplit(), source: 0, target: 0);
        Recover(model);
        using var silo = model.NewSilo();
        var storage = silo.GetRequiredKeyedService<IGrainStorage>(SplitModel.States);
        var key = Enumerable.Range(0, Keys).First(static key => SlotOf(key) >= 2048);
        model.Order.Run(async () =>
        {
            var error = await Assert.ThrowsAsync<RaftUnavailableException>(() =>
                storage.ReadStateAsync("s", GrainOf(key), new GrainState<Cart>())
            );
            Assert.Contains($"raft/0 does not own slot {SlotOf(key)}", error.Message, StringComparison.Ordinal);
        });
    }

    private static GrainId GrainOf(int key) => GrainId.Create("cart", $"{key}");

    private static int SlotOf(int key) => SlotOf(GrainOf(key));

    private static int SlotOf(GrainId grain) => Layout.SlotOf(RecordRow.KeyOf(RecordKey.Create(grain, "s")));

    private static bool HasReclaimed(SplitAnswer source) =>
        source is { Count: 2048, Progress.Stage: not SplitStage.Sealed };

    private static string[] RowsOf(ModelGroup group, bool isUpper) =>
        [
            .. group
                .Rows.Where(row => Layout.SlotOf(row.Key) is var slot and >= 0 && slot >= 2048 == isUpper)
                .Select(static row => Convert.ToHexString([.. row.Key, .. row.Value])),
        ];

    private static void Recover(SplitModel model)
    {
        foreach (var index in (int[])[0, 1])
        {
            model[index].Apply(CatalogSplits.AfterRecovery(model.Family, index));
        }
    }

    // The groups as survivors have them that are at some positions of their logs, while the split is under way.
    private static SplitModel Replay(SplitModel run, int source, int target)
    {
        var model = new SplitModel(SplitModel.States, 1, seed: 1);
        model.Plan(0);
        run[0].Log[..source].ForEach(command => model[0].Apply(command));
        run[1].Log[..target].ForEach(command => model[1].Apply(command));
        return model;
    }

    // A split under a writer that creates, changes and deletes states.
    private static SplitModel RecordSplit(int seed = 7)
    {
        var model = new SplitModel(SplitModel.States, 1, seed);
        using var silo = model.NewSilo(options => options.DeleteStateOnClear = true);
        var storage = silo.GetRequiredKeyedService<IGrainStorage>(SplitModel.States);
        var states = Enumerable.Range(0, 2 * Keys).Select(_ => new GrainState<Cart> { State = new("x") }).ToArray();
        model.Order.Run(async () =>
        {
            for (var key = 0; key < Keys; key++)
            {
                await storage.WriteStateAsync("s", GrainOf(key), states[key]);
            }

            var splitting = model.DriveAsync(model.Plan(0));
            while (!splitting.IsCompleted)
            {
                var key = model.Order.Random.Next(states.Length);
                await (
                    states[key].RecordExists && model.Order.Random.Next(2) == 0
                        ? storage.ClearStateAsync("s", GrainOf(key), states[key])
                        : storage.WriteStateAsync("s", GrainOf(key), states[key])
                );
            }

            await splitting;
        });
        return model;
    }
}
