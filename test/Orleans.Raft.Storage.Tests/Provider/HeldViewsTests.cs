using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Views that stay open between queries: a fixed number, as they were, and not for ever.</summary>
public sealed class HeldViewsTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly MemoryStateStore _store = new();
    private readonly OpenViews _views;

    public HeldViewsTests() => _views = new OpenViews(_store, _time);

    [Fact]
    public async Task A_view_that_nobody_uses_is_closed_and_one_that_is_used_stays()
    {
        await PutAsync(1, "old");
        var (used, idle) = (_views.Open(1), _views.Open(1));
        await PutAsync(2, "new");
        for (var step = 0; step < 8; step++)
        {
            _time.Advance(OpenViews.IdleLimit / 4);
            Assert.Equal("old", Read(_views.Find(used.Id)));
        }

        Assert.Throws<StateElsewhereException>(() => _views.Find(idle.Id));
        Assert.Equal(1, used.Index);
        _time.Advance(OpenViews.IdleLimit * 2);
        Assert.Throws<StateElsewhereException>(() => Read(used));
    }

    [Fact]
    public void Too_many_views_and_views_of_a_stopped_replica_are_refused()
    {
        var ends = new List<long>();
        _views.Emptied += ends.Add;
        var open = Enumerable.Range(0, OpenViews.MaxViews).Select(_ => _views.Open(1)).ToList();
        Assert.Throws<StateElsewhereException>(() => _views.Open(1));
        open.ForEach(view => _views.Close(view.Id));
        Assert.Equal([1], ends);
        var last = _views.Open(1);
        _views.Stop();
        Assert.Throws<StateElsewhereException>(() => Read(last));
        Assert.Throws<StateElsewhereException>(() => _views.Open(1));
    }

    [Fact]
    public void A_view_is_closed_when_its_first_page_fails_and_stays_when_a_later_one_does()
    {
        var (failed, read) = (_views.Open(1), _views.Open(1));
        using (var first = _views.BeginPage(read))
        {
            first.Complete("page");
        }

        _views.BeginPage(failed).Dispose();
        _views.BeginPage(read).Dispose();
        Assert.Throws<StateElsewhereException>(() => _views.Find(failed.Id));
        Assert.Same(read, _views.Find(read.Id));
    }

    [Fact]
    public void Views_whose_first_page_reached_nobody_make_room_after_5_s()
    {
        for (var view = 0; view < OpenViews.MaxViews; view++)
        {
            OpenAndAnswer();
        }

        _time.Advance(TimeSpan.FromSeconds(4));
        Assert.Throws<StateElsewhereException>(() => _views.Open(1));
        _time.Advance(TimeSpan.FromSeconds(1));
        _views.Open(1);
    }

    [Fact]
    public void No_room_is_made_by_a_paused_export_a_reader_that_goes_on_or_a_first_page_that_is_being_read()
    {
        var (export, reader, slow, left) = (OpenAndAnswer(), OpenAndAnswer(), _views.Open(1), OpenAndAnswer());
        _views.Find(export.Id, mayPause: true);
        _views.Find(left.Id, mayPause: false);
        _time.Advance(TimeSpan.FromSeconds(30));
        Read(_views.Find(reader.Id, mayPause: false));
        for (var view = 4; view < OpenViews.MaxViews; view++)
        {
            OpenAndAnswer();
        }

        _views.Open(1);
        Assert.Throws<StateElsewhereException>(() => Read(left));
        Assert.Throws<StateElsewhereException>(() => _views.Open(1));
        _views.BeginPage(slow).Complete("page");
        Assert.Throws<StateElsewhereException>(() => _views.Open(1));
    }

    private QueryView OpenAndAnswer()
    {
        var view = _views.Open(1);
        using var page = _views.BeginPage(view);
        return page.Complete(view);
    }

    private static string Read(QueryView view)
    {
        var text = "";
        view.Scan(default, row =>
        {
            text += System.Text.Encoding.UTF8.GetString(row.Value);
            return true;
        });
        return text;
    }

    private async Task PutAsync(long index, string text)
    {
        var batch = new StateBatch(_store, 1)
        {
            Applied = new AppliedState(new EntryId(1, index), ConfState.Of([new ReplicaId(1)])),
        };
        batch.Put(StateKeys.OfUser([1]), System.Text.Encoding.UTF8.GetBytes(text));
        await _store.WriteAsync(batch);
    }
}
