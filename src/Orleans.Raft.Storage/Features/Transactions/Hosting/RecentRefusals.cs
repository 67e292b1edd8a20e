using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// The latest commits that the storage has refused to this silo's managers. The <see cref="TransactionFilter"/> asks for
/// them at once. A caller of <c>RunTransaction</c> has no such filter, and finds the cause in the log.
/// </summary>
internal sealed partial class RecentRefusals(ILogger logger)
{
    private const int MaxCount = 1024;

    private readonly ConcurrentQueue<OrleansTransactionAbortedException> _latest = new();

    public void Add(GrainId manager, OrleansTransactionAbortedException refusal)
    {
        LogRefused(logger, manager.Type, refusal.Message);
        _latest.Enqueue(refusal);
        if (_latest.Count > MaxCount)
        {
            _latest.TryDequeue(out _);
        }
    }

    public OrleansTransactionAbortedException? Find(string id) =>
        _latest.FirstOrDefault(one => one.TransactionId == id);

    [LoggerMessage(2, LogLevel.Warning, "Grain type {GrainType}: the storage has refused a commit. {Reason}")]
    private static partial void LogRefused(ILogger logger, GrainType grainType, string reason);
}
