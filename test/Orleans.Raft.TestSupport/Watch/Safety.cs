using Xunit.Sdk;

namespace Orleans.Raft.Testing;

/// <summary>
/// Checks whose failure is a verdict on safety, such as a lost write or a history that is not linearizable. Such a
/// failure is a bug even if it happens only once, so <c>test/run</c> never repeats it.
/// </summary>
internal static class Safety
{
    public static void Holds(bool condition, string otherwise)
    {
        if (!condition)
        {
            throw new SafetyViolationException(otherwise);
        }
    }

    /// <summary>Makes a verdict of each assertion that fails.</summary>
    public static void Check(Action assertions)
    {
        try
        {
            assertions();
        }
        catch (XunitException failure)
        {
            throw new SafetyViolationException(failure.Message, failure);
        }
    }

    /// <summary>The same, also for a wait that times out: that is how the loss of an event shows.</summary>
    public static async Task CheckAsync(Func<Task> assertions)
    {
        try
        {
            await assertions();
        }
        catch (Exception failure) when (failure is XunitException or TimeoutException)
        {
            throw new SafetyViolationException(failure.Message, failure);
        }
    }

    /// <summary>A replica catches the exception of a broken invariant, and reports only that it has faulted.</summary>
    public static bool ReportsBrokenInvariant(string text) =>
        text.Contains("InvariantViolation", StringComparison.Ordinal)
        || text.Contains("has faulted", StringComparison.Ordinal);
}
