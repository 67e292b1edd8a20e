using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Raft.Storage.Unique;
using Orleans.Raft.Wire;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.UniqueSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>An index becomes unique while states exist, are imported or are restored.</summary>
public sealed class UniqueBuildTests : IDisposable
{
    private readonly SplitModel _model = new(SplitModel.States, 2, seed: 1);
    private readonly UniqueSilo _silo;
    private readonly UniqueSilo _plain;

    public UniqueBuildTests()
    {
        _silo = new(_model, ByName);
        _plain = new(_model);
    }

    public void Dispose()
    {
        _silo.Dispose();
        _plain.Dispose();
    }

    [Fact]
    public void The_first_writes_of_a_cluster_wait_for_the_index_and_are_unique_before_any_group_guards_it() =>
        _model.Order.Run(async () =>
        {
            var first = _silo.WriteAsync(1, "ann");
            await _silo.BuildAsync();
            await first;
            await _silo.RefuseAsync(2, "ann");
        });

    [Fact]
    public void While_the_index_is_built_a_new_value_is_refused_and_a_write_that_keeps_its_values_is_not() =>
        _model.Order.Run(async () =>
        {
            await _plain.WriteAsync(1, "ann");
            await _plain.WriteAsync(2, "bob");
            await _plain.WriteAsync(3, "cid,dan");

            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _silo.WriteAsync(4, "ann"));
            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _silo.WriteAsync(2, "bob,eve"));
            await _silo.WriteAsync(1, "Ann");
            await _silo.WriteAsync(3, "dan");

            await _silo.SettleAsync();
            Assert.True((await _silo.StatusAsync()).IsUnique);
            await _silo.RefuseAsync(4, "ann");
            await _silo.WriteAsync(4, "cid");
        });

    [Fact]
    public void An_added_index_refuses_new_duplicates_lists_old_ones_and_then_refuses_silos_without_it() =>
        _model.Order.Run(async () =>
        {
            for (var key = 0; key < 120; key++)
            {
                await _plain.WriteAsync(key, $"n{key % 60}");
            }

            await _silo.SettleAsync(isDeclaredByAll: false);
            Assert.Contains("all running silos", (await _silo.StatusAsync()).WhyNotUnique, StringComparison.Ordinal);
            await _silo.RefuseAsync(200, "n7");
            await _silo.WriteAsync(7, "N7");
            await _plain.WriteAsync(201, "n8");

            await _silo.SettleAsync();
            Assert.Equal(3, await _silo.Catalog.Query(ByName).Equal("n8").CountAsync());
            var changed = 0;
            while (await _silo.StatusAsync() is { IsUnique: false } status)
            {
                Assert.NotEmpty(status.Duplicates);
                foreach (var duplicate in status.Duplicates)
                {
                    await _silo.WriteAsync(int.Parse($"{duplicate.GrainId.Key}", null), $"other{changed++}");
                }

                await _silo.SettleAsync();
            }

            Assert.Equal(61, changed);
            await _silo.RefuseAsync(200, "n59");
            var refusal = await Assert.ThrowsAsync<RaftException>(() => _plain.WriteAsync(202, "n9"));
            Assert.Contains("does not declare", refusal.Message, StringComparison.Ordinal);
        });

    [Fact]
    public void A_state_without_index_keys_keeps_its_reservation() =>
        _model.Order.Run(async () =>
        {
            await _silo.BuildAsync();
            await _silo.WriteAsync(1, "ann");
            await _plain.WriteAsync(1, "ann");
            var found = await _silo.SendAsync(UniqueRequest.Types.Kind.Fence, (await _silo.FindAsync("ann"))!);
            Assert.Equal(UniqueResult.Types.Kind.Unknown, found.Kind);
        });

    [Fact]
    public void No_group_relies_on_the_reservations_before_all_groups_have_made_theirs() =>
        _model.Order.Run(async () =>
        {
            await FillAsync();
            await _silo.StepAsync(1);
            while (await _silo.StepAsync(0))
            {
                Assert.False((await _silo.StatusAsync()).IsUnique);
            }

            await RequireAllAsync();
        });

    [Fact]
    public void A_rebuild_refuses_new_values_and_outdates_the_steps_from_before_it() =>
        _model.Order.Run(async () =>
        {
            await FillAsync();
            await _silo.SettleAsync();
            var steps = _model[0].Log.FindAll(static one => one.Span[0] == StoredTags.StateMessageTags.Unique);
            await _silo.Get<IRaftIndexManagement>().RebuildAsync("by-name", 1);
            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _silo.WriteAsync(100, "new"));

            await _silo.BuildAsync();
            steps.ForEach(step => _model[0].Apply(step));
            var page = await IndexGroups.ReadAsync(_model[0], new(IndexReadKind.Definition, _silo.Index.Id), default);
            Assert.Equal(UniqueProgress.Types.Stage.Reserving, page.Index!.Unique!.Stage);
        });

    [Fact]
    public void A_walk_that_the_source_finishes_after_giving_slots_up_does_not_count_for_them() =>
        _model.Order.Run(async () =>
        {
            await FillAsync();
            await _silo.StepAsync(0);
            await _silo.StepAsync(1);

            // A recovery seals the source before anything is copied.
            var target = _model.Plan(0);
            _model[0].Apply(CatalogSplits.AfterRecovery(_model.Family, 0));
            var next = await IndexGroups.ReadAsync(_model[0], new(IndexReadKind.Definition, _silo.Index.Id), default);
            var reserved = new UniqueProgress(next.Index!.Unique!)
            {
                Stage = UniqueProgress.Types.Stage.Reserved,
                Last = next.Slots.Last,
            };
            var advance = new UniqueRequest
            {
                Kind = UniqueRequest.Types.Kind.Advance,
                Index = _silo.Index.Id,
                Expected = next.Index.Unique,
                Next = reserved,
            };
            _model[0].Apply(UniqueRows.Encode(advance));
            await _model.DriveAsync(target);

            var copied = await IndexGroups.ReadAsync(
                _model[target],
                new(IndexReadKind.Definition, _silo.Index.Id),
                default
            );
            Assert.Equal(UniqueProgress.Types.Stage.Reserving, copied.Index!.Unique!.Stage);
        });

    [Fact]
    public void A_later_version_takes_over_only_once_it_is_guarded_itself()
    {
        using var next = new UniqueSilo(_model, ByName.Version(2));
        _model.Order.Run(async () =>
        {
            await FillAsync();
            await _silo.SettleAsync();
            await next.BuildAsync();
            await Assert.ThrowsAsync<RaftException>(() => next.WriteAsync(100, "new"));

            await next.SettleAsync();
            await next.WriteAsync(100, "new");
            await next.RefuseAsync(101, "n1");
            Assert.False((await _silo.StatusAsync()).IsUnique);
            Assert.Equal(1, await _silo.Catalog.Query(ByName).Equal("new").CountAsync());
        });
    }

    [Fact]
    public void An_import_is_refused_a_value_that_is_taken_and_may_be_repeated() =>
        _model.Order.Run(async () =>
        {
            var records = await RecordsAsync("ann", "bob");
            await _silo.SettleAsync();
            await _silo.WriteAsync(7, "bob");
            await ImportAsync(records[0]);
            await Assert.ThrowsAsync<RaftDuplicateValueException>(() => ImportAsync(records[1]));
            await _silo.RefuseAsync(8, "ann");

            await _silo.ActivateAsync(0);
            await _silo.WriteAsync(0, "anna");
            await _silo.WriteAsync(8, "ann");
            await ImportAsync(records[0]);
            Assert.Equal("anna", (await _silo.ActivateAsync(0, isNew: true)).State!.Text);

            Task ImportAsync(RaftStateRecord record) => ImportOf(isRestore: false).WriteAsync(record, default);
        });

    [Fact]
    public void A_restore_stores_a_duplicate_and_the_index_then_lists_it() =>
        _model.Order.Run(async () =>
        {
            var records = await RecordsAsync("ann", "ann", "bob");
            await _silo.SettleAsync();
            foreach (var record in records)
            {
                var indexes = _silo.Get<LocalIndexes>().All.ToArray();
                var import = ImportOf(isRestore: true, LocalIndexes.Compute(indexes, record.GrainId, record));
                await import.WriteAsync(record, default);
            }

            Assert.False((await _silo.StatusAsync()).IsUnique);
            await _silo.RefuseAsync(8, "bob");
            await _silo.SettleAsync();
            Assert.Equal(IndexSilo.GrainOf(1), Assert.Single((await _silo.StatusAsync()).Duplicates).GrainId);
            Assert.Equal(2, await _silo.Catalog.Query(ByName).Equal("ann").CountAsync());
            Assert.DoesNotContain(await _silo.Get<IndexGroups>().ReadDefinitionsAsync(default), static one =>
                one.Page.Index!.Unique!.Stage is UniqueProgress.Types.Stage.Complete
            );
        });

    private StateImport ImportOf(bool isRestore, ReadOnlyMemory<byte> indexKeys = default) =>
        new(_silo.Get<GroupRouter>(), _silo.Get<UniqueImports>(), 1 << 20, RaftImportMode.RestoreCleared)
        {
            IsRestore = isRestore,
            IndexKeys = indexKeys,
        };

    // States of another cluster, in the order of their keys.
    private async Task<List<RaftStateRecord>> RecordsAsync(params string[] texts)
    {
        foreach (var (key, text) in texts.Index())
        {
            await _plain.WriteAsync(key, text);
        }

        var records = await _plain.Catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).ToListAsync();
        for (var key = 0; key < texts.Length; key++)
        {
            await _plain.ClearAsync(key);
        }

        return [.. records.OrderBy(static one => $"{one.GrainId.Key}", StringComparer.Ordinal)];
    }

    private async Task FillAsync()
    {
        for (var key = 0; key < 20; key++)
        {
            await _plain.WriteAsync(key, $"n{key}");
        }

        await _silo.BuildAsync();
    }

    private async Task RequireAllAsync()
    {
        for (var key = 0; key < 20; key++)
        {
            await _silo.RefuseAsync(100, $"n{key}");
            Assert.Equal(1, await _silo.Catalog.Query(ByName).Equal($"n{key}").CountAsync());
        }
    }
}
