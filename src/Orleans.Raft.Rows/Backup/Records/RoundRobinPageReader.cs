using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Reads the views of a family's groups in turns, a page at a time.</summary>
/// <remarks>
/// A view gives its pages one after the other, so only different groups can be read at once. And a restore writes the
/// records in the order of the file, so pages that alternate keep many groups busy there too. Groups don't know their
/// number of records. But slots are hashes, so the first group gets more turns, and its size predicts the others'.
/// </remarks>
/// <param name="groups">The views.</param>
/// <param name="read">Gives the pages of one, at least one.</param>
internal sealed class RoundRobinPageReader(
    IReadOnlyList<BarrierView> groups,
    Func<BarrierView, CancellationToken, IAsyncEnumerable<BarrierViewPage>> read
)
{
    // Each group that takes turns keeps a page in memory.
    private const int MaxGroups = 32;
    private const int MaxReads = 4;
    private const int MaxReadsWithFirst = 2;

    private readonly int _slots = groups.Sum(static group => group.Slots);
    private readonly (long Records, bool IsFinished)[] _progress = new (long, bool)[groups.Count];
    private (long Records, int Slots) _finished;
    private long _records;

    /// <summary>How many groups are finished, counted from the first one up to one that is not.</summary>
    public int Finished { get; private set; }

    /// <summary>The estimated share of all records that is read; 0 until a group with records is finished.</summary>
    public double Share =>
        _finished.Records == 0 ? 0 : Math.Min(1, (double)_records / _finished.Records * _finished.Slots / _slots);

    public async IAsyncEnumerable<BarrierViewPage> ReadAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var waiting = new List<View>();
        var reading = new Queue<(View View, Task Next)>();
        var opened = 0;
        try
        {
            for (StartReads(); reading.TryPeek(out var first); )
            {
                await first.Next;
                var view = reading.Dequeue().View;
                var page = first.View.Pages.Current;
                Count(view.Place, page);
                if (page.IsLast)
                {
                    await view.Pages.DisposeAsync();
                }
                else
                {
                    waiting.Insert(view.Place == 0 ? 0 : waiting.Count, view);
                }

                StartReads();
                yield return page;
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(reading.Select(static one => one.Next))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var view in waiting.Concat(reading.Select(static one => one.View)))
            {
                await view.Pages.DisposeAsync();
            }
        }

        void StartReads()
        {
            for (; opened < groups.Count && waiting.Count + reading.Count < MaxGroups; opened++)
            {
                waiting.Add(new(opened, read(groups[opened], stop.Token).GetAsyncEnumerator(stop.Token)));
            }

            while (waiting is [var view, ..] && reading.Count < (Finished == 0 ? MaxReadsWithFirst : MaxReads))
            {
                waiting.RemoveAt(0);
                reading.Enqueue((view, view.Pages.MoveNextAsync().AsTask()));
            }
        }
    }

    private void Count(int place, BarrierViewPage page)
    {
        _records += page.Records.Count;
        _progress[place] = (_progress[place].Records + page.Records.Count, page.IsLast);
        if (page.IsLast)
        {
            _finished = (_finished.Records + _progress[place].Records, _finished.Slots + groups[place].Slots);
        }

        while (Finished < groups.Count && _progress[Finished].IsFinished)
        {
            Finished++;
        }
    }

    private sealed record View(int Place, IAsyncEnumerator<BarrierViewPage> Pages);
}
