using System;
using System.Threading;
using System.Threading.Tasks;

namespace Orleans.Raft.Core;

/// <summary>One line for each entry of src/BannedSymbols.txt. The analyzer ignores an entry that is misspelt.</summary>
internal static class UsesEachSymbol
{
    public static object[] Use(
        TimeSpan span,
        CancellationTokenSource source,
        SemaphoreSlim gate,
        Task<int> task,
        CancellationToken token
    ) =>
        [
            TimeProvider.System,
            DateTime.Now,
            DateTime.UtcNow,
            DateTime.Today,
            DateTimeOffset.Now,
            DateTimeOffset.UtcNow,
            Environment.TickCount,
            Environment.TickCount64,
            System.Diagnostics.Stopwatch.GetTimestamp(),
            new Timer(_ => { }),
            new System.Timers.Timer(),
            new PeriodicTimer(span),
            new CancellationTokenSource(span),
            new CancellationTokenSource(1),
            () => source.CancelAfter(span),
            () => source.CancelAfter(1),
            Task.Delay(span),
            Task.Delay(span, token),
            Task.Delay(1),
            Task.Delay(1, token),
            gate.WaitAsync(span),
            gate.WaitAsync(span, token),
            gate.WaitAsync(1),
            gate.WaitAsync(1, token),
            ((Task)task).WaitAsync(span),
            ((Task)task).WaitAsync(span, token),
            task.WaitAsync(span),
            task.WaitAsync(span, token),
            Guid.NewGuid(),
            Guid.CreateVersion7(),
            Guid.CreateVersion7(default),
            Random.Shared,
            new Random(),
            System.Security.Cryptography.RandomNumberGenerator.GetInt32(2),
            GC.GetGCMemoryInfo(),
            Thread.CurrentThread,
            TaskCreationOptions.LongRunning,
        ];
}
