using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.History;

internal static class HistoryAssertions
{
    private static readonly TimeSpan SearchLimit = TimeSpan.FromSeconds(30);

    /// <summary>Fails unless the history of every key is linearizable, and prints those that are not.</summary>
    public static void AssertLinearizable(this HistoryLog log, ITestOutputHelper output, int seed)
    {
        Safety.Holds(log.Oddities.Count == 0, $"seed {seed}\n{string.Join('\n', log.Oddities)}");
        var results = log.Judge(SearchLimit);
        var wrong = results.Where(static result => result.Result.Verdict is not HistoryVerdict.Linearizable).ToList();
        foreach (var (key, result) in wrong)
        {
            output.WriteLine($"{key}: {result.Verdict}. {result.Explanation}");
            output.WriteLine(string.Join('\n', log.Of(key).OrderBy(static operation => operation.Invoked)));
        }

        output.WriteLine($"{results.Count} keys judged");
        Safety.Holds(wrong.Count == 0, $"seed {seed}: {string.Join(", ", wrong.Select(static result => result.Key))}");
        Assert.NotEmpty(results);
    }
}
