using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup;

public sealed class ClusterMetadataTests
{
    private const string Stored = """
        {
          "lastGood": null, "turn": null, "restore": null, "damaged": "b1", "later": { "a": [1, 2] },
          "moves": {
            "shop": {
              "phase": 2, "turn": 2, "firstTurn": 1, "isOutward": false, "incarnation": 7, "isSettled": true,
              "copied": 3, "absent": 0, "later": "kept"
            }
          }
        }
        """;

    [Fact]
    public void A_change_keeps_the_members_of_other_features_and_of_later_releases()
    {
        var expected = JsonNode.Parse(Stored)!;
        expected["expiryPause"] = "asked";
        Assert.All([ClusterMetadata.Parse<ClusterMetadata>(Stored), BackupMetadata.Parse(Stored)], metadata =>
            Assert.True(
                JsonNode.DeepEquals(expected, JsonNode.Parse((metadata with { ExpiryPause = "asked" }).Encode()))
            )
        );
    }

    [Fact]
    public void The_eras_of_a_chain_are_read_from_their_stored_name()
    {
        var chain = BackupMetadata.Parse("""{ "chain": { "round": 7, "kept": 5, "last": { "round": 6 } } }""").Chain!;
        Assert.Equal((7u, 6u), (chain.Era, chain.Last!.Era));
    }

    [Fact]
    public void Notes_with_unknown_members_compare_by_value()
    {
        var note = BackupMetadata.Parse(Stored).MoveOf("shop");
        Assert.Equal(note, BackupMetadata.Parse(Stored).MoveOf("shop"));
        Assert.NotEqual(
            note,
            BackupMetadata.Parse(Stored.Replace("kept", "other", StringComparison.Ordinal)).MoveOf("shop")
        );
    }
}
