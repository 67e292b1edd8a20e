using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Recognizes a private collection that only speeds up a search, and so need not be stored
/// (docs/safety/states.md#written-values).
/// </summary>
/// <remarks>
/// An example is <c>bool Has(string name) => (_names ??= [.. Names]).Contains(name)</c>. Each method that uses the
/// field must either set it to null, or have this form: it fills the field from nothing but stored members, and then
/// only looks something up. So no caller can put data into it, and no serializer gets hold of it.
/// </remarks>
internal static class LookupCache
{
    private static readonly string[] Checks = ["Contains", "ContainsKey"];
    private static readonly string[] Lookups = [.. Checks, "TryGetValue", "GetValueOrDefault", "get_Item"];

    /// <summary>Whether a field is one, in a class that stores some other fields.</summary>
    public static bool Is(FieldInfo field, HashSet<FieldInfo> stored)
    {
        if (StateShapes.ElementOf(field.FieldType) is null)
        {
            return false;
        }

        var isFilled = false;
        foreach (var method in MethodsOf(field.DeclaringType!))
        {
            var code = MethodCode.Of(method).ToList();
            var uses = Enumerable.Range(0, code.Count).Where(at => Uses(code[at], field)).ToList();
            if (uses.TrueForAll(at => code[at].Code == OpCodes.Stfld && code[at - 1].Code == OpCodes.Ldnull))
            {
                continue;
            }

            var stores = uses.FindAll(at => code[at].Code == OpCodes.Stfld);
            if (stores is not [var store] || !IsFilling(code[..store], field, stored))
            {
                return false;
            }

            if (!IsLookup(method, field, code[(store + 1)..]))
            {
                return false;
            }

            isFilled = true;
        }

        return isFilled;
    }

    // Lambdas and async methods have nested classes. What the compiler gives a record only copies and compares.
    private static IEnumerable<MethodBase> MethodsOf(Type owner) =>
        owner
            .GetMembers(StateComparison.Own | BindingFlags.Static)
            .OfType<MethodBase>()
            .Where(static one => one.Name.StartsWith('<') || !one.IsDefined(typeof(CompilerGeneratedAttribute)))
            .Concat(owner.GetNestedTypes(StateComparison.Own).SelectMany(MethodsOf));

    private static bool IsFilling(List<Instruction> code, FieldInfo cache, HashSet<FieldInfo> stored)
    {
        var called = code.Select(static one => one.Operand)
            .OfType<MethodBase>()
            .Where(static one => StateComparison.IsOfApplication(one.DeclaringType!));
        var reached = code.Concat(called.SelectMany(MethodCode.Reached)).ToList();
        var takesArgument = code.Exists(static one =>
            one.Code != OpCodes.Ldarg_0 && one.Code.Name!.StartsWith("ldarg", StringComparison.Ordinal)
        );
        return code.Exists(one => Uses(one, cache))
            && reached.Exists(one => stored.Any(field => Uses(one, field)))
            && !takesArgument
            && !reached.Exists(InitialValues.IsSource);
    }

    private static bool IsLookup(MethodBase method, FieldInfo cache, List<Instruction> code)
    {
        if (method is not MethodInfo query || StateShapes.ElementOf(query.ReturnType) is not null)
        {
            return false;
        }

        // A caller could change an object that it gets from the cache.
        var allowed = Array.TrueForAll(cache.FieldType.GenericTypeArguments, IsPlain) ? Lookups : Checks;
        var calls = code.Select(static one => one.Operand).OfType<MethodBase>().ToList();
        return calls.Count > 0
            && calls.TrueForAll(one => allowed.Contains(one.Name))
            && !code.Exists(static one => one.Code == OpCodes.Stfld);
    }

    private static bool IsPlain(Type type) => type == typeof(Guid) || Type.GetTypeCode(type) is not TypeCode.Object;

    private static bool Uses(Instruction instruction, FieldInfo field) =>
        instruction.Operand is FieldInfo used && used.HasSameMetadataDefinitionAs(field);
}
