using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Wire;

public sealed class WireTextsTests
{
    [Fact]
    public void The_texts_that_older_releases_compare_keep_their_wording()
    {
        Assert.Equal("does not support requests of this kind", WireTexts.Unsupported);
        Assert.Equal("the catalog has changed meanwhile", WireTexts.CatalogOutdated);
        Assert.Equal("its store has failed", WireTexts.StoreFailed);
        Assert.Equal("knows no leader", WireTexts.KnowsNoLeader);
        Assert.Equal("hangs", WireTexts.Hangs);
        Assert.Equal("the process can open no more files", WireTexts.NoFiles);
    }
}
