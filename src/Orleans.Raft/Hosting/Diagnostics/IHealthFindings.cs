namespace Orleans.Raft.Hosting;

/// <summary>A feature's part in the health check <c>raft</c>. Each finding degrades the check, and never fails it.</summary>
internal interface IHealthFindings
{
    /// <summary>What needs attention, each with its remedy, in whole sentences.</summary>
    IEnumerable<string> Find();
}
