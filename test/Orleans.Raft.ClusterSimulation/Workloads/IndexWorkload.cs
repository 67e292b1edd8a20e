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

    private string NextText() => $"{_prefix}{Random.OneOf("", "a", "ab", "b")}";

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
        var (text, limit, matches) = ChooseConditions();
        var query = new ModelQuery(index, text, matches, skips, _world.Now);
        if (Random.Percent(25))
        {
            if (await AskAsync(asked => asked.CountAsync(load.NextToken())) is (true, var count) && isStrict)
            {
                _model.CheckCount(query, count);
            }

            return;
        }

        // Each page may be asked of another silo, and a page that fails is asked for again.
        var (results, token, size) = (new List<RaftQueryResult<Item>>(), default(string), Random.OneOf(3, 7, 20, 200));
        for (var failures = 0; failures < 2; )
        {
            var began = _world.Now;
            if (await AskAsync(asked => asked.ToPageAsync(size, token, load.NextToken())) is not (true, { } page))
            {
                failures++;
                continue;
            }

            _model.CheckPage(query, began, isStrict ? page.Items : []);
            results.AddRange(page.Items);
            if ((token = page.NextToken) is null)
            {
                _world.Count(RarePaths.QueryJudged);
                _model.CheckAll(query, results, isStrict);
                return;
            }
        }

        async Task<(bool IsDone, T? Result)> AskAsync<T>(Func<RaftQuery<Item>, Task<T>> ask)
        {
            if (AnyWith(index) is not { } silo)
            {
                return default;
            }

            var call = silo.Process.CallAsync(() =>
            {
                var all = silo
                    .Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                    .Query(index.Declaration);
                return ask(limit(skips ? all.SkipFailedStates() : all));
            });
            return await Outcomes.OfAsync(call) is Outcome.Done ? (true, call.Result) : default;
        }
    }

    private (string, Func<RaftQuery<Item>, RaftQuery<Item>>, Func<ModelEntry, bool>) ChooseConditions()
    {
        var (one, other) = (NextText(), NextText());
        return Random.Next(4) switch
        {
            0 => ($"= {one}", query => query.Equal(one), entry => entry.Text == one),
            1 => (
                $"{one} to {other}",
                query => query.AtLeast(one).AtMost(other),
                entry => string.CompareOrdinal(entry.Text, one) >= 0 && string.CompareOrdinal(entry.Text, other) <= 0
            ),
            2 => (
                $"{one}*",
                query => query.StartsWith(one),
                entry => entry.Text.StartsWith(one, StringComparison.Ordinal)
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
