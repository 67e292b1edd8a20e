using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Writes and queries indexed states, on silos that declare different indexes or none. An operator rebuilds, drops and
/// verifies the indexes meanwhile.
/// </summary>
internal sealed class IndexWorkload(SimCluster cluster, Load load, string round, bool isStrict) : IWorkload
{
    private readonly string[] _keys = Keys.OfStates(cluster, ItemIndex.State, round, count: 40);
    private readonly World _world = cluster.World;
    private readonly QueryModel _model = new(cluster.World);
    private readonly HashSet<string> _busy = [];

    // Keeps the entries of each round in a range of their own.
    private readonly string _prefix = $"{round}x";
    private int _values;

    private Random Random => _world.Random;

    public void Start()
    {
        load.Add(FillAsync);
        load.Add(() => ChangeAsync(Random.Next(Random.Next(_keys.Length) + 1)));
        load.Add(QueryAsync);
        load.Add(() => Random.Percent(12) ? OperateAsync() : QueryAsync());
    }

    public Task CheckAsync() => IndexAudit.RunAsync(cluster);

    public Task CheckRestoredAsync(SimCluster restored, Moment moment) => IndexAudit.RunAsync(restored);

    private string NextText() =>
        _prefix
        + (Random.Percent(20) ? new string('a', ModelEntry.Ordered) : "")
        + Random.OneOf("", "a", "ab", "A", "b");

    private Task FillAsync() =>
        _values == 0
            ? Task.WhenAll(Enumerable.Range(0, _keys.Length).Select(ChangeAsync))
            : ChangeAsync(Random.Next(Random.Next(_keys.Length) + 1));

    private async Task ChangeAsync(int number)
    {
        var key = _keys[number];
        if (!_busy.Add(key))
        {
            return;
        }

        // Large states make a build take several steps.
        var item = new Item(
            $"v{++_values}",
            NextText(),
            Random.Percent(2) ? Item.Poison : Random.Next(-2, 3),
            [.. Enumerable.Range(0, Random.Next(4)).Select(_ => NextText())],
            new string(' ', cluster.Mix.Has(Work.LargeValues) && Random.Percent(15) ? 100_000 : 0)
                + System.Text.Encoding.UTF8.GetString(Filling.Of(cluster.World, $"v{_values}") ?? [])
        );
        var (silo, state) = (await cluster.AnyAsync(), new GrainState<Item>(Item.None));
        if (
            await CallAsync(silo, key, (storage, id) => storage.ReadStateAsync(ItemIndex.State, id, state))
            is Outcome.Done
        )
        {
            await StoreAsync(silo, key, state, state.RecordExists && Random.Percent(15) ? null : item);
        }

        _busy.Remove(key);
    }

    private async Task StoreAsync(SimSilo silo, string key, GrainState<Item> state, Item? item)
    {
        var (before, change) = (state.ETag, _model.Begin(key, item));
        (state.State, change.MayReturn) = (item ?? Item.None, before is null && cluster.Mix.DeletesOnClear);
        var outcome = await CallAsync(silo, key, (storage, id) =>
            item is null
                ? storage.ClearStateAsync(ItemIndex.State, id, state, load.NextToken())
                : storage.WriteStateAsync(ItemIndex.State, id, state, load.NextToken())
        );
        _world.Tell($"item {key} on {silo.Name}: {item?.Value} {item?.Owner} {item?.Rank}: {outcome}", isDetail: true);
        _model.End(key, change, outcome);
        if (outcome is Outcome.Done)
        {
            change.ETag = state.ETag;
            if (ItemIndex.Of(silo).Any(index => index.FailsOn(item)))
            {
                throw new ViolationException($"{key} was written although a selector throws on it");
            }
        }
        else if (outcome is Outcome.Unknown && Random.Percent(50))
        {
            // As a transaction does: the read makes the outcome final by storing the state again.
            state.ETag = before;
            _model.ForgetETags(key);
            await CallAsync(silo, key, (storage, id) => storage.ReadStateAsync(ItemIndex.State, id, state));
        }
    }

    private static Task<Outcome> CallAsync(SimSilo silo, string key, Func<IGrainStorage, GrainId, Task> call) =>
        Outcomes.OfAsync(
            silo.Process.CallAsync(() =>
                call(
                    silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage),
                    GrainId.Create(ItemIndex.State, key)
                )
            )
        );

    private SimSilo? AnyWith(ItemIndex index) =>
        Random.Pick(cluster.Active.Where(silo => ItemIndex.Of(silo).Contains(index)));

    private async Task QueryAsync()
    {
        var (index, skips) = (Random.Pick(ItemIndex.All)!, Random.Percent(70));
        var (text, limit, matches) = ChooseConditions(index);
        var (isReversed, isFiltered) = (Random.Percent(35), Random.Percent(25));
        var query = new ModelQuery(
            index,
            $"{text}, reversed {isReversed}, filtered {isFiltered}",
            matches,
            skips,
            _world.Now
        )
        {
            Filter = item => !isFiltered || item.Tags.Length > 1,
        };
        if (Random.Percent(25))
        {
            if (await AskAsync(asked => asked.CountAsync(load.NextToken())) is (true, var count) && isStrict)
            {
                _model.CheckCount(query, count);
            }

            return;
        }

        // Each page may be asked of another silo, and a page that fails is asked for again.
        var (results, token, size) = (new List<(GrainId, Item?)>(), default(string), Random.OneOf(1, 3, 7, 20, 200));
        for (var failures = 0; failures < 2; )
        {
            var began = _world.Now;
            if (
                Random.Percent(25)
                && await AskAsync(asked => asked.ToIdPageAsync(size, token, load.NextToken())) is (true, { } ids)
            )
            {
                results.AddRange(ids.Ids.Select(static id => (id, default(Item))));
                token = ids.NextToken;
            }
            else if (await AskAsync(asked => asked.ToPageAsync(size, token, load.NextToken())) is (true, { } page))
            {
                _model.CheckPage(query, began, isStrict ? page.Items : []);
                results.AddRange(page.Items.Select(static item => (item.GrainId, (Item?)item.State)));
                token = page.NextToken;
            }
            else
            {
                failures++;
                continue;
            }

            if (token is null)
            {
                _world.Count(RarePaths.QueryJudged);
                _model.CheckAll(query, isReversed ? [.. Enumerable.Reverse(results)] : results, isStrict);
                return;
            }
        }

        Task<(bool IsDone, T? Result)> AskAsync<T>(Func<RaftQuery<Item>, Task<T>> ask) => AskAnyAsync(index, all =>
            {
                all = isReversed ? all.Reverse() : all;
                all = isFiltered ? all.Where(query.Filter) : all;
                return ask(limit(skips ? all.SkipFailedStates() : all));
            });
    }

    private async Task<(bool IsDone, T? Result)> AskAnyAsync<T>(ItemIndex index, Func<RaftQuery<Item>, Task<T>> ask)
    {
        if (AnyWith(index) is not { } silo)
        {
            return default;
        }

        var call = silo.Process.CallAsync(() =>
            ask(
                silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                    .Query(index.Declaration)
            )
        );
        return await Outcomes.OfAsync(call) is Outcome.Done ? (true, call.Result) : default;
    }

    private (string, Func<RaftQuery<Item>, RaftQuery<Item>>, Func<ModelEntry, bool>) ChooseConditions(ItemIndex index)
    {
        var (one, other, third) = (NextText(), NextText(), NextText());
        var (low, high) = (index.Fold(one), index.Fold(other));
        return Random.Next(5) switch
        {
            0 => ($"= {one}", query => query.Equal(one), entry => entry.Text == low),
            1 => (
                $"{one} to {other}",
                query => query.AtLeast(one).AtMost(other),
                entry => string.CompareOrdinal(entry.Text, low) >= 0 && string.CompareOrdinal(entry.Text, high) <= 0
            ),
            2 => (
                $"{one}*",
                query => query.StartsWith(one),
                entry => entry.Text.StartsWith(low, StringComparison.Ordinal)
            ),
            3 => (
                $"in {one}, {other}, {third}",
                query => query.In(one, other, third),
                entry => entry.Text == low || entry.Text == high || entry.Text == index.Fold(third)
            ),
            _ => ("all", query => query.StartsWith(_prefix), static _ => true),
        };
    }

    private async Task OperateAsync()
    {
        var (silo, index, action) = (await cluster.AnyAsync(), Random.Pick(ItemIndex.All)!, Random.Next(4));
        var isDeclared = ItemIndex.Of(silo).Contains(index);
        await Outcomes.OfAsync(
            silo.Process.CallAsync(async () =>
            {
                var management = silo.Services.GetRequiredKeyedService<IRaftIndexManagement>(SiloServices.Storage);
                try
                {
                    await (
                        action == 0 ? management.ListAsync(load.NextToken())
                        : !isDeclared ? management.DropAsync(index.Name, index.Version, load.NextToken())
                        : action == 1 ? IndexAudit.VerifyAsync(management, index)
                        : management.RebuildAsync(index.Name, index.Version, load.NextToken())
                    );
                    _world.Count(action == 0 || isDeclared ? "an index is managed" : "an index is dropped");
                }
                catch (Exception exception)
                    when (!isDeclared && exception is ArgumentException or InvalidOperationException)
                {
                    // No silo has built the index, or another one declares it.
                }
            })
        );
    }
}
