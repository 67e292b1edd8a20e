using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Imports of objects and records in batches, and listings of some of them.</summary>
public sealed class BulkImportTests : IDisposable
{
    private readonly FakeRaftGroups _groups = new() { Count = 2 };
    private readonly ServiceProvider _services;

    public BulkImportTests() => _services = _groups.Services(options => options.Indexes.Add(IndexSilo.ByText));

    private IRaftStorageCatalog Catalog => _services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");

    public void Dispose() => _services.Dispose();

    [Fact]
    public async Task Objects_are_written_in_batches_and_a_lost_answer_changes_no_count()
    {
        var reports = new List<long>();
        var options = new RaftImportOptions
        {
            Mode = RaftImportMode.RestoreCleared,
            Progress = new Reported(counts => reports.Add(counts.Read)),
        };
        _groups.NextProposal = FakeRaftGroups.Fate.IsAppliedButUnanswered;

        var counts = await Catalog.ImportAsync("s", CartsOf("cart", Enumerable.Range(0, 5000)), options);

        Assert.Equal(new RaftImportProgress(5000, 5000, 0, 0), counts);
        Assert.Equal([1024, 2048, 3072, 4096, 5000], reports);
        Assert.InRange(_groups.Applied, 1, 50);
        Assert.Equal(5000, await Catalog.ExportAsync().CountAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task By_default_existing_cleared_and_erased_states_are_left_alone_and_reported(bool isDryRun)
    {
        await Catalog.ImportAsync("s", CartsOf("cart", [1, 2]));
        var cleared = await Catalog.ReadAsync(IdOf("cart", 2), "s", RaftReadOptions.Linearizable, default);
        await _services
            .GetRequiredKeyedService<IGrainStorage>("raft")
            .ClearStateAsync("s", IdOf("cart", 2), new GrainState<Cart> { ETag = cleared!.ETag });
        var router = _services.GetRequiredKeyedService<GroupRouter>("raft");
        await ErasedKeys.AddAsync(
            router,
            ErasureEntry.Of(Guid.Empty, GrainType.Create("cart"), "3"u8.ToArray()),
            default
        );
        await ErasedKeys.AddAsync(
            router,
            ErasureEntry.Of(Guid.Empty, GrainType.Create("other"), "5"u8.ToArray()),
            default
        );
        await ErasedKeys.AddAsync(router, ErasureEntry.Of(Guid.Empty, type: null, "4"u8.ToArray()), default);

        var skipped = new List<RaftSkippedState>();
        var options = new RaftImportOptions { DryRun = isDryRun, OnSkipped = skipped.Add };
        var counts = await Catalog.ImportAsync("s", CartsOf("cart", [1, 2, 3, 30, 41, 5]), options);

        Assert.Equal(new RaftImportProgress(6, 2, 0, 1) { Cleared = 1, Erased = 2 }, counts);
        Assert.Equal(["1 Kept", "2 Cleared", "3 Erased", "5 Erased"], skipped.Select(one => $"{one.Row} {one.Reason}"));
        Assert.Equal(isDryRun ? "cart/1" : "cart/1 cart/30 cart/5", await ListAsync(null, null));
    }

    [Theory]
    [InlineData(RaftImportMode.AddMissing)]
    [InlineData(RaftImportMode.Replace)]
    public async Task A_running_import_writes_no_grain_that_was_erased_since_it_began(RaftImportMode mode)
    {
        var router = _services.GetRequiredKeyedService<GroupRouter>("raft");

        var counts = await Catalog.ImportAsync("s", RowsAsync(), new() { Mode = mode });

        Assert.Equal(new RaftImportProgress(1124, 1074, 0, 0) { Erased = 50 }, counts);
        Assert.Equal("", await ListAsync(null, "77"));

        async IAsyncEnumerable<(GrainId, Cart)> RowsAsync()
        {
            await foreach (var row in CartsOf("cart", Enumerable.Range(10_000, 1024)))
            {
                yield return row;
            }

            // The first chunk is written, so the import has read the erased keys.
            await Until.AsyncTrue(async () => await Catalog.ExportAsync().CountAsync(), static count => count == 1024);
            await ErasedKeys.AddAsync(router, ErasureEntry.Of(Guid.Empty, type: null, "77"u8.ToArray()), default);
            await foreach (var row in CartsOf("cart", Enumerable.Range(7650, 100)))
            {
                yield return row;
            }
        }
    }

    // An entry without an id and a time is as release 0.7.0 has left it.
    [Fact]
    public async Task An_undated_erasure_applies_only_to_the_backups_that_lack_it()
    {
        using var before = new MemoryStream();
        using var after = new MemoryStream();
        await Catalog.ImportAsync("s", CartsOf("cart", [1, 2]));
        await Catalog.BackupAsync(before);
        var router = _services.GetRequiredKeyedService<GroupRouter>("raft");
        await ErasedKeys.AddAsync(router, ErasureEntry.Of(Guid.Empty, type: null, "1"u8.ToArray()), default);
        await Catalog.BackupAsync(after);

        foreach (var (backup, written) in new[] { (before, 1), (after, 2) })
        {
            backup.Position = 0;
            var counts = await Catalog.RestoreAsync(backup, RaftImportMode.Replace);
            Assert.Equal((written, 2 - written), (counts.Written, counts.Erased));
        }
    }

    [Fact]
    public async Task An_unreadable_row_is_refused_and_the_others_are_written()
    {
        await Catalog.ImportAsync("s", CartsOf("cart", [1]));
        var good = (await Catalog.ExportAsync().SingleAsync()).Payload;
        RaftStateRecord[] records = [new(IdOf("cart", 2), "s", new byte[] { 255 }), new(IdOf("cart", 3), "s", good)];

        var refusal = await Assert.ThrowsAsync<RaftException>(() => Catalog.ImportAsync(records.ToAsyncEnumerable()));

        Assert.Matches("(?s)1 written.*1 refused.*Row 1, state 's' of cart/2.*cannot be read", refusal.Message);
        Assert.Equal("cart/1 cart/3", await ListAsync(null, null));
    }

    [Fact]
    public async Task The_feed_has_each_state_of_a_batch_once()
    {
        var page = await Catalog.ChangesAsync(cursor: null);
        await Catalog.ImportAsync("s", CartsOf("cart", Enumerable.Range(0, 1500)));
        var changed = new List<GrainId>();
        while (page.HasMore)
        {
            page = await Catalog.ChangesAsync(page.Cursor);
            changed.AddRange(page.Changes.Select(static one => one.GrainId));
        }

        Assert.Equal(1500, changed.Count);
        Assert.Equal(1500, changed.Distinct().Count());
    }

    [Fact]
    public async Task The_rows_before_a_failure_of_the_source_are_written()
    {
        var rows = CartsOf("cart", [1, 2, 3]).Select(row => row.Item2.Text == "3" ? throw new IOException() : row);
        await Assert.ThrowsAsync<IOException>(() => Catalog.ImportAsync("s", rows));
        Assert.Equal("cart/1 cart/2", await ListAsync(null, null));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_import_that_is_canceled_or_loses_its_groups_resumes_after_its_last_report(bool isCanceled)
    {
        const int Rows = 20_000;
        using var stop = new CancellationTokenSource();
        RaftImportProgress last = default;
        var options = new RaftImportOptions
        {
            Progress = new Reported(counts =>
            {
                last = counts;
                _groups.BeforeRequest = _ =>
                    isCanceled ? stop.CancelAsync() : throw new RaftUnavailableException("No leader.");
            }),
        };

        var failure = await Record.ExceptionAsync(() =>
            Catalog.ImportAsync("s", CartsOf("cart", Enumerable.Range(0, Rows)), options, stop.Token)
        );

        Assert.IsAssignableFrom(
            isCanceled ? typeof(OperationCanceledException) : typeof(RaftUnavailableException),
            failure
        );
        Assert.InRange(last.Read, 1, Rows - 1);
        Assert.Equal(last.Read, last.Written);
        _groups.BeforeRequest = null;
        await Catalog.ImportAsync("s", CartsOf("cart", Enumerable.Range(0, Rows).Skip((int)last.Read)));
        Assert.Equal(Rows, await Catalog.ExportAsync().CountAsync());
    }

    [Fact]
    public async Task A_pull_that_fails_at_any_request_is_repeated_with_its_cursor()
    {
        await Assert.ThrowsAsync<ArgumentException>(() => Catalog.ChangesAsync("no cursor"));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Catalog.ChangesAsync(null, new(canceled: true)));
        var cursor = (await Catalog.ChangesAsync(cursor: null)).Cursor;
        await Catalog.ImportAsync("s", CartsOf("cart", [1, 2, 3]));

        // Each of the two groups is asked before and after its states.
        foreach (var failing in Enumerable.Range(1, 4 + 3))
        {
            var requests = 0;
            _groups.BeforeRequest = _ =>
                Interlocked.Increment(ref requests) == failing
                    ? throw new RaftUnavailableException("No leader.")
                    : Task.CompletedTask;
            await Assert.ThrowsAsync<RaftUnavailableException>(() => Catalog.ChangesAsync(cursor));
            _groups.BeforeRequest = null;
            Assert.Equal(3, (await Catalog.ChangesAsync(cursor)).Changes.Count);
        }
    }

    [Fact]
    public async Task A_listing_that_is_canceled_or_loses_its_groups_throws_instead_of_ending_early()
    {
        await Catalog.ImportAsync("s", CartsOf("cart", [1, 2, 3]));
        Func<CancellationToken, IAsyncEnumerable<RaftStateRecord>>[] listings =
        [
            token => Catalog.ReadAllAsync(null, "1", RaftReadOptions.Linearizable, token),
            token => Catalog.ExportAsync(null, "1", null, token),
        ];
        await Assert.AllAsync(listings, static list =>
            Assert.ThrowsAnyAsync<OperationCanceledException>(() => list(new(canceled: true)).CountAsync().AsTask())
        );
        _groups.BeforeRequest = static _ => throw new RaftUnavailableException("No leader.");
        await Assert.AllAsync(listings, static list =>
            Assert.ThrowsAsync<RaftUnavailableException>(() => list(default).CountAsync().AsTask())
        );
    }

    [Fact]
    public async Task A_listing_by_type_and_prefix_skips_the_other_states()
    {
        foreach (var (type, name) in new[] { ("a", "s"), ("b", "s"), ("b", "t"), ("bb", "s") })
        {
            await Catalog.ImportAsync(name, CartsOf(type, Enumerable.Range(0, 3000)));
        }

        Assert.Equal("a/777 b/777 b/777 bb/777", await ListAsync(null, "777"));
        Assert.Equal("b/2999 b/2999", await ListAsync("b", "2999"));
        Assert.Equal(1111, (await ListAsync("bb", "1")).Split(' ').Length);
        Assert.Equal(6000, (await ListAsync("b", null)).Split(' ').Length);
        Assert.Equal("", await ListAsync("c", null));

        // Pages of one record make each state that is read a request.
        var reads = 0;
        _groups.BeforeRequest = _ => Task.FromResult(Interlocked.Increment(ref reads));
        var owners = await _services.GetRequiredKeyedService<GroupRouter>("raft").OwnersAsync(default);
        var range = new StateRange(null, "777"u8.ToArray());
        Assert.Equal(4, await range.ReadAsync(owners, 1, RaftReadOptions.Linearizable, default).CountAsync());
        Assert.InRange(reads, 1, 40);
    }

    private static GrainId IdOf(string type, int key) => GrainId.Create(type, $"{key}");

    private static IAsyncEnumerable<(GrainId, Cart)> CartsOf(string type, IEnumerable<int> keys) =>
        keys.Select(key => (IdOf(type, key), new Cart($"{key}"))).ToAsyncEnumerable();

    // Both listings must agree.
    private async Task<string> ListAsync(string? type, string? prefix)
    {
        GrainType? grainType = type is null ? null : GrainType.Create(type);
        var listed = await Catalog.ReadAllAsync(grainType, prefix, RaftReadOptions.Linearizable, default).ToListAsync();
        var exported = await Catalog.ExportAsync(grainType, prefix, null, default).ToListAsync();
        Assert.Equal(listed.Select(one => $"{one}").Order(), exported.Select(one => $"{one}").Order());
        return string.Join(' ', listed.Select(one => one.GrainId));
    }

    private sealed class Reported(Action<RaftImportProgress> report) : IProgress<RaftImportProgress>
    {
        public void Report(RaftImportProgress value) => report(value);
    }
}
