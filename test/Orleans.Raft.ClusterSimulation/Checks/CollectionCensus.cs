using System.Collections;
using System.Diagnostics.Metrics;
using System.Reflection;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Counts the items in all collections that a silo can reach, by the product's field that holds them.</summary>
internal static class CollectionCensus
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly Dictionary<Type, (FieldInfo Field, string? Name)[]> Fields = [];

    public static Dictionary<string, long> Take(SimSilo silo)
    {
        var (sizes, seen) = (new Dictionary<string, long>(), new HashSet<object>(ReferenceEqualityComparer.Instance));
        var open = new Stack<object?>([silo.Services]);
        while (open.TryPop(out var next))
        {
            if (next is null || IsOutside(next) || !seen.Add(next))
            {
                continue;
            }

            foreach (
                var item in next is Array array && !array.GetType().GetElementType()!.IsPrimitive
                    ? array
                    : Array.Empty<object>()
            )
            {
                open.Push(item);
            }

            foreach (var (field, name) in FieldsOf(next.GetType()))
            {
                var value = field.GetValue(next);
                open.Push(value);
                if (name is not null && CountOf(value) is { } count)
                {
                    sizes[name] = sizes.GetValueOrDefault(name) + count;
                }
            }
        }

        return sizes;
    }

    // These stand for the disk, or lead to the other silos.
    private static bool IsOutside(object one) =>
        one is MemberInfo or Assembly or Module or Thread or ExecutionContext or Meter or MemoryGroupLog or MemoryState
        || one.GetType().Assembly == typeof(CollectionCensus).Assembly;

    private static int? CountOf(object? value) =>
        value switch
        {
            byte[] or string or not IEnumerable => null,
            _ when value.GetType().GetProperty("IsDefault")?.GetValue(value) is true => null,
            ICollection items => items.Count,
            _ => value.GetType().GetProperty("Count")?.GetValue(value) as int?,
        };

    private static (FieldInfo Field, string? Name)[] FieldsOf(Type? type) =>
        type is null ? []
        : Fields.TryGetValue(type, out var known) ? known
        : Fields[type] = [
            .. from member in type.GetFields(Declared)
            where member.FieldType is { IsPrimitive: false, IsEnum: false, IsPointer: false, IsFunctionPointer: false }
            let isOwn = type.Namespace?.StartsWith("Orleans.Raft", StringComparison.Ordinal) is true
            select (member, isOwn ? $"{type.Name}.{member.Name.TrimStart('<').Split('>')[0]}" : null),
            .. FieldsOf(type.BaseType),
        ];
}
