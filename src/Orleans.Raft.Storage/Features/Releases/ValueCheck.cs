using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Reads a state back before it is written, if it has a shape that no state of its class has had in this process.
/// </summary>
/// <remarks>
/// Some losses depend on the values: a subclass that the serializer takes for its base, a zero that it omits, a
/// comparer. Reading each state back would double the cost of a write. But whether a value survives follows from a few
/// <em>traits</em>: its member, its class, whether it is the default, and for a collection its comparer and whether it
/// has none, one or more elements. So a write only collects the traits, and is read back if one is new. Members whose
/// types show that they are exact are not even visited, and with the binary serializer that is usually the whole state.
/// Only a class that is <see cref="ClassFields.IsUnpredictable"/> and a union with a classifier are read back at each
/// write.
/// </remarks>
/// <param name="contract">Knows which members are exact; null for a serializer of the application.</param>
/// <param name="shapes">Takes classes apart.</param>
/// <param name="transient">The members that are not meant to be stored.</param>
internal sealed class ValueCheck(Contract? contract, StateShapes shapes, ICollection<string> transient)
{
    private readonly ConcurrentDictionary<Type, Plan> _plans = new();
    private readonly ConcurrentDictionary<Type, Slot?> _roots = new();

    // The members that the comparison does not treat like others, by their full names.
    private readonly ConcurrentDictionary<string, Leeway> _leeway = new();
    private readonly ConcurrentDictionary<Type, bool> _explored = new();

    /// <summary>The members that a write would lose or change, each with its path; null if there are none.</summary>
    /// <exception cref="Exception">The serializer can't read the payload.</exception>
    public SortedDictionary<string, string>? FindLost<T>(T state, StateSerializer writer, BinaryData payload)
    {
        // A conversion back may lose any value.
        var isConverted = writer.Version != StateVersions.Of<T>();
        var root = _roots.GetOrAdd(
            typeof(T),
            static (type, self) => self.SlotOf(field: null, type, isExact: true),
            this
        );
        if (root is null && !isConverted)
        {
            return null;
        }

        List<(Slot Slot, Trait Trait)> fresh = root is null ? [] : FindNew(root, state);
        if (fresh is [] && !isConverted)
        {
            return null;
        }

        foreach (var type in fresh.Select(static one => one.Trait.Class).OfType<Type>().Prepend(typeof(T)))
        {
            Explore(type);
        }

        var copy = writer.Deserialize<T>(new(payload.ToArray()));
        var lost = StateComparison.FindChanged(
            state,
            copy,
            new HashSet<string>([
                .. transient,
                .. _leeway.Where(static one => one.Value is Leeway.Transient).Select(static one => one.Key),
            ]),
            IsOnPurpose
        );
        if (lost.Count > 0)
        {
            return lost;
        }

        fresh.ForEach(static one => one.Slot.Add(one.Trait));
        return null;
    }

    // No hook turns an object into its base class.
    private bool IsOnPurpose(string member, object? original, object? copy) =>
        _leeway.GetValueOrDefault(member) switch
        {
            Leeway.Upgraded => original is null || copy is null || original.GetType() == copy.GetType(),
            Leeway.Filled => original is null || InitialValues.IsDefault(original, original.GetType()),
            _ => false,
        };

    // The comparison also enters the exact members, which a write does not visit.
    private void Explore(Type type)
    {
        if (_explored.ContainsKey(type))
        {
            return;
        }

        foreach (var one in (contract?.TypesIn(type) ?? []).Append(type))
        {
            var ignored = DeclaredStates
                .BasesOf(one)
                .Prepend(one)
                .Where(StateComparison.IsOfApplication)
                .SelectMany(static level => level.GetFields(StateComparison.Own))
                .Where(StateShapes.IsIgnored);
            Allow(contract?.FieldsOf(one)?.Filled ?? [], Leeway.Filled);
            Allow(contract?.FieldsOf(one)?.Upgraded ?? [], Leeway.Upgraded);
            Allow(ignored, Leeway.Transient);
        }

        _explored[type] = true;

        void Allow(IEnumerable<FieldInfo> fields, Leeway leeway)
        {
            foreach (var name in fields.Select(StateComparison.FullNameOf))
            {
                _leeway.AddOrUpdate(name, leeway, (_, known) => known > leeway ? known : leeway);
            }
        }
    }

    private List<(Slot, Trait)> FindNew(Slot root, object? state)
    {
        var fresh = new List<(Slot, Trait)>();
        var seen = default(HashSet<object>);
        var open = new Stack<(Slot Slot, object? Value)>([(root, state)]);
        for (var count = 0; open.TryPop(out var next); count++)
        {
            var slot = next.Slot;
            var value = StateComparison.Present(next.Value);
            var plan = value is null
                ? null
                : _plans.GetOrAdd(value.GetType(), static (type, self) => self.PlanOf(type), this);
            var trait = plan is null ? default : new Trait(value!.GetType(), Equals(value, plan.Default) ? 0 : 1, null);

            // Only a large or circular state pays for remembering its objects.
            if (
                plan is { IsLeaf: false }
                && count > 1000
                && value is not ValueType
                && !(seen ??= new(ReferenceEqualityComparer.Instance)).Add(value!)
            )
            {
                continue;
            }

            foreach (var field in plan?.Fields ?? [])
            {
                open.Push((field, field.Field!.GetValue(value)));
            }

            if (plan is { IsCollection: true })
            {
                var size = 0;
                foreach (var element in (IEnumerable)value!)
                {
                    if (plan.Elements is { } elements)
                    {
                        open.Push((elements, element));
                    }

                    if (++size > 1 && plan.Elements is null)
                    {
                        break;
                    }
                }

                trait = trait with
                {
                    Size = Math.Min(size, 2),
                    Comparer = StateComparison.ComparerOf(value)?.GetType(),
                };
            }

            if (plan is { IsUnpredictable: true } || !slot.Has(trait))
            {
                fresh.Add((slot, trait));
            }
        }

        return fresh;
    }

    // Null if the member need not be visited. Orleans' own classes are stored as Orleans means them to be.
    private Slot? SlotOf(FieldInfo? field, Type declared, bool isExact) =>
        declared.IsAssignableTo(typeof(Delegate))
        || (
            isExact
            && (
                SimpleValues.IsSimple(Nullable.GetUnderlyingType(declared) ?? declared)
                || declared == typeof(byte[])
                || contract?.IsExact(declared) is true
            )
        )
        || (field is null && !declared.IsGenericType && StateComparison.IsOfOrleans(declared))
            ? null
            : new(field);

    private Plan PlanOf(Type type)
    {
        var known = contract?.FieldsOf(type);

        // The links of a stream's handle to the runtime lead to the grain itself.
        var isWrapper = type.IsGenericType && StateComparison.IsOfOrleans(type);
        var fields = shapes.DeclaredFieldsOf(type)
            ?? (isWrapper ? type.GetFields(StateComparison.Own).Where(shapes.IsMeantToBeStored) : []);
        var element = StateShapes.ElementOf(type);
        return new(
            [
                .. fields
                    .Select(one =>
                        SlotOf(
                            one,
                            one.FieldType,
                            isWrapper
                                || known?.Exact.Contains(one) is true
                                || type.Namespace?.StartsWith(nameof(System), StringComparison.Ordinal) is true
                        )
                    )
                    .OfType<Slot>(),
            ],
            element is not null && type != typeof(byte[]),
            element is null ? null : SlotOf(field: null, element, isExact: true),
            type.IsValueType ? System.Runtime.CompilerServices.RuntimeHelpers.GetUninitializedObject(type) : null
        )
        {
            IsUnpredictable = known?.IsUnpredictable is true || contract?.IsClassified(type) is true,
        };
    }

    private enum Leeway
    {
        None,

        /// <inheritdoc cref="ClassFields.Filled"/>
        Filled,

        /// <inheritdoc cref="ClassFields.Upgraded"/>
        Upgraded,

        /// <summary>An attribute excludes it.</summary>
        Transient,
    }

    private readonly record struct Trait(Type? Class, int Size, Type? Comparer);

    private sealed record Plan(Slot[] Fields, bool IsCollection, Slot? Elements, object? Default)
    {
        public bool IsUnpredictable { get; init; }

        public bool IsLeaf => Fields is [] && Elements is null;
    }

    /// <summary>A member, or the elements of a collection, with the traits that have been read back.</summary>
    private sealed class Slot(FieldInfo? field)
    {
        private volatile Trait[] _traits = [];

        public FieldInfo? Field { get; } = field;

        public bool Has(Trait trait) => _traits.AsSpan().Contains(trait);

        // A trait that two threads lose to each other is read back once more.
        public void Add(Trait trait) => _traits = Has(trait) ? _traits : [.. _traits, trait];
    }
}
