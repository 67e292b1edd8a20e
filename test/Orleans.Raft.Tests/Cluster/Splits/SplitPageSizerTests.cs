using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A split's pace against writers that change rows at a steady rate.</summary>
public sealed class SplitPageSizerTests
{
    private const int Page = 1 << 20;
    private const long Total = 1000L * Page;

    private static readonly TimeSpan PageTime = TimeSpan.FromMilliseconds(100);

    /// <param name="written">The writers' bytes, as a share of what a driver without rests copies in the same time.</param>
    /// <param name="leastRest">The least share of its time for which the split rests.</param>
    [Theory]
    [InlineData(0.01, 0.79)]
    [InlineData(0.1, 0.79)]
    [InlineData(0.3, 0.6)]
    [InlineData(0.8, 0.3)]
    public void A_split_rests_as_long_as_its_writers_let_it_and_ends_with_a_small_round(
        double written,
        double leastRest
    )
    {
        var pace = new SplitPageSizer(Page, Page, TimeSpan.FromSeconds(3));
        var (bytes, all, rested, rounds) = (Total, TimeSpan.Zero, TimeSpan.Zero, 0);
        for (var isShort = false; !isShort && rounds < 100; rounds++)
        {
            var pages = (int)((bytes + Page - 1) / Page);
            var rests = pages == 1 ? TimeSpan.Zero : (pages - 1) * Rest(pace);
            var took = (PageTime * bytes / Page) + rests;
            isShort = pace.IsShort(pages, bytes, rounds == 0 ? null : took);
            (bytes, all, rested) = (
                Math.Min(Total, (long)(took / PageTime * written * Page)),
                all + took,
                rested + rests
            );
        }

        Assert.InRange(bytes, 0, Page);
        Assert.InRange(rested / all, leastRest, 1 - Pacer.LeastShare);
    }

    [Fact]
    public void A_round_that_does_not_end_ceases_to_rest_within_an_hour()
    {
        var pace = new SplitPageSizer(Page, Page, TimeSpan.FromSeconds(3));

        var rests = Enumerable.Range(0, 100_000).Select(_ => Rest(pace)).ToList();

        Assert.Equal(TimeSpan.Zero, rests[^1]);
        Assert.InRange(rests.Sum(static rest => rest.TotalMinutes), 10, 60);
    }

    [Fact]
    public void Pages_keep_to_the_limit_of_the_pacer_and_grow_again_without_it()
    {
        var pace = new SplitPageSizer(Page, 4 * Page, TimeSpan.FromSeconds(3));

        pace.OnFullPage(PageTime, Page / 4);
        Assert.Equal((Page / 4, true), (pace.PageBytes, pace.IsLimited));
        pace.OnFullPage(PageTime, int.MaxValue);
        Assert.Equal((Page, false), (pace.PageBytes, pace.IsLimited));
    }

    // As the pacer does with the most restraint.
    private static TimeSpan Rest(SplitPageSizer pace)
    {
        var rest = PageTime * Math.Max(0, (pace.Weight / Pacer.LeastShare) - 1);
        if (rest > TimeSpan.Zero)
        {
            pace.OnYielded(PageTime + rest);
        }

        return rest;
    }
}
