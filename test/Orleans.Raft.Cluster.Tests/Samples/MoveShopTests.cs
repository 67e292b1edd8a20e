using System.Globalization;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Samples;

/// <summary>
/// The sample's listings find every state in the real servers, with keys of each kind, and beside those of another provider.
/// All silos are killed during the move, and no acknowledged write is lost.
/// </summary>
[Trait("Suite", "Nightly")]
[Trait("Verdict", "Safety")]
public sealed class MoveShopTests
{
    [SkippableTheory]
    [InlineData("redis")]
    [InlineData("postgresql")]
    public async Task A_running_shop_moves_from_a_database_and_back(string kind)
    {
        await using var server = await DatabaseServer.StartAsync(kind);
        await MoveAsync(kind, server.Connection);
    }

    [SkippableFact]
    public async Task A_running_shop_moves_from_blobs_and_back()
    {
        await using var server = await AzureServer.StartAsync();
        await MoveAsync("blob", AzureServer.ConnectionStringFor(server.Endpoint, AzureServer.Key));
    }

    private static async Task MoveAsync(string kind, string connection)
    {
        using var data = new TemporaryDirectory();
        var arguments = $"{kind} \"{connection}\" \"{data.Path}\" {SampleRun.FreePorts()}";
        await using var killed = SampleRun.Start("MoveShop", arguments);
        await killed.WaitForLineAsync("The move has started");

        // The old storage lags, so only Raft has the last writes.
        await killed.WaitForLineAsync("Alice has");
        await killed.KillAsync();
        var output = killed.Output + await SampleRun.ToEndAsync("MoveShop", arguments);
        var acknowledged = LastCount(killed.Output, "Alice has ");
        Assert.InRange(LastCount(output, "Alice begins with "), acknowledged, acknowledged + 25);
        string[] lines =
        [
            "93 states can be moved, 0 are under way, and 0 have failed.",
            "The listing has missed 0 states that were used.",
            "No call has failed, and the old storage lacks 0 of Alice's items.",
            "Bob's cart, which was emptied in Raft, has 0 items there.",
        ];
        Assert.True(lines.SequenceEqual(output.Split('\n').Intersect(lines)), output);
        Assert.Matches(@"9[12] states are equal in both storages, \d are under way, and 0 have failed", output);
    }

    private static int LastCount(string output, string before) =>
        int.Parse(output.Split(before)[^1].Split(' ')[0], CultureInfo.InvariantCulture);
}
