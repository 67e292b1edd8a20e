using System.Collections;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Finds values in a state by paths such as <c>.Lines[].Price</c>. Names are compared without case and underscores, so a
/// property stays the same member when it gets a field of its own.
/// </summary>
internal sealed class MemberPaths(StateShapes shapes)
{
    public const string Element = "[]";

    private const int MaxValues = 10_000;

    public static IEqualityComparer<string> Comparer { get; } =
        EqualityComparer<string>.Create(
            static (one, other) => Plain(one!) == Plain(other!),
            static one => Plain(one).GetHashCode(StringComparison.Ordinal)
        );

    public static string[] StepsOf(string path) =>
        path.Replace(".", " .", StringComparison.Ordinal)
            .Replace(Element, $" {Element}", StringComparison.Ordinal)
            .Split(' ', StringSplitOptions.RemoveEmptyEntries);

    public static string StepTo(System.Reflection.FieldInfo field) =>
        $".{StateComparison.NameOf(field).Split('.')[^1]}";

    /// <summary>The values at a path; none if an object on the way is null or empty.</summary>
    public FoundValues Follow(object? state, string[] steps)
    {
        List<object?> values = [state];
        foreach (var (place, step) in steps.Index())
        {
            var owners = values.OfType<object>().ToList();
            values =
            [
                .. owners
                    .SelectMany(PartsOf)
                    .Where(part => Comparer.Equals(part.Step, step))
                    .Select(static part => part.Value),
            ];
            if (
                values is []
                && step != Element
                && owners.Find(one => shapes.FieldsOf(one.GetType()) is not null) is { } owner
            )
            {
                return new([], (place, owner.GetType()));
            }
        }

        return new(values, Removed: null);
    }

    /// <summary>The path and the text of each simple value in a state.</summary>
    public List<(string Path, string Text)> SimpleValuesOf(object? state)
    {
        var found = new List<(string, string)>();
        var seen = new HashSet<object>(ReferenceEqualityComparer.Instance);
        var open = new Queue<(string Path, object? Value)>([("", state)]);
        while (seen.Count < MaxValues && open.TryDequeue(out var next))
        {
            if (next.Value is not { } value || SimpleValues.IsSimple(value.GetType()))
            {
                found.Add((next.Path, SimpleValues.TextOf(next.Value)));
            }
            else if (seen.Add(value))
            {
                PartsOf(value).ToList().ForEach(part => open.Enqueue((next.Path + part.Step, part.Value)));
            }
        }

        return found;
    }

    private static string Plain(string name) => name.Replace("_", "", StringComparison.Ordinal).ToUpperInvariant();

    // The default of a struct such as ImmutableArray cannot be enumerated.
    private IEnumerable<(string Step, object? Value)> PartsOf(object value)
    {
        if (shapes.FieldsOf(value.GetType()) is { } fields)
        {
            return fields.Select(field => (StepTo(field), field.GetValue(value)));
        }

        var isCollection = StateShapes.ElementOf(value.GetType()) is not null;
        if (isCollection && StateComparison.Present(value) is IEnumerable elements)
        {
            return elements.Cast<object?>().Take(MaxValues).Select(static one => (Element, one));
        }

        return [];
    }
}

/// <summary>What is at a path.</summary>
/// <param name="Values">The values.</param>
/// <param name="Removed">The step that names no member, and the class that lacks it; null if there is no such step.</param>
internal sealed record FoundValues(List<object?> Values, (int Step, Type Owner)? Removed);
