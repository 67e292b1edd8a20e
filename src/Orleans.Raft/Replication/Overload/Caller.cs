namespace Orleans.Raft.Replication;

/// <summary>What is known of the work that makes a request. The default is a caller of which nothing is known.</summary>
/// <param name="IsUnrepeated">Nothing would repeat the work after a rejection, so it is rejected last.</param>
/// <param name="TimeLeft">How much longer the caller waits for its own answer.</param>
internal readonly record struct Caller(bool IsUnrepeated = false, TimeSpan? TimeLeft = null)
{
    /// <summary>Work such as a deactivation or a reminder's tick.</summary>
    public static Caller Unrepeated => new(IsUnrepeated: true);
}
