using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>What becomes of each field of a class when an object is written and read.</summary>
/// <remarks>
/// A field is <em>exact</em> if the serializer sets it to what it was. It is <em>lost</em> if it can change, and
/// neither the serializer nor any code that runs during a read touches it. About the others only a value can tell, as
/// about the field behind a property with a setter of its own, or one that only a constructor or a hook sets.
/// </remarks>
internal sealed class ClassFields
{
    /// <summary>Sorts the fields of a class.</summary>
    /// <param name="type">The class.</param>
    /// <param name="members">Its stored members.</param>
    /// <param name="varying">The names of the members that its constructor takes from the clock or from chance.</param>
    /// <param name="shapes">Takes it apart.</param>
    public ClassFields(
        Type type,
        IEnumerable<(StoredMember Member, MemberLayout Layout)> members,
        IReadOnlySet<string> varying,
        StateShapes shapes
    )
    {
        var fields = shapes.DeclaredFieldsOf(type) ?? [];
        var byName = fields.ToLookup(static one => (one.DeclaringType, one.Name));
        var namesakes = fields.ToLookup(static one => one.Name);
        var touched = fields.Where(IsExtensionData).ToHashSet();
        var exact = new HashSet<FieldInfo>();
        foreach (var (member, layout) in members)
        {
            var backing = $"<{member.Info.Name}>k__BackingField";
            var name = member.Info is FieldInfo ? member.Info.Name : backing;
            var own = byName[(member.Info.DeclaringType, name)].FirstOrDefault();
            var accessors = (member.Info as PropertyInfo)?.GetAccessors(nonPublic: true) ?? [];
            var isAutomatic =
                own is not null && accessors.All(static one => one.IsDefined(typeof(CompilerGeneratedAttribute)));
            List<FieldInfo> used = isAutomatic
                ? [own!]
                : [.. accessors.SelectMany(MethodCode.FieldsOf).SelectMany(Own)];
            touched.UnionWith(used);
            if (!isAutomatic && !layout.OmitsDefault)
            {
                Filled.UnionWith(used);
            }

            // A property and the one that overrides it have a field each, of which only one is used.
            if (accessors.Any(static one => one.IsVirtual))
            {
                touched.UnionWith(namesakes[backing]);
            }

            if (isAutomatic && (layout.Initial is null || !layout.OmitsDefault))
            {
                exact.Add(own!);
            }
        }

        var hooked = HooksOf(type)
            .SelectMany(static hook => MethodCode.Reached(hook))
            .Where(MayChangeField)
            .Select(static one => (FieldInfo)one.Operand)
            .Where(static one => !one.IsStatic && StateComparison.IsOfApplication(one.DeclaringType!))
            .SelectMany(one => Own(one).DefaultIfEmpty(one))
            .ToHashSet();
        var unstored = fields
            .Where(one => !touched.Contains(one) && StateComparison.IsOfApplication(type) && !IsLockOrDelegate(one))
            .ToList();
        Temporary = [.. unstored.Where(one => !hooked.Contains(one) && IsTemporary(one, touched))];
        Upgraded = [.. hooked.Except(unstored)];
        Filled.UnionWith(unstored.Where(hooked.Contains));
        Lost =
        [
            .. unstored
                .Except(hooked.Concat(Temporary))
                .Where(one => HoldsData(one) || varying.Contains(StateComparison.NameOf(one))),
        ];
        Unstored = [.. fields.Where(one => !touched.Contains(one)).Select(StateComparison.NameOf)];
        AreAllExact = fields.All(exact.Contains);
        CanChange = StateComparison.IsOfApplication(type) && touched.Any(static one => !one.IsInitOnly);

        IEnumerable<FieldInfo> Own(FieldInfo field) => byName[(field.DeclaringType, field.Name)];
    }

    /// <summary>The stored fields, also of nested objects, that a hook may change after a read, on purpose.</summary>
    public FieldInfo[] Upgraded { get; }

    /// <summary>The fields in which a setter or a hook may replace a zero or a null during a read.</summary>
    public HashSet<FieldInfo> Filled { get; } = [];

    /// <summary>The private fields behind ignored properties, and each <see cref="LookupCache"/>.</summary>
    public FieldInfo[] Temporary { get; }

    public FieldInfo[] Lost { get; }

    /// <inheritdoc cref="TypeLayout.Unstored"/>
    public string[] Unstored { get; }

    /// <summary>It is asked only for the binary serializer, since each write of another is read back.</summary>
    public bool AreAllExact { get; }

    /// <summary>Whether a stored field can be set after its object was created.</summary>
    public bool CanChange { get; }

    // Code that loads an object may go on to change it.
    private static bool MayChangeField(Instruction instruction) =>
        instruction.Operand is FieldInfo { FieldType: var type }
        && (instruction.Code != OpCodes.Ldfld || !SimpleValues.IsSimple(Nullable.GetUnderlyingType(type) ?? type));

    // An attribute of the field itself may be meant to store it, as with another serializer.
    private static bool IsTemporary(FieldInfo field, HashSet<FieldInfo> stored)
    {
        var isMarked = field.CustomAttributes.Any(static one =>
            one.AttributeType.Namespace != typeof(CompilerGeneratedAttribute).Namespace
        );
        if (!field.IsPrivate || field.Name.StartsWith('<') || isMarked)
        {
            return false;
        }

        return IsBehindIgnoredProperty(field) || LookupCache.Is(field, stored);
    }

    private static bool IsBehindIgnoredProperty(FieldInfo field) =>
        field
            .DeclaringType!.GetProperties(StateComparison.Own)
            .Where(one => one.Name.Equals(field.Name.TrimStart('_'), StringComparison.OrdinalIgnoreCase))
            .Any(static one => one.GetCustomAttributes().Any(StateShapes.Excludes));

    // JSON stores its entries beside the members.
    private static bool IsExtensionData(FieldInfo field) =>
        StateShapes.AttributesOf(field).Any(static one => one.GetType().Name is "JsonExtensionDataAttribute");

    private static bool IsLockOrDelegate(FieldInfo field)
    {
        var type = field.FieldType;
        var mayBeLock = type == typeof(object) || type.Namespace == typeof(Lock).Namespace;
        return type.IsAssignableTo(typeof(Delegate)) || (mayBeLock && !HoldsData(field));
    }

    // A field that only a constructor sets to a plain value may be a constant, or follow from the stored members.
    private static bool HoldsData(FieldInfo field)
    {
        var type = field.FieldType;
        var hasSetter = field
            .DeclaringType!.GetProperties(StateComparison.Own)
            .Any(one => one.CanWrite && field.Name == $"<{one.Name}>k__BackingField");
        return !field.IsInitOnly
            || hasSetter
            || (field.Name.StartsWith('<') && StateShapes.ElementOf(type) is not null && !IsComputed(field));
    }

    // Whether a constructor with parameters sets it, which may be how a serializer does.
    private static bool IsComputed(FieldInfo field) =>
        field.DeclaringType!.GetConstructors(StateComparison.Own).All(static one => one.GetParameters() is not [])
        && field
            .DeclaringType.GetConstructors(StateComparison.Own)
            .SelectMany(MethodCode.Of)
            .Any(one => one.Code == OpCodes.Stfld && field.Equals(one.Operand));

    private static IEnumerable<MethodInfo> HooksOf(Type type)
    {
        for (var next = type; next is not null && StateComparison.IsOfApplication(next); next = next.BaseType)
        {
            var owners = next.GetCustomAttributes<SerializationCallbacksAttribute>()
                .Select(static one => one.HookType)
                .Append(next);
            foreach (
                var method in owners.SelectMany(static one => one.GetMethods(StateComparison.Own | BindingFlags.Static))
            )
            {
                if (
                    method.Name.EndsWith("OnDeserialized", StringComparison.Ordinal)
                    || method.IsDefined(typeof(System.Runtime.Serialization.OnDeserializedAttribute))
                )
                {
                    yield return method;
                }
            }
        }
    }
}
