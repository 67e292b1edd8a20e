using ClusteringSilo;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>A process of the program ClusteringSilo, which reports events among its answers.</summary>
internal sealed class SiloProcess : Child
{
    public SiloProcess(SiloArguments arguments)
        : this(arguments.Name, arguments.ToString()) { }

    public SiloProcess(
        string name,
        string arguments,
        IReadOnlyDictionary<string, string>? environment = null,
        string folder = ""
    )
        : base(Programs.Command(SiloPrograms.Clustering, arguments, environment, folder)) =>
        (Name, IsSilo, Limit) = (name, true, TimeSpan.FromSeconds(90));

    public Task<string> WaitUntilActiveAsync() =>
        WaitForAsync(static line => line.StartsWith("active ", StringComparison.Ordinal));

    /// <summary>Calls a grain from this silo, and says on which one it lives.</summary>
    public Task<string> CallAsync(string key) => AskAsync($"call {key}");

    /// <summary>Sends it a line, and waits for the answer, skipping events. Fails if the process has ended.</summary>
    public new async Task<string> AskAsync(string question)
    {
        const string Start = "answer ";
        return await TrySendAsync(question)
            ? (await WaitForAsync(static line => line.StartsWith(Start, StringComparison.Ordinal)))[Start.Length..]
            : throw new IOException($"{Name} has ended. Output:\n{Output}");
    }

    /// <summary>The last event that it has reported with such a start; null if there is none.</summary>
    public string? Last(string start) =>
        Array
            .FindLast(Lines, line => line.StartsWith(AnswerMark + start, StringComparison.Ordinal))
            ?[AnswerMark.Length..];
}
