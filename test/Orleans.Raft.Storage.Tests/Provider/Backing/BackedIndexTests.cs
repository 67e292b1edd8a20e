using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Indexes of states whose payloads are in another storage.</summary>
public sealed class BackedIndexTests
{
    private static readonly StoredIndex Index = new(BackedReplica.Key(0)[..^1], "by-text", 1, []);

    private static readonly IndexRead All = new(
        IndexReadKind.Entries,
        Index.Id,
        IndexRowKeys.Between(IndexKeyKind.Value, IndexKeyKind.Value),
        MaxRows: 10,
        Flags: IndexReadFlags.Complete | IndexReadFlags.Payloads
    );

    private readonly FakeBacking _backing = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_build_leaves_the_payloads_alone_and_queries_fetch_them(bool keepsPayloads)
    {
        var replica = await BuildAsync(keepsPayloads, "c", "a", "b");
        Assert.Equal(3, _backing.Changes.Count);
        Assert.Equal("c", await replica.ReadAsync(0));
        Assert.Equal(["a", "b", "c"], TextsOf((await replica.ReadAsync(All)).Records));

        await replica.WriteAsync(3, WritePrecondition.Absent, "pending");
        var first = await replica.ReadAsync(All with { MaxBytes = 1 });
        Assert.Equal(["a"], TextsOf(first.Records));
        Assert.Equal(["pending"], TextsOf(first.Pending));
        Assert.Equal(["b", "c"], TextsOf((await replica.ReadAsync(All.From(first.Next))).Records));
    }

    [Fact]
    public async Task A_state_that_changes_while_its_payload_is_fetched_does_not_count_as_a_match()
    {
        var replica = await BuildAsync(keepsPayloads: false, "old");
        var version = (await replica.ReadAsync(All)).Records[0].Record.Version;
        var (asked, written) = (new TaskCompletionSource(), new TaskCompletionSource());
        _backing.ReadGate = _ => asked.TrySetResult() ? written.Task : Task.CompletedTask;
        var reading = replica.ReadAsync(All);
        Assert.Same(asked.Task, await Task.WhenAny(asked.Task, reading));
        await replica.WriteAsync(0, WritePrecondition.Exactly(version), "new");
        written.SetResult();
        var found = Assert.Single((await reading).Records);
        Assert.Equal(("new", true), (BackedReplica.Text(found.Record), found.IsUnconfirmed));
    }

    [Fact]
    public async Task Totals_come_from_one_view_and_bring_the_payloads_of_pending_states()
    {
        var replica = await BuildAsync(keepsPayloads: false, "a", "b");
        await replica.WriteAsync(2, WritePrecondition.Absent, "pending");
        var read = All with { Kind = IndexReadKind.Totals, MaxRows = 1, Flags = IndexReadFlags.Complete };
        var first = await replica.ReadAsync(read);
        Assert.Equal(["pending"], TextsOf(first.Pending));

        var last = await replica.ReadAsync(read.From(first.Next) with { View = first.View, Flags = default });
        var totals = new IndexTotals([], default);
        totals.Add(first.Totals);
        totals.Add(last.Totals);
        Assert.Equal((2, true, first.View), (totals.Whole.Entries, last.Next.IsEmpty, last.View));
    }

    private static IEnumerable<string> TextsOf(IEnumerable<IndexedRecord> records) =>
        records.Select(static one => BackedReplica.Text(one.Record));

    // Each text is its own term.
    private async Task<BackedReplica> BuildAsync(bool keepsPayloads, params string[] texts)
    {
        var replica = new BackedReplica(_backing, new MemoryStateStore(), keepsPayloads);
        foreach (var (key, text) in texts.Index())
        {
            await replica.WriteAsync(key, WritePrecondition.Absent, text);
        }

        await replica.SendAsync(new IndexCommand(IndexCommandKind.Define, Index.Id, Index.Encode()));
        var page = await replica.ReadAsync(
            new IndexRead(IndexReadKind.States, Index.Id, MaxRows: 10, Flags: IndexReadFlags.Payloads)
        );
        var states = page.Records.Select(static one => new ComputedIndexKeys(
            one.Position,
            one.Record.Version,
            IndexKeyList.Of([one.Record.Payload.ToArray()])
        ));
        await replica.SendAsync(new IndexCommand(IndexCommandKind.Walk, Index.Id) { States = [.. states] });
        return replica;
    }
}
