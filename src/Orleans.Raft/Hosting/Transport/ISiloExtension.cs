namespace Orleans.Raft.Hosting;

/// <summary>
/// A part of another package that exchanges questions with its counterparts on other silos. It uses Raft's endpoint, so
/// it works without the grain directory, passes call filters as Raft's calls do, and is closed to external clients.
/// </summary>
internal interface ISiloExtension
{
    /// <summary>Answers another silo's question; null if the question is not known.</summary>
    Task<string?> AnswerAsync(string question);
}
