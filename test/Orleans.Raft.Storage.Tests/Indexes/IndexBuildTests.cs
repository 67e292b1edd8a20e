using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.Storage.Tests.Provider.IndexSilo;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Indexes that are built, changed and dropped beside silos that lack them.</summary>
public sealed class IndexBuildTests : IDisposable
{
    private readonly SplitModel _model = new(SplitModel.States, 1, seed: 1);
    private readonly IndexSilo _knowing;
    private readonly IndexSilo _plain;

    public IndexBuildTests() => (_knowing, _plain) = (new(_model, ByText), new(_model));

    [Fact]
    public void An_index_on_existing_states_is_refused_until_it_is_built_and_changes_no_ETag() =>
        _model.Order.Run(async () =>
        {
            await _plain.FillAsync(600);
            var before = await _plain.ListAsync();
            await _knowing.BuildAsync(0, steps: 2);
            var error = await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _knowing.QueryAsync());
            Assert.Contains("has passed 256 states", error.Message, StringComparison.Ordinal);
            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _knowing.Catalog.Query(ByText).CountAsync());
            var status = Assert.Single(await _plain.Management.ListAsync());
            Assert.Equal(
                (false, false, 0, 256),
                (status.IsReady, status.IsDeclared, status.BuiltGroups, status.BuiltStates)
            );

            // Another process continues where the group says.
            using var restarted = new IndexSilo(_model, ByText);
            await restarted.BuildAsync();
            Assert.Equal(before, await _knowing.QueryAsync());
            status = Assert.Single(await _knowing.Management.ListAsync());
            Assert.Equal(
                (true, true, 1, 600),
                (status.IsReady, status.IsDeclared, status.BuiltGroups, status.BuiltStates)
            );
        });

    [Fact]
    public void A_late_step_of_a_builder_gives_no_entries_to_versions_that_it_has_not_read() =>
        _model.Order.Run(async () =>
        {
            await _plain.FillAsync(3);
            await _knowing.BuildAsync();
            var walk = _model[0]
                .Log.Single(static bytes => bytes.Span is [IndexCommand.Format, (byte)IndexCommandKind.Walk, ..]);
            await _plain.Management.DropAsync("by-text", 1);
            await _plain.WriteAsync(1, "changed");
            await _plain.WriteAsync(7, "added");
            await _knowing.BuildAsync(0, steps: 1);
            _model[0].Apply(walk);
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync());

            await _knowing.BuildAsync();
            var resolve = _model[0]
                .Log.Single(static bytes => bytes.Span is [IndexCommand.Format, (byte)IndexCommandKind.Resolve, ..]);
            await _plain.WriteAsync(1, "z");
            await _plain.WriteAsync(7, "a");
            _model[0].Apply(resolve);
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync());
        });

    [Fact]
    public void Writes_without_terms_are_found_by_queries_until_there_are_too_many() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.FillAsync(300);
            await _plain.WriteAsync(5, "moved");
            await _plain.WriteAsync(300, "text 5");
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync(size: 7));
            Assert.Equal(30, await _knowing.Catalog.Query(ByText).Equal("text 5").CountAsync());

            await _plain.FillAsync(IndexPage.MaxPending + 1);
            await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => _knowing.QueryAsync());
            Assert.Equal(IndexPage.MaxPending + 1, Assert.Single(await _knowing.Management.ListAsync()).PendingStates);
            await _knowing.BuildAsync();
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync(size: 1000));
            Assert.Equal(0, Assert.Single(await _knowing.Management.ListAsync()).PendingStates);
        });

    [Fact]
    public void A_pending_state_is_returned_once_although_its_group_answers_in_several_parts() =>
        _model.Order.Run(async () =>
        {
            var byInitial = Carts.On("by-initial", static cart => cart.Text[0]);
            using var silo = new IndexSilo(_model, byInitial);
            await silo.BuildAsync();
            foreach (var (key, initial) in "bdf".Index())
            {
                await silo.WriteAsync(key, new string(initial, RaftStorageCatalog.PageBytes));
            }

            await _plain.WriteAsync(3, "a");
            await _plain.WriteAsync(4, "e");
            var page = await silo.Catalog.Query(byInitial).ToPageAsync(10);
            Assert.Equal("abdef", string.Concat(page.Items.Select(static one => one.State.Text[0])));
            page = await silo.Catalog.Query(byInitial).Reverse().ToPageAsync(10);
            Assert.Equal("fedba", string.Concat(page.Items.Select(static one => one.State.Text[0])));
        });

    [Fact]
    public void A_dropped_index_leaves_no_rows_and_can_be_built_again() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.FillAsync(1100);
            await Assert.ThrowsAsync<InvalidOperationException>(() => _knowing.Management.DropAsync("by-text", 1));
            await Assert.ThrowsAsync<ArgumentException>(() => _plain.Management.DropAsync("by-text", 2));
            await _plain.Management.DropAsync("by-text", 1);
            Assert.Equal(0, RowsIn(_model[0]));
            Assert.Empty(await _plain.Management.ListAsync());

            // The records still list their index keys.
            await _knowing.BuildAsync();
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync(size: 1000));
        });

    [Fact]
    public void A_selector_that_was_changed_without_notice_is_found_and_repaired() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.FillAsync(30);
            Assert.Equal(0, (await _knowing.Management.VerifyAsync("by-text", 1)).WrongStates);

            var changed = Carts.On("by-text", static cart => cart.Text.Replace('3', '4'));
            using var next = new IndexSilo(_model, changed);
            var verification = await next.Management.VerifyAsync("by-text", 1);
            Assert.Equal((30, 3), (verification.States, verification.WrongStates));
            Assert.Equal(
                [GrainOf(9), GrainOf(19), GrainOf(29)],
                verification.Examples.Select(static one => one.GrainId)
            );

            await next.Management.RebuildAsync("by-text", 1);
            await next.BuildAsync();
            Assert.Equal(0, (await next.Management.VerifyAsync("by-text", 1)).WrongStates);
            Assert.Equal(6, await next.Catalog.Query(changed).Equal("text 4").CountAsync());
        });

    [Fact]
    public void Columns_of_another_type_make_a_separate_index_even_under_the_same_version() =>
        _model.Order.Run(async () =>
        {
            var byLength = Carts.On("by-text", static cart => cart.Text.Length);
            using var next = new IndexSilo(_model, byLength);
            await _knowing.BuildAsync();
            await _knowing.FillAsync(5);
            await next.BuildAsync();
            await next.WriteAsync(0, "x");
            Assert.Equal(4, await next.Catalog.Query(byLength).Equal(6).CountAsync());
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync());
            await next.Management.DropAsync("by-text", 1);
            Assert.Equal("integer", Assert.Single(await _plain.Management.ListAsync()).Columns[0].Type);
        });

    [Fact]
    public void A_selector_that_throws_fails_its_write_and_the_queries_that_could_miss_its_state() =>
        _model.Order.Run(async () =>
        {
            var byInitial = Carts.On("by-initial", static cart => cart.Text[0]);
            using var silo = new IndexSilo(_model, byInitial);
            await silo.BuildAsync();
            await silo.FillAsync(4);
            var before = await silo.ListAsync();
            var error = await Assert.ThrowsAsync<RaftException>(() => silo.WriteAsync(2, ""));
            Assert.IsType<IndexOutOfRangeException>(error.InnerException);
            Assert.Equal(before, (await silo.QueryAsync(byInitial)).Order(StringComparer.Ordinal));

            await _plain.WriteAsync(2, "");
            foreach (var isBuilt in (bool[])[false, true])
            {
                await (isBuilt ? silo.BuildAsync() : Task.CompletedTask);
                error = await Assert.ThrowsAsync<RaftIndexNotReadyException>(() => silo.QueryAsync(byInitial));
                Assert.Contains($"{GrainOf(2)}", error.Message, StringComparison.Ordinal);
                Assert.Equal(3, await silo.Catalog.Query(byInitial).SkipFailedStates().CountAsync());
            }

            Assert.Equal(GrainOf(2), Assert.Single(Assert.Single(await silo.Management.ListAsync()).Failures).GrainId);
            await silo.WriteAsync(2, "repaired");
            Assert.Equal(4, await silo.Catalog.Query(byInitial).CountAsync());
        });

    [Fact]
    public void Failed_states_are_retried_after_a_second_then_less_often_and_soon_again_after_a_new_failure() =>
        _model.Order.Run(async () =>
        {
            var (isBroken, runs) = (true, 0);
            var flaky = Carts.On("flaky", cart =>
                ++runs > 0 && isBroken ? throw new IOException("not now") : cart.Text
            );
            using var silo = new IndexSilo(_model, flaky);
            var turn = silo.KeepBuilder(0);
            await _plain.WriteAsync(1, "one");
            await WorkAsync(seconds: 8);
            Assert.InRange(runs, 4, 6);
            isBroken = false;
            await WorkAsync(seconds: 10);
            Assert.Empty(Assert.Single(await silo.Management.ListAsync()).Failures);

            (isBroken, runs) = (true, 0);
            await _plain.WriteAsync(1, "two");
            await WorkAsync(seconds: 70);
            Assert.InRange(runs, 6, 9);
            await _plain.WriteAsync(2, "three");
            await WorkAsync(seconds: 1);
            isBroken = false;
            await WorkAsync(seconds: 4);
            Assert.Empty(Assert.Single(await silo.Management.ListAsync()).Failures);
            Assert.Equal(2, await silo.Catalog.Query(flaky).CountAsync());

            async Task WorkAsync(int seconds)
            {
                var end = Deadline.After(TimeSpan.FromSeconds(seconds), _model.Order);
                while (!end.HasPassed)
                {
                    await turn();
                    await _model.Order.YieldAsync(200);
                }
            }
        });

    [Fact]
    public void A_state_with_too_many_entries_in_all_its_indexes_is_not_written() =>
        _model.Order.Run(async () =>
        {
            using var silo = new IndexSilo(
                _model,
                ByText,
                Carts.OnEach("each", static cart => Enumerable.Range(0, cart.Text.Length))
            );
            await silo.WriteAsync(0, new string('x', IndexLimits.MaxEntries - 1));
            var before = await silo.ListAsync();
            var error = await Assert.ThrowsAsync<RaftException>(() =>
                silo.WriteAsync(0, new string('x', IndexLimits.MaxEntries))
            );
            Assert.Contains("has 65 index entries", error.Message, StringComparison.Ordinal);
            Assert.Equal(before, await silo.ListAsync());
        });

    [Fact]
    public void A_read_that_stores_a_state_again_keeps_its_entries() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.WriteAsync(0, "kept");
            var (before, state) = (await _plain.ListAsync(), new GrainState<Cart>(new Cart("lost")));

            // Its ETag is wrong, so the lost write does not apply.
            _model.LosesOneIn = 1;
            await Assert.ThrowsAsync<OutcomeUnknownException>(() =>
                _plain.Storage.WriteStateAsync("s", GrainOf(0), state)
            );
            (_model.LosesOneIn, state.ETag) = (0, null);
            await _plain.Storage.ReadStateAsync("s", GrainOf(0), state);
            Assert.NotEqual(before, await _plain.ListAsync());
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync());
            Assert.Equal(0, Assert.Single(await _knowing.Management.ListAsync()).PendingStates);
        });

    [Theory]
    [InlineData(1000, 2)]
    [InlineData(0, 0)]
    public void A_write_with_events_gets_its_entries_unless_the_outbox_is_full(int outboxBytes, int rows)
    {
        var other = new SplitModel(SplitModel.States, 1, seed: 1);
        using var writer = new IndexSilo(other, ByText);
        other.Order.Run(() => writer.WriteAsync(0, "text"));
        var write = new OutboxWrite(other[0].Log.Single(), outboxBytes, [], [(new("events", 0), new byte[] { 0, 0 })]);
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            _model[0].Apply(write.Encode());
            Assert.Equal(
                rows,
                _model[0]
                    .Rows.Count(static row =>
                        row.Key[0] == StoredTags.StateRows.IndexEntry || RecordRow.IsRecord(row.Key)
                    )
            );
            Assert.Equal(await _plain.ListAsync(), await _knowing.QueryAsync());
            Assert.Equal(0, Assert.Single(await _knowing.Management.ListAsync()).PendingStates);
        });
    }

    [Fact]
    public void A_token_that_is_damaged_or_of_another_query_is_refused() =>
        _model.Order.Run(async () =>
        {
            await _knowing.BuildAsync();
            await _knowing.FillAsync(5);
            var query = _knowing.Catalog.Query(ByText);
            var token = (await query.ToPageAsync(2)).NextToken!;
            var damaged = Enumerable
                .Range(1, token.Length - 2)
                .SelectMany(at =>
                    (string[])[token[..at], $"{token[..at]}{(token[at] == 'A' ? 'B' : 'A')}{token[(at + 1)..]}"]
                );
            foreach (var wrong in damaged.Concat(["%", " ", new string('A', 100_000)]))
            {
                var error = await Assert.ThrowsAsync<ArgumentException>(() => query.ToPageAsync(2, wrong));
                Assert.Contains("damaged", error.Message, StringComparison.Ordinal);
            }

            var other = await Assert.ThrowsAsync<ArgumentException>(() =>
                query.StartsWith("text").ToPageAsync(2, token)
            );
            Assert.Contains("another query", other.Message, StringComparison.Ordinal);
            Assert.Equal(3, (await query.ToPageAsync(3, token)).Items.Count);
        });

    public void Dispose()
    {
        _knowing.Dispose();
        _plain.Dispose();
    }
}
