using System.Collections.Immutable;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What one silo's configuration says about the voters.</summary>
/// <param name="Candidates">The addresses of the silos that may vote, by name.</param>
/// <param name="Count">How many of them are to vote.</param>
internal sealed record VoterList(ImmutableSortedDictionary<string, string> Candidates, int Count)
{
    /// <summary>The eligible silos' names within the group, in order.</summary>
    public IEnumerable<string> Keys => Candidates.Keys.Select(static name => name.ToLowerInvariant());

    /// <summary>The list of validated options.</summary>
    public static VoterList Of(RaftClusteringOptions options) =>
        Of(ClusteringNodeSettings.Sorted(options.Voters), options.VoterCount);

    /// <summary>A list. Without a count, it has the most voters that its eligible silos allow.</summary>
    public static VoterList Of(ImmutableSortedDictionary<string, string> candidates, int? count) =>
        new(candidates, count ?? LargestCount(candidates.Count));

    /// <summary>The largest of one, three and five that so many silos allow.</summary>
    public static int LargestCount(int silos)
    {
        if (silos >= 5)
        {
            return 5;
        }

        return silos >= 3 ? 3 : 1;
    }

    /// <summary>A list as text. Lists agree if their texts are equal, whatever their addresses.</summary>
    public static string Describe(IEnumerable<string> keys, int count) => $"{count} of [{string.Join(", ", keys)}]";

    /// <inheritdoc/>
    public override string ToString() => Describe(Keys, Count);
}
