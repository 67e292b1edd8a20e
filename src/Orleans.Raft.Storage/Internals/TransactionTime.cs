using System.Reflection;
using Orleans.Transactions;

namespace Orleans.Raft;

/// <summary>The time that Orleans has given a transaction: 10 s, or 30 minutes if it began under a debugger.</summary>
internal static class TransactionTime
{
    private static readonly Func<TransactionInfo, TimeSpan>? Getter = typeof(TransactionInfo)
        .GetProperty(
            "Timeout",
            BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic,
            null,
            typeof(TimeSpan),
            [],
            null
        )
        ?.GetMethod?.CreateDelegate<Func<TransactionInfo, TimeSpan>>();

    /// <summary>Zero with Orleans 10.3, whose transactions do not carry their time.</summary>
    public static TimeSpan Of(TransactionInfo info) => Getter?.Invoke(info) ?? TimeSpan.Zero;
}
