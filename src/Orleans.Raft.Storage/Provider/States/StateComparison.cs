using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Newtonsoft.Json.Linq;

namespace Orleans.Raft.Storage.States;

/// <summary>Says which differences do not count. Members are named as in <c>Shop.Line.Note</c>.</summary>
internal interface IComparisonRules
{
    /// <summary>Is told of an object's class before it is asked about that object's members.</summary>
    void Explore(Type type);

    /// <summary>Whether a member is not compared.</summary>
    bool IsTransient(string member);

    /// <summary>Whether a value in a member may have become another.</summary>
    bool IsOnPurpose(string member, object? original, object? copy);

    /// <summary>Whether an object of a class that two members share must remain one object.</summary>
    bool HasIdentity(Type type);
}

/// <summary>Finds the members of a state that a round trip through a serializer has lost or changed.</summary>
/// <remarks>
/// A serializer skips the members that it does not know of, and reports nothing. So the comparison asks no serializer.
/// It walks the state and its copy side by side, through all fields, private ones included. It does not use a class's
/// own <c>Equals</c>, which may look only at a key. The types of .NET and collections count by their content, because
/// their fields also hold capacities and caches. A difference is charged to the nearest member of the application.
/// </remarks>
internal sealed class StateComparison
{
    /// <summary>The instance members that a class declares itself.</summary>
    public const BindingFlags Own =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, Shape> Shapes = new();

    // A queue, since a linked structure can be deeper than the stack.
    private readonly Queue<(object? Original, object? Copy, Place Place)> _open = new();
    private readonly HashSet<Pair> _seen = [];

    // The first copy of each object, by the object and its scope.
    private readonly Dictionary<Pair, object?> _copies = [];

    private ICollection<string> Transient { get; init; } = [];

    private IComparisonRules? Rules { get; init; }

    // Whether a collection must keep its class.
    private bool IsExact { get; init; }

    /// <summary>
    /// The members in which a copy differs, each as its class's full name and its own, such as <c>Shop.Line.Note</c>.
    /// With each comes the path of one such difference, such as <c>$.Lines[2].Note</c>.
    /// </summary>
    /// <param name="original">The state.</param>
    /// <param name="copy">What was read back.</param>
    /// <param name="transient">Members that are not compared, named in the same way.</param>
    public static SortedDictionary<string, string> FindChanged<T>(T original, T copy, ICollection<string> transient) =>
        new StateComparison { Transient = transient }.Run(original, copy);

    /// <summary>The same by rules.</summary>
    public static SortedDictionary<string, string> FindChangedBy<T>(IComparisonRules rules, T original, T copy) =>
        new StateComparison { Rules = rules }.Run(original, copy);

    /// <summary>Whether no member differs, and each collection also has its class. A list is no set.</summary>
    public static bool AreAlike<T>(T original, T copy) =>
        new StateComparison { IsExact = true }
            .Run(original, copy)
            .Count == 0;

    /// <summary>The name under which a field is reported.</summary>
    public static string FullNameOf(FieldInfo field) => $"{NameOf(field.DeclaringType!)}.{NameOf(field)}";

    /// <summary>Whether a type is neither of .NET nor of Orleans.</summary>
    public static bool IsOfApplication(Type type) => !IsOfDotNet(type) && !Shape.IsOfOrleans(type);

    public static bool IsOfOrleans(Type type) => Shape.IsOfOrleans(type);

    private static string NameOf(Type type) =>
        (type.IsGenericType ? type.GetGenericTypeDefinition() : type).FullName!.Replace('+', '.');

    // The compiler names the field of a property <Name>k__BackingField.
    public static string NameOf(FieldInfo field) => field.Name.TrimStart('<').Split('>')[0];

    private static bool IsOfDotNet(Type type) => $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    // The default of a struct such as ImmutableArray cannot be enumerated, and stands for null.
    public static object? Present(object? value) =>
        value is ValueType and IEnumerable
        && IsOfDotNet(value.GetType())
        && value.Equals(RuntimeHelpers.GetUninitializedObject(value.GetType()))
            ? null
            : value;

    private static bool AreEqual(object original, object copy) =>
        (original, copy) switch
        {
            (DateTime one, DateTime other) => (one.Ticks, one.Kind) == (other.Ticks, other.Kind),
            (DateTimeOffset one, DateTimeOffset other) => one.EqualsExact(other),
            (ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) => one.Span.SequenceEqual(other.Span),
            (Memory<byte> one, Memory<byte> other) => one.Span.SequenceEqual(other.Span),
            (JsonElement one, JsonElement other) => one.ValueKind == other.ValueKind
                && (one.ValueKind is JsonValueKind.Undefined || JsonElement.DeepEquals(one, other)),
            (StringBuilder one, StringBuilder other) => one.Equals(other),
            _ => original.Equals(copy),
        };

    /// <summary>Null for the default. Strings are equal by default exactly if they are equal ordinally.</summary>
    private static object? ComparerOf(object collection) =>
        ShapeOf(collection.GetType()).Comparer?.GetValue(collection) is { } comparer
        && comparer != StringComparer.Ordinal
        && (comparer is StringComparer || !IsOfDotNet(comparer.GetType()))
            ? comparer
            : null;

    private static List<(object? Key, object? Value)> ItemsOf(IEnumerable collection)
    {
        if (collection is not IDictionary dictionary)
        {
            return [.. collection.Cast<object?>().Select(static item => (item, default(object)))];
        }

        var items = new List<(object?, object?)>(dictionary.Count);
        foreach (DictionaryEntry entry in dictionary)
        {
            items.Add((entry.Key, entry.Value));
        }

        return items;
    }

    private static Shape ShapeOf(Type type) => Shapes.GetOrAdd(type, static type => new Shape(type));

    private SortedDictionary<string, string> Run(object? original, object? copy)
    {
        var changed = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var root = new Place(null, "$", "the state itself");

        // Orleans' classes around a state hold several versions of it, or its events. Those may share objects.
        var isWrapped = Rules is not null && original is not null && ShapeOf(original.GetType()).IsWrapper;
        root.Scope = isWrapped ? null : root;
        _open.Enqueue((original, copy, root));
        while (_open.TryDequeue(out var next))
        {
            var place = next.Place;
            var differs = !MayMatch(Present(next.Original), Present(next.Copy), place);
            if (!differs && !IsNoLongerShared(next.Original, next.Copy, place))
            {
                continue;
            }

            if (
                !changed.ContainsKey(place.Member)
                && Rules?.IsOnPurpose(place.Member, next.Original, next.Copy) is not true
            )
            {
                changed[place.Member] = differs
                    ? place.Path
                    : $"{place.Path}, an object that it shares with another member";
            }
        }

        return changed;
    }

    // Most values of a state are equal numbers and texts, which need no place in the queue.
    private static bool AreSamePlainValue(object? original, object? copy) =>
        original is null
            ? copy is null
            : original is string or int or long or bool or double or decimal or Guid && original.Equals(copy);

    // False if the two differ in themselves. Their parts are queued.
    private bool MayMatch(object? original, object? copy, Place place)
    {
        switch (original, copy)
        {
            case (Delegate, _) or (_, Delegate):
                return true;
            case (null, _) or (_, null):
                return original == copy;
            case (GrainReference one, GrainReference other):
                return one.GrainId == other.GrainId;
            case (byte[] one, byte[] other):
                return one.AsSpan().SequenceEqual(other);
            case (JsonNode one, JsonNode other):
                return JsonNode.DeepEquals(one, other);
            case (JToken one, JToken other):
                return one.ToString() == other.ToString();

            // No serializer brings back the links of a thrown exception to the runtime.
            case (Exception one, Exception other):
                return one.GetType() == other.GetType() && one.Message == other.Message;
        }

        var shape = ShapeOf(original.GetType());
        var copyShape = ShapeOf(copy.GetType());
        if (shape.IsValue)
        {
            return AreEqual(original, copy);
        }

        // A member that is declared as an interface may come back as another kind of collection.
        var mayChangeKind = !IsExact && shape.IsCollection && copyShape.IsCollection && shape.Fields.Count == 0;
        if (shape != copyShape && !mayChangeKind)
        {
            return false;
        }

        if (original == copy || (original is not ValueType && !_seen.Add(new Pair(original, copy))))
        {
            return true;
        }

        if (shape.Fields.Count > 0)
        {
            Rules?.Explore(original.GetType());
        }

        foreach (var (field, name, step, isWritableCollection) in shape.Fields)
        {
            if (name is not null && (Rules?.IsTransient(name) ?? Transient.Contains(name)))
            {
                continue;
            }

            var one = field.GetValue(original);
            var other = field.GetValue(copy);
            if (!AreSamePlainValue(one, other))
            {
                var part = new Place(place, step, name ?? place.Member)
                {
                    Holder = isWritableCollection && name is not null ? place : null,
                };
                if (name is not null)
                {
                    part.Scope ??= place;
                }
                else if (step is ".CommittedState" or ".State")
                {
                    // The state in a wrapper may itself be a collection.
                    part.Scope ??= part;
                }

                _open.Enqueue((one, other, part));
            }
        }

        return !shape.IsCollection || ItemsMayMatch((IEnumerable)original, (IEnumerable)copy, shape.IsUnordered, place);
    }

    // Sharing an object that cannot change has no effect.
    private bool IsNoLongerShared(object? original, object? copy, Place place)
    {
        if (original is null or Array { Length: 0 } or Delegate or GrainReference || place.Scope is null)
        {
            return false;
        }

        var type = original.GetType();
        var scope = place.Scope;
        if (Rules?.HasIdentity(type) is false)
        {
            // Bytes such as a hash are passed around as values.
            var isValue = original is byte[] or IList { IsReadOnly: true } or IDictionary { IsReadOnly: true };
            scope = isValue ? null : place.Holder;
        }

        if (scope is null || !ShapeOf(type).IsChangeable)
        {
            return false;
        }

        var key = new Pair(original, scope);
        return !_copies.TryAdd(key, copy) && _copies[key] != copy;
    }

    private bool ItemsMayMatch(IEnumerable original, IEnumerable copy, bool isUnordered, Place place)
    {
        var items = ItemsOf(original);
        var copies = ItemsOf(copy);
        if (items.Count != copies.Count)
        {
            return false;
        }

        if (isUnordered && !items.Zip(copies).All(static one => Equals(one.First.Key, one.Second.Key)))
        {
            // Items with equal keys belong together. Those whose keys have no equality are paired in their order.
            var places = items.Index().ToLookup(static one => one.Item.Key, static one => one.Index);
            var unplaced = new Queue<int>(
                places
                    .ExceptBy(copies.Select(static one => one.Key), static same => same.Key)
                    .SelectMany(static same => same)
            );
            copies = [.. copies.OrderBy(one => places.Contains(one.Key) ? places[one.Key].First() : Next(unplaced))];
        }

        if (isUnordered)
        {
            _open.Enqueue((ComparerOf(original), ComparerOf(copy), new Place(place, ", its comparer", place.Member)));
        }

        for (var index = 0; index < items.Count; index++)
        {
            var one = items[index];
            var other = copies[index];
            if (!AreSamePlainValue(one.Key, other.Key))
            {
                _open.Enqueue((one.Key, other.Key, place.Item(index)));
            }

            if (!AreSamePlainValue(one.Value, other.Value))
            {
                _open.Enqueue((one.Value, other.Value, place.Item(index)));
            }
        }

        return true;

        static int Next(Queue<int> places) => places.TryDequeue(out var first) ? first : 0;
    }

    /// <summary>Where in the state a value is, and the application's member that holds it.</summary>
    private sealed class Place(Place? parent, string? step, string member, int index = 0)
    {
        public string Member => member;

        /// <summary>The place within which shared objects must stay shared; null if they need not.</summary>
        public Place? Scope { get; set; } = parent?.Scope;

        /// <summary>
        /// The object whose member this is, if a collection can be changed through that member. Only the members of one
        /// object must keep a shared collection, because each copy of a record shares its lists.
        /// </summary>
        public Place? Holder { get; init; }

        public string Path
        {
            get
            {
                var steps = new Stack<string>();
                for (var next = this; next is not null; next = next.Parent)
                {
                    steps.Push(next.Step);
                }

                return string.Concat(steps);
            }
        }

        private Place? Parent => parent;

        private string Step => step ?? $"[{index}]";

        public Place Item(int at) => new(this, step: null, member, at);
    }

    /// <summary>Two objects, by identity.</summary>
    private readonly record struct Pair(object Original, object Other)
    {
        public bool Equals(Pair other) => Original == other.Original && Other == other.Other;

        public override int GetHashCode() => RuntimeHelpers.GetHashCode(Original);
    }

    /// <summary>How the objects of a type are compared.</summary>
    private sealed class Shape
    {
        private static readonly Type[] Values =
        [
            typeof(Memory<byte>),
            typeof(ReadOnlyMemory<byte>),
            typeof(StringBuilder),
            // They never change their bytes, so it does not matter whether two share them.
            typeof(IdSpan),
            typeof(StreamId),
        ];

        private static readonly string? OrleansProduct = ProductOf(typeof(GrainId));

        public Shape(Type type)
        {
            var lineage = new List<Type>();
            for (var next = type; next is not null; next = next.BaseType)
            {
                lineage.Add(next);
            }

            var interfaces = Array.ConvertAll(type.GetInterfaces(), static one =>
                one.IsGenericType ? one.GetGenericTypeDefinition() : one
            );
            IsCollection =
                type != typeof(string)
                && (
                    interfaces.Contains(typeof(ICollection<>))
                    || lineage.Exists(static one => IsOfDotNet(one) && one.IsAssignableTo(typeof(IEnumerable)))
                );
            IsUnordered = interfaces.Contains(typeof(IDictionary)) || interfaces.Contains(typeof(ISet<>));
            Comparer = IsUnordered
                ? Array.Find(type.GetProperties(), static one => one.Name is "Comparer" or "KeyComparer")
                : null;

            // The equality of a generic type, such as a tuple, would ask the application's objects.
            var hasEquality =
                !type.IsGenericType
                && type.GetMethod(nameof(Equals), [typeof(object)])!.DeclaringType != typeof(object);
            IsValue = type.IsEnum || Values.Contains(type) || (IsOfDotNet(type) && !IsCollection && hasEquality);
            var fields = IsValue ? [] : lineage.SelectMany(one => FieldsOf(one, IsOfDotNet(type)));
            Fields =
            [
                .. fields.Select(static one =>
                    (one.Field, one.Name, $".{NameOf(one.Field)}", IsWritable(one.Field.FieldType))
                ),
            ];
            IsChangeable =
                !type.IsValueType
                && type.Namespace is not ("System.Collections.Immutable" or "System.Collections.Frozen")
                && (IsCollection || Fields.Exists(static one => !one.Field.IsInitOnly));
            IsWrapper = IsOfOrleans(type);
        }

        public bool IsWrapper { get; }

        public bool IsChangeable { get; }

        public bool IsValue { get; }

        public bool IsCollection { get; }

        public bool IsUnordered { get; }

        public PropertyInfo? Comparer { get; }

        /// <summary>
        /// The fields to compare. Those of .NET and Orleans have no name, as they count for their holder.
        /// </summary>
        public List<(FieldInfo Field, string? Name, string Step, bool IsWritableCollection)> Fields { get; }

        public static bool IsOfOrleans(Type type) => ProductOf(type) == OrleansProduct;

        private static bool IsWritable(Type declared)
        {
            var isCollection = declared
                .GetInterfaces()
                .Append(declared)
                .Any(static one => one.Name is "ICollection" or "ICollection`1");
            return isCollection && !declared.Name.StartsWith("ReadOnly", StringComparison.Ordinal);
        }

        private static string? ProductOf(Type type) =>
            type.Assembly.GetCustomAttribute<AssemblyProductAttribute>()?.Product;

        private IEnumerable<(FieldInfo Field, string? Name)> FieldsOf(Type declaring, bool isOfDotNet)
        {
            if (IsOfDotNet(declaring))
            {
                return isOfDotNet && !IsCollection
                    ? declaring.GetFields(Own).Select(static one => (one, default(string)))
                    : [];
            }

            // Orleans' own types, such as the handles of streams, mark their links to the runtime.
            if (IsOfOrleans(declaring))
            {
                return declaring
                    .GetFields(Own)
                    .Where(static one => !one.IsDefined(typeof(NonSerializedAttribute)))
                    .Select(static one => (one, default(string)));
            }

            // A collection's other fields hold its items.
            return declaring
                .GetFields(Own)
                .Where(one =>
                    !IsCollection || one.IsPublic || one.Name.StartsWith('<') || one.IsDefined(typeof(IdAttribute))
                )
                .Select(static one => (one, (string?)FullNameOf(one)));
        }
    }
}
