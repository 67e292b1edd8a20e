using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Raft.Storage.Tests.Splits;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>A consumer pulls the feed of real state machines, and keeps a copy.</summary>
[Trait("Verdict", "Safety")]
public sealed class FeedTests
{
    private static readonly TimeSpan Week = TimeSpan.FromDays(7);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void The_copy_ends_equal_through_writes_clears_terms_and_splits(int seed) => Run(seed, async scene =>
        {
            var model = scene.Model;
            await scene.FillAsync(0);
            var splitting = SplitAsync();
            var writing = Task.WhenAll(Enumerable.Range(0, 3).Select(WriteAsync));
            while (!writing.IsCompleted)
            {
                await scene.PullAsync();
                await model.Order.YieldAsync(model.Order.Random.Next(seed * seed * 20));
            }

            await writing;
            await scene.ExpectEqualAsync(resets: 1);

            async Task SplitAsync()
            {
                await model.DriveAsync(model.Plan(0));
                await scene.FillAsync(1000);
                await model.DriveAsync(model.Plan(2));
            }

            async Task WriteAsync(int writer)
            {
                for (var step = 0; step < 50 || (step < 400 && !splitting.IsCompleted); step++)
                {
                    await scene.SetAsync((3 * model.Order.Random.Next(60)) + writer, step % 3 == 0 ? null : $"{step}");
                    model[writer % 2].Term += step % 20 == 0 ? 1 : 0;
                    await model.Order.YieldAsync(20);
                }

                await splitting;
            }
        });

    [Fact]
    public void A_state_has_one_row_and_a_late_consumer_begins_again() => Run(seed: 1, async scene =>
        {
            await scene.SetAsync(1, "unrecorded");
            Assert.Equal(0, scene.Rows);
            await scene.ExpectEqualAsync(resets: 1);
            var idle = scene.Rows;
            foreach (var text in (string?[])["a", "b", null])
            {
                await scene.SetAsync(1, text);
            }

            Assert.Equal(idle + 1, scene.Rows);
            scene.Sweep(Week * 1.2, Week);
            await scene.SetAsync(2, "missed");
            scene.Sweep(Week * 0.1, Week);
            await scene.ExpectEqualAsync(resets: 2);

            await scene.SetAsync(3, "in time");
            scene.Sweep(Week * 1.2, Week);
            await scene.ExpectEqualAsync(resets: 2);

            scene.Sweep(Week * 3, Week);
            await scene.SetAsync(4, "unrecorded");
            Assert.Equal(0, scene.Rows);
            await scene.ExpectEqualAsync(resets: 3);
        });

    [Fact]
    public void A_consumer_that_has_seen_lost_writes_begins_again()
    {
        var lost = new Scene(seed: 1);
        var recovered = new Scene(seed: 1);
        lost.Model.Order.Run(async () =>
        {
            await lost.SetAsync(1, "kept");
            await lost.ExpectEqualAsync(resets: 1);
            foreach (var group in (int[])[0, 1])
            {
                lost.Model[group].Log.ForEach(command => recovered.Model[group].Apply(command));
                recovered.Model[group].Term = 2;
            }

            await lost.SetAsync(1, "lost");
            await lost.ExpectEqualAsync(resets: 1);
        });
        recovered.Model.Order.Run(async () =>
        {
            recovered.ContinueAt(lost);
            await recovered.ExpectEqualAsync(resets: 1);
            await Assert.ThrowsAsync<ArgumentException>(() => recovered.Catalog.ChangesAsync("nonsense"));
        });
    }

    private static void Run(int seed, Func<Scene, Task> test)
    {
        var scene = new Scene(seed);
        scene.Model.Order.Run(() => test(scene));
    }

    private sealed class Scene
    {
        private readonly ServiceProvider[] _silos;
        private Dictionary<GrainId, string?> _copy = [];
        private string? _cursor;
        private int _resets;

        public Scene(int seed)
        {
            Model = new(SplitModel.States, 2, seed);
            _silos = [Model.NewSilo(), Model.NewSilo(options => options.DeleteStateOnClear = seed % 2 == 0)];
        }

        public SplitModel Model { get; }

        public IRaftStorageCatalog Catalog => OnAnySilo<IRaftStorageCatalog>();

        public int Rows =>
            Enumerable
                .Range(0, 2)
                .Sum(group =>
                    Model[group].Rows.Count(static row => FeedRows.RowKinds.Any(kind => kind.Tag == row.Key[0]))
                );

        public void ContinueAt(Scene other)
        {
            _copy = other._copy;
            _cursor = other._cursor;
        }

        public void Sweep(TimeSpan later, TimeSpan retention)
        {
            var sweep = FeedRows.SweepOf(DateTimeOffset.UtcNow + later, retention);
            foreach (var group in (ModelGroup[])[Model[0], Model[1]])
            {
                while (!group.Query(sweep).IsEmpty)
                {
                    group.Apply(sweep);
                }
            }
        }

        // More than a page for each group.
        public async Task FillAsync(int first)
        {
            for (var key = first; key < first + 80; key++)
            {
                await SetAsync(key, new string('x', 5000));
            }
        }

        public async Task SetAsync(int key, string? text)
        {
            var storage = OnAnySilo<IGrainStorage>();
            var state = new GrainState<Cart>();
            await storage.ReadStateAsync("s", IndexSilo.GrainOf(key), state);
            state.State = new Cart(text ?? "");
            await (
                text is null
                    ? storage.ClearStateAsync("s", IndexSilo.GrainOf(key), state)
                    : storage.WriteStateAsync("s", IndexSilo.GrainOf(key), state)
            );
        }

        public async Task<bool> PullAsync()
        {
            var page = await Catalog.ChangesAsync(_cursor);
            _resets += page.IsReset ? 1 : 0;
            _copy = page.IsReset ? [] : _copy;
            foreach (var change in page.Changes)
            {
                _copy[change.GrainId] = change.Record?.ETag;
            }

            _cursor = page.Cursor;
            return page.HasMore;
        }

        public async Task ExpectEqualAsync(int resets)
        {
            for (var hasMore = true; hasMore; )
            {
                hasMore = await PullAsync();
            }

            var stored = await Catalog
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Select(static one => $"{one.GrainId} {one.ETag}")
                .ToListAsync();
            var copied = _copy
                .Where(static one => one.Value is not null)
                .Select(static one => $"{one.Key} {one.Value}");
            Assert.Equal(stored, copied.Order(StringComparer.Ordinal));
            Assert.Equal(resets, _resets);
        }

        private T OnAnySilo<T>()
            where T : notnull => _silos[Model.Order.Random.Next(2)].GetRequiredKeyedService<T>(SplitModel.States);
    }
}
