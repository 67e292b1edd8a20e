using System.Globalization;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Testing;

/// <summary>Names an operation in a way that holds in every run of a story.</summary>
/// <param name="Grain">The grain's id; or its type and <see cref="AnyKey"/>, for grains whose keys differ between runs.</param>
/// <param name="Kind">A write, a request or an answer of that grain, or a delivery to it.</param>
/// <param name="Number">Counts those, from 1.</param>
internal sealed record StoryOperationId(string Grain, OperationKind Kind, int Number)
{
    public const string AnyKey = "/*";

    public bool IsWrite => Kind is OperationKind.Write;

    public override string ToString() => $"{Grain} {Kind.ToString().ToLowerInvariant()} {Number}";
}

/// <summary>A fault at a point of a story.</summary>
/// <param name="Point">The operation.</param>
/// <param name="Kind">Its fault.</param>
/// <param name="Deactivates">As in <see cref="Injection"/>.</param>
internal sealed record PlannedFault(StoryOperationId Point, FaultKind Kind, bool Deactivates)
{
    /// <summary>
    /// All that can happen at a point. An activation remembers what it has tried to write, which hides many mistakes. So
    /// the unknown outcomes are also tried with its end. For a definite failure, <see cref="FaultKind.Conflict"/> does that.
    /// </summary>
    public static IEnumerable<PlannedFault> AllAt(StoryOperationId point) =>
        from deactivates in (bool[])[false, true]
        from kind in Enum.GetValues<FaultKind>()
        where
            deactivates
                ? point.IsWrite && kind is FaultKind.UnknownApplied or FaultKind.UnknownLost or FaultKind.Late
                : CanHit(kind, point.Kind)
        select new PlannedFault(point, kind, deactivates);

    public override string ToString() => $"{Point}: {Kind}{(Deactivates ? ", then deactivated" : "")}";

    private static bool CanHit(FaultKind fault, OperationKind operation) =>
        fault switch
        {
            FaultKind.Lost => operation is OperationKind.Answer,
            FaultKind.Repeated or FaultKind.Held => operation is OperationKind.Delivery,
            FaultKind.Conflict or FaultKind.Late => operation is OperationKind.Write,
            _ => operation is not (OperationKind.Answer or OperationKind.Delivery),
        };
}

/// <summary>The faults of one run.</summary>
internal sealed partial record FaultPlan(IReadOnlyList<PlannedFault> Faults)
{
    private const string Empty = "no faults";

    public static FaultPlan None { get; } = new([]);

    /// <summary>Reads what <see cref="ToString"/> prints.</summary>
    /// <exception cref="FormatException">The text is something else.</exception>
    public static FaultPlan Parse(string text)
    {
        var plan = new FaultPlan([.. Step().Matches(text).Select(FaultOf).OfType<PlannedFault>()]);
        return plan.ToString() == text
            ? plan
            : throw new FormatException(
                $"'{text}' is no plan. A plan looks like 'cart/c1 write 2: UnknownLost, then deactivated; sales/today "
                    + "delivery 1: Repeated'."
            );
    }

    public override string ToString() => Faults.Count == 0 ? Empty : string.Join("; ", Faults);

    private static PlannedFault? FaultOf(Match step)
    {
        var number = int.Parse(step.Groups[3].Value, CultureInfo.InvariantCulture);
        var point = new StoryOperationId(
            step.Groups[1].Value,
            Enum.Parse<OperationKind>(step.Groups[2].Value, ignoreCase: true),
            number
        );
        return PlannedFault
            .AllAt(point)
            .FirstOrDefault(one => $"{one.Kind}" == step.Groups[4].Value && one.Deactivates == step.Groups[5].Success);
    }

    [GeneratedRegex(
        "(.+?) (write|delivery|answer|reminder|job|publish) ([1-9][0-9]{0,8}): ([A-Za-z]+)(, then deactivated)?(?:; |$)",
        RegexOptions.Singleline
    )]
    private static partial Regex Step();
}
