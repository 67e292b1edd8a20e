using Orleans.Raft.Cluster;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A split's pace against writers that change rows at a steady rate.</summary>
public sealed class SplitPaceTests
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
        var pace = new SplitPace(Page, Page, TimeSpan.FromSeconds(3));
        var (bytes, all, rested, rounds) = (Total, TimeSpan.Zero, TimeSpan.Zero, 0);
        for (var isShort = false; !isShort && rounds < 100; rounds++)
        {
            var pages = (int)((bytes + Page - 1) / Page);
            var rests = pages == 1 ? TimeSpan.Zero : (pages - 1) * pace.RestAfter(PageTime, isCopy: true);
            var took = (PageTime * bytes / Page) + rests;
            isShort = pace.IsShort(pages, bytes, rounds == 0 ? null : took);
            (bytes, all, rested) = (
                Math.Min(Total, (long)(took / PageTime * written * Page)),
                all + took,
                rested + rests
            );
        }

        Assert.InRange(bytes, 0, Page);
        Assert.InRange(rested / all, leastRest, 0.8);
    }

    [Fact]
    public void A_round_that_does_not_end_ceases_to_rest_within_an_hour()
    {
        var pace = new SplitPace(Page, Page, TimeSpan.FromSeconds(3));

        var rests = Enumerable.Range(0, 100_000).Select(_ => pace.RestAfter(PageTime, isCopy: true)).ToList();

        Assert.Equal(TimeSpan.Zero, rests[^1]);
        Assert.InRange(rests.Sum(static rest => rest.TotalMinutes), 10, 60);
    }
}
