using Xunit;

namespace Orleans.Raft.Simulation;

[Trait("Suite", "Slow")]
public sealed class MutantListTests
{
    [Fact]
    public async Task Every_bug_of_the_kill_list_can_still_be_planted()
    {
        var printed = await MutantTests.Table.RunAsync("--list");
        Assert.True(printed.EndsWith("exit code 0", StringComparison.Ordinal), printed);
    }
}
