using System.Text.RegularExpressions;

namespace Orleans.Raft.Testing;

/// <summary>What decides whether a failed test may be repeated (docs/internals/testing.md#flaky-tests).</summary>
/// <param name="Method">The name of the test's method.</param>
/// <param name="Errors">The types, messages and stack traces of its exceptions, with the inner ones.</param>
internal sealed partial record TestFailure(string Method, string Errors)
{
    /// <summary>The values of the test's trait <c>Verdict</c>.</summary>
    public IReadOnlyCollection<string> Verdicts { get; init; } = [];

    public bool IsOnRealTime { get; init; }

    /// <summary>A line of a log that reports a broken invariant.</summary>
    public string? BrokenInvariant { get; init; }

    /// <summary>Null if the test may be repeated.</summary>
    public string? WhyFinal =>
        Errors.Contains(nameof(SafetyViolationException), StringComparison.Ordinal) ? "it is a verdict on safety"
        : Safety.ReportsBrokenInvariant(Errors) ? "its error reports a broken invariant"
        : BrokenInvariant is not null ? $"a log reports a broken invariant: {BrokenInvariant}"
        : Verdicts.Any(static verdict => verdict != "Safety") ? "its trait Verdict makes every failure final"
        : IsAboutSafety && FailedAssertion().IsMatch(Errors) ? "an assertion has failed in a test of safety"
        : !IsOnRealTime ? "it does not run on real time"
        : null;

    // The name is a second line of defense, for a test whose author forgot the trait.
    private bool IsAboutSafety => Verdicts.Count > 0 || PromiseOfSafety().IsMatch(Method);

    [GeneratedRegex(@"^Xunit\.Sdk\.\w+:", RegexOptions.Multiline)]
    private static partial Regex FailedAssertion();

    [GeneratedRegex(
        "acknowledged|linearizable|los(e|es|ing)_no|(nothing|no_[a-z]+)_is_lost|survive|money|fence[sd]",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex PromiseOfSafety();
}
